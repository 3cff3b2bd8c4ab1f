import { changeOptions, defineCommand, type Command } from "../../command.ts";
import { connectClient } from "../../shared/connect-client.ts";
import { showServiceChanges } from "../../shared/deployment-view.ts";

export const activate: Command = defineCommand({
  description:
    "Routes new calls back to this deployment, for example because a newer one is broken. The deployment must be reachable. In-flight invocations " +
    'move only if they are compatible and their handler has versioning "newest" in this deployment. To move the others too, use services rollback.',
  args: [{ name: "deployment", help: "deployment ID or ID prefix (dp_1…)" }],
  options: {
    breaking: { type: "boolean", help: "allow removing handlers that exist only in the newer deployment" },
    "dry-run": { type: "boolean", help: "show the changes without applying them" },
    ...changeOptions,
  },
  examples: [{ line: "holdfast deployments activate dp_1cPQ", help: "switch back to an earlier version" }],
  async run({ args, options, out, environment }) {
    const response = await connectClient(options, environment).admin.deployments.activate(args[0] ?? "", {
      ...(options.breaking ? { breaking: true } : {}),
      ...(options["dry-run"] ? { dryRun: true } : {}),
    });
    out.result(response, () => {
      const { deployment, dryRun } = response;
      out.print(`New calls ${dryRun ? "would be" : "are now"} routed to ${deployment?.id ?? args[0]}`);
      showServiceChanges(response, out);
    });
  },
});

import { changeOptions, defineCommand, type Command } from "../../command.ts";
import { connectTo } from "../../shared/connect-to.ts";
import { showChanges } from "../../shared/deployment-view.ts";

export const activate: Command = defineCommand({
  description:
    "New calls of its services go to this deployment again, for example because the newer one is broken. What runs stays where it " +
    'is, unless it fits and its handler has versioning "newest" there. The handlers have to be reachable. services rollback moves what runs too.',
  args: [{ name: "deployment", help: "id, or its first characters (dp_1…)" }],
  options: {
    breaking: { type: "boolean", help: "allow handlers to disappear that only the newer deployment has" },
    "dry-run": { type: "boolean", help: "show what would change, and change nothing" },
    ...changeOptions,
  },
  examples: [{ line: "holdfast deployments activate dp_1cPQ", help: "back to an earlier version" }],
  async run({ args, options, out, environment }) {
    const response = await connectTo(options, environment).admin.deployments.activate(args[0] ?? "", {
      ...(options.breaking ? { breaking: true } : {}),
      ...(options["dry-run"] ? { dryRun: true } : {}),
    });
    out.result(response, () => {
      const { deployment, dryRun, changes } = response;
      out.print(`New calls ${dryRun ? "would go" : "go"} to ${deployment?.id ?? args[0]}`);
      showChanges(changes, out);
    });
  },
});

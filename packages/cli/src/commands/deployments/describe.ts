import { connectionOptions, defineCommand, type Command } from "../../command.ts";
import { connectClient } from "../../shared/connect-client.ts";
import { showDeployment } from "../../shared/deployment-view.ts";

export const describe: Command = defineCommand({
  args: [{ name: "deployment", help: "deployment ID or ID prefix (dp_1…)" }],
  options: connectionOptions,
  examples: [
    {
      line: "holdfast deployments describe dp_1cPQ",
      help: "show its services and the number of invocations that still use it",
    },
  ],
  async run({ args, options, out, environment }) {
    const deployment = await connectClient(options, environment).admin.deployments.get(args[0] ?? "");
    out.result(deployment, () => showDeployment(deployment, out));
  },
});

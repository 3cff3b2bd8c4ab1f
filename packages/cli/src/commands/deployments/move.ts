import { formatLine } from "@holdfast/protocol";

import { changeOptions, defineCommand, type Command } from "../../command.ts";
import { connectClient } from "../../shared/connect-client.ts";

export const move: Command = defineCommand({
  description:
    "Use this when invocations cannot continue at the old URL. The new URL must serve the same handlers. " +
    "Register a different version as a separate deployment instead.",
  args: [
    { name: "deployment", help: "deployment ID or ID prefix (dp_1…)" },
    { name: "url", help: "the new URL" },
  ],
  options: {
    "dry-run": { type: "boolean", help: "check the new URL without changing the deployment" },
    ...changeOptions,
  },
  examples: [
    { line: "holdfast deployments move dp_1cPQ http://shop-v42.new:9080", help: "move to another host" },
  ],
  async run({ args, options, out, environment }) {
    const { deployments } = connectClient(options, environment).admin;
    const isDryRun = options["dry-run"];
    const moved = await deployments.move(args[0] ?? "", args[1] ?? "", isDryRun ? { dryRun: true } : {});
    out.result(moved, () =>
      out.print(`${moved.id} ${isDryRun ? "can be moved" : "moved"} to ${formatLine(moved.url ?? "")}`),
    );
  },
});

import { shownLine } from "@holdfast/protocol";

import { changeOptions, defineCommand, type Command } from "../../command.ts";
import { connectTo } from "../../shared/connect-to.ts";

export const move: Command = defineCommand({
  description:
    "For invocations that cannot go on at the old address. The same handlers have to be served at the new one: another version of " +
    "them is registered as a deployment of its own.",
  args: [
    { name: "deployment", help: "id, or its first characters (dp_1…)" },
    { name: "url", help: "the new address" },
  ],
  options: {
    "dry-run": { type: "boolean", help: "only check what is served there" },
    ...changeOptions,
  },
  examples: [{ line: "holdfast deployments move dp_1cPQ http://shop-v42.new:9080", help: "to another host" }],
  async run({ args, options, out, environment }) {
    const { deployments } = connectTo(options, environment).admin;
    const isTrial = options["dry-run"];
    const moved = await deployments.move(args[0] ?? "", args[1] ?? "", isTrial ? { dryRun: true } : {});
    out.result(moved, () =>
      out.print(`${moved.id} ${isTrial ? "can be" : "is now"} reached at ${shownLine(moved.url ?? "")}`),
    );
  },
});

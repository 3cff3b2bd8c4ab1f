import { formatSinceUsage, type SinceName } from "@holdfast/protocol";

import { connectionOptions, defineCommand, type Command } from "../../command.ts";
import type { Cell } from "../../output/table.ts";
import { connectClient } from "../../shared/connect-client.ts";

export const since: Command = defineCommand({
  description:
    "Replays in-flight invocations against the newest code, and counts those for which each ctx.since call returns false. When the count is zero, delete " +
    "the call and keep the new branch. A call outside the handler's own function is listed only if an in-flight invocation has reached it.",
  args: [],
  options: connectionOptions,
  examples: [
    { line: "holdfast deployments since", help: "list all names and their status" },
    {
      line: "holdfast deployments since --json | jq -r '.[] | select(.neededBy + .cannotTell == 0) | .name'",
      help: "list only the names that can be deleted",
    },
  ],
  async run({ options, out, environment }) {
    const names = await connectClient(options, environment).admin.deployments.since();
    out.listResult(
      names,
      [
        ["NAME", ({ name }) => name],
        ["STATE", stateCell],
        ["HANDLERS", ({ handlers }) => handlers.join(", "), "shrinks"],
        ["EXAMPLE", ({ examples }) => examples[0]],
      ],
      "No in-flight invocation has reached a ctx.since call.",
    );
  },
});

function stateCell(name: SinceName): Cell {
  return { text: formatSinceUsage(name), style: name.neededBy + name.cannotTell === 0 ? "green" : "yellow" };
}

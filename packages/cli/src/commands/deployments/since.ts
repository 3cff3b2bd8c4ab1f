import { sinceVerdict, type SinceName } from "@holdfast/protocol";

import { connectionOptions, defineCommand, type Command } from "../../command.ts";
import type { Cell } from "../../output/table.ts";
import { connectTo } from "../../shared/connect-to.ts";

export const since: Command = defineCommand({
  description:
    "Replays the open invocations against the newest code, and counts those for which a name is false. When none is left, delete " +
    "the call and keep its new branch. A name outside of a handler's own text is listed only while an open invocation has reached it.",
  args: [],
  options: connectionOptions,
  examples: [
    { line: "holdfast deployments since", help: "which can be deleted?" },
    {
      line: "holdfast deployments since --json | jq -r '.[] | select(.neededBy + .cannotTell == 0) | .name'",
      help: "only those",
    },
  ],
  async run({ options, out, environment }) {
    const names = await connectTo(options, environment).admin.deployments.since();
    out.result(names, () =>
      out.list(
        names,
        [
          ["NAME", ({ name }) => name],
          ["STATE", stateCell],
          ["HANDLERS", ({ handlers }) => handlers.join(", "), "shrinks"],
          ["FOR EXAMPLE", ({ examples }) => examples[0]],
        ],
        "No open invocation needs a name of ctx.since, and no handler has one in its own text.",
      ),
    );
  },
});

function stateCell(name: SinceName): Cell {
  return { text: sinceVerdict(name), style: name.neededBy + name.cannotTell === 0 ? "green" : "yellow" };
}

import { shownLine } from "@holdfast/protocol";

import { changeOptions, defineCommand, type Command } from "../../command.ts";
import { ExitCode } from "../../exit-code.ts";
import { connectTo } from "../../shared/connect-to.ts";

export const handOver: Command = defineCommand({
  description:
    "For maintenance of the machine that leads. No request fails, and work continues behind its last recorded step. Which of the " +
    "others takes over is not decided before.",
  args: [],
  options: changeOptions,
  examples: [{ line: "holdfast cluster hand-over", help: "wait until another server leads, and say which" }],
  async run({ options, out, environment }) {
    const { admin } = connectTo(options, environment);
    const [before] = (await admin.cluster()).servers;
    out.progress(`${shownLine(before?.name ?? "")} hands over…`);
    const info = await admin.handOver();
    out.endProgress();
    const [leading] = info.servers;
    const hasMoved = leading?.name !== before?.name;
    const name = shownLine(leading?.name ?? "");
    out.result(info, () =>
      out.print(hasMoved ? `${name} leads now` : `${name} leads again: no other server has taken over`),
    );
    return hasMoved ? ExitCode.ok : ExitCode.failed;
  },
});

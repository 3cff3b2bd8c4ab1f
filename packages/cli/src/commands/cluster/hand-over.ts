import { formatLine } from "@holdfast/protocol";

import { changeOptions, defineCommand, type Command } from "../../command.ts";
import { ExitCode } from "../../exit-code.ts";
import { connectClient } from "../../shared/connect-client.ts";

export const handOver: Command = defineCommand({
  description:
    "Use this before maintenance on the leader's machine. No requests fail, and invocations resume after their last recorded step. " +
    "You cannot choose which follower takes over. With several partitions, the leader of partition 0 hands over all of its partitions.",
  args: [],
  options: changeOptions,
  examples: [{ line: "holdfast cluster hand-over", help: "transfer leadership and print the new leader" }],
  async run({ options, out, environment }) {
    const { admin } = connectClient(options, environment);
    const [before] = (await admin.cluster()).servers;
    out.progress(`Transferring leadership from ${formatLine(before?.name ?? "")}…`);
    const info = await admin.handOver();
    out.endProgress();
    const [leading] = info.servers;
    const hasMoved = [info, ...(info.partitions ?? [])].every(
      ({ servers }) => servers[0]?.name !== before?.name,
    );
    const name = formatLine((hasMoved ? leading : before)?.name ?? "");
    out.result(info, () =>
      out.print(
        hasMoved ? `${name} is now the leader` : `${name} is still the leader: no other server took over`,
      ),
    );
    return hasMoved ? ExitCode.ok : ExitCode.failed;
  },
});

import type { ClusterInfo, ClusterServerInfo } from "@holdfast/protocol";

import { connectionOptions, defineCommand, type Command } from "../../command.ts";
import type { Output } from "../../output/output.ts";
import { shownLine } from "../../output/shown-text.ts";
import type { Cell } from "../../output/table.ts";
import { relativeTime } from "../../output/time.ts";
import { connectTo } from "../../shared/connect-to.ts";

export const list: Command = defineCommand({
  description:
    "Any server of the cluster can be asked. BEHIND counts the entries of the shared log that a server had not read when it last " +
    "reported, which it does every second. One that has not reported for five seconds is not listed.",
  args: [],
  options: connectionOptions,
  examples: [
    { line: "holdfast cluster list", help: "who leads, and who could take over" },
    {
      line: "holdfast cluster list --json | jq -r '.servers[0].name'",
      help: "for scripts: the name of the server that leads",
    },
  ],
  async run({ options, out, environment }) {
    const info = await connectTo(options, environment).admin.cluster();
    out.result(info, () => show(info, out));
  },
});

function show({ servers, epoch, position, checkpointPosition }: ClusterInfo, out: Output): void {
  out.table(
    [
      { title: "NAME" },
      { title: "ROLE" },
      { title: "SINCE" },
      { title: "BEHIND", align: "right" },
      { title: "VERSION" },
      { title: "ADDRESS" },
    ],
    servers.map((server) => rowOf(server, out.now)),
  );
  out.print();
  out.fields([
    ["Epoch", `${epoch}: how many times a server has begun to lead`],
    ["Log", `${position} entries`],
    [
      "Checkpoint",
      checkpointPosition === 0
        ? "none that all servers can read yet"
        : `covers ${checkpointPosition} of them`,
    ],
  ]);
  for (const { name, unfit } of servers)
    if (unfit !== undefined) out.note(shownLine(`${name} cannot lead well: ${unfit}.`));
  if (servers.length === 1) out.note("No other server follows: nobody takes over when this one dies.");
}

function rowOf(
  { name, role, since, behind, version, address }: ClusterServerInfo,
  now: number,
): readonly Cell[] {
  const shownRole: Cell = role === "leading" ? { text: role, style: "green" } : role;
  return [name, shownRole, relativeTime(since, now) ?? "", String(behind), version, address];
}

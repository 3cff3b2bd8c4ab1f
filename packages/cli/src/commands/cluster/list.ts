import { shownLine, type ClusterInfo } from "@holdfast/protocol";

import { connectionOptions, defineCommand, type Command } from "../../command.ts";
import type { Output } from "../../output/output.ts";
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
  out.list(servers, [
    ["NAME", ({ name }) => name],
    ["ROLE", ({ role }) => (role === "leading" ? { text: role, style: "green" } : role)],
    ["SINCE", ({ since }) => relativeTime(since, out.now)],
    ["BEHIND", ({ behind }) => behind, "right"],
    ["VERSION", ({ version }) => version],
    ["ADDRESS", ({ address }) => address],
  ]);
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

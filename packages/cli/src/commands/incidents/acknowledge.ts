import { changeOptions, type Command, defineCommand, stringOption } from "../../command.ts";
import { connectClient } from "../../shared/connect-client.ts";
import { readCount } from "../../shared/read-option.ts";
import { ID_ARGUMENT, showIncident } from "./incident-view.ts";

export const acknowledge: Command = defineCommand({
  description:
    "Records that you are handling the incident. If the incident gets worse, it needs attention again. An incident that cannot resolve " +
    "automatically, such as a failed undo step, is closed.",
  args: [ID_ARGUMENT],
  options: {
    note: stringOption("TEXT", "note to show with the incident and record in the audit log"),
    calls: stringOption("N", "do not close the incident if it now has more than N calls"),
    ...changeOptions,
  },
  examples: [
    {
      line: 'holdfast incidents acknowledge inc_1bcde --note "refunded manually"',
      help: "acknowledge with a note",
    },
  ],
  async run({ args: [id = ""], options, out, environment }) {
    const { note, calls } = options;
    const incident = await connectClient(options, environment).admin.acknowledgeIncident(id, {
      ...(note === undefined ? {} : { note }),
      ...(calls === undefined ? {} : { calls: readCount(calls, "--calls", 0) }),
    });
    out.result(incident, () => showIncident(incident, out, true));
  },
});

export const unacknowledge: Command = defineCommand({
  description:
    "Marks the incident as needing attention again. If the acknowledgement closed the incident, it is reopened.",
  args: [ID_ARGUMENT],
  options: changeOptions,
  examples: [
    { line: "holdfast incidents unacknowledge inc_1bcde", help: "hand the incident back to the team" },
  ],
  async run({ args: [id = ""], options, out, environment }) {
    const incident = await connectClient(options, environment).admin.unacknowledgeIncident(id);
    out.result(incident, () => showIncident(incident, out));
  },
});

import { incidentClosureReason, formatIncidentPeriod, needsAttention, formatLine } from "@holdfast/protocol";

import { connectionOptions, defineCommand, type Command } from "../../command.ts";
import { ExitCode } from "../../exit-code.ts";
import { connectClient } from "../../shared/connect-client.ts";
import { formatSentence, showIncident } from "./incident-view.ts";

const RESOLVED_SHOWN = 5;

export const list: Command = defineCommand({
  description:
    "Shows the same incidents as the console's overview, most severe first, with times in the local time zone. The exit code is 1 if an " +
    "incident needs attention, and 0 if all open incidents are acknowledged or have low priority.",
  args: [],
  options: {
    all: { type: "boolean", help: "show low-priority incidents in full, and all resolved incidents" },
    ...connectionOptions,
  },
  examples: [
    { line: "holdfast incidents list", help: "list the incidents that need attention" },
    { line: "holdfast incidents list --all", help: "include all resolved and low-priority incidents" },
  ],
  async run({ options, out, environment }) {
    const report = await connectClient(options, environment).admin.incidents();
    const { headline, open, healed } = report;
    const isAll = options.all === true;
    out.result(report, () => {
      out.print(formatSentence(headline, out));
      const { full = [], small = [] } = Object.groupBy(open, ({ severity }) =>
        isAll || severity !== "note" ? "full" : "small",
      );
      for (const incident of full) showIncident(incident, out);
      if (small.length > 0) out.heading("Low priority");
      for (const { title, impact, cause } of small)
        out.print(
          `  ${[formatSentence(title, out), impact, cause].flatMap((part) => (part ? [formatLine(part)] : [])).join(" · ")}`,
        );
      if (healed.length > 0) out.heading("Resolved");
      for (const incident of isAll ? healed : healed.slice(0, RESOLVED_SHOWN)) {
        const { id, title, impact, requiresAcknowledgement, acknowledged } = incident;
        const closed = requiresAcknowledgement && acknowledged && "closed by an acknowledgement";
        out.print(
          `  ${formatSentence([formatIncidentPeriod(incident), title, impact, closed, id, incidentClosureReason(incident)].filter(Boolean).join(" · "), out)}`,
        );
      }
    });
    return open.some(needsAttention) ? ExitCode.failed : ExitCode.ok;
  },
});

/** The commands for incidents. */

import {
  acknowledgementText,
  errorCatalogue,
  formatIncidentPeriod,
  escapeLine,
  type Incident,
  incidentClosureReason,
  localizeTimes,
  incidentNeedsAttention,
} from "@holdfast/protocol";

import { CliError } from "../cli-error.ts";
import {
  type ArgumentSpec,
  mutationFlags,
  type CliCommand,
  connectFlags,
  defineCommand,
  stringFlag,
} from "../command.ts";
import { ExitCode } from "../exit-code.ts";
import type { CliOutput } from "../output/output.ts";
import { readCount } from "../shared/option-parsers.ts";

const ID_ARGUMENT: ArgumentSpec = { name: "id", help: "incident ID (inc_…)" };

function formatSentence(text: string, out: CliOutput): string {
  return escapeLine(localizeTimes(text, out.now));
}

/** Prints an incident. If `isComplete` is true, also lists the invocations that need manual repair. */
function showIncident(incident: Incident, out: CliOutput, isComplete = false): void {
  const { id, severity, title, impact, tags, cause, outlook, actions, acknowledged, healedAt } = incident;
  const { invocations = [], schedules = [], calls } = incident;
  const ended = incidentClosureReason(incident) === undefined ? "Resolved: " : "Closed: ";
  const state = healedAt !== undefined ? ended : severity === "page" ? "Urgent: " : "";
  const seen = incident.requiresAcknowledgement === true ? ` --calls ${calls}` : "";
  const isOpen = healedAt === undefined && (incidentNeedsAttention(incident) || seen !== "");
  out.heading(state + formatSentence(title, out));
  const lines = [
    ["Incident", `${id}, ${localizeTimes(formatIncidentPeriod(incident), out.now)}`],
    ["Status", acknowledged && localizeTimes(acknowledgementText(acknowledged), out.now)],
    ["Outcome", incidentClosureReason(incident)],
    ["Impact", impact],
    ...tags.map(({ name, distinct, values }) => {
      const more = distinct > values.length ? `, and ${distinct - values.length} more` : "";
      return [name, values.map(({ value, count }) => `${value} (${count})`).join(", ") + more];
    }),
    ["Schedules", schedules.length > 1 ? schedules.join(", ") : undefined],
    ["Cause", cause],
    ["If you do nothing", outlook && localizeTimes(outlook, out.now)],
    ...actions.flatMap(({ label, command, dryRunCommand, caution }) => [
      [label, dryRunCommand ?? command],
      ["  Caution", caution],
    ]),
    [
      "List the calls",
      invocations.length > 1 && !isComplete ? `holdfast incidents describe ${id}` : undefined,
    ],
    [
      seen === "" ? "Acknowledge" : "Close after repair",
      isOpen ? `holdfast incidents acknowledge ${id}${seen}` : undefined,
    ],
  ];
  for (const [name, text] of lines)
    if (text !== undefined) out.print(`  ${out.paint("dim", escapeLine(`${name}:`))} ${escapeLine(text)}`);
  if (!isComplete || invocations.length === 0) return;
  out.heading(invocations.length < calls ? `First ${invocations.length} of ${calls} calls` : "Calls");
  for (const invocation of invocations)
    out.print(
      `  ${escapeLine([invocation, incident.invocationKeys?.[invocation]].filter(Boolean).join("  "))}`,
    );
}

const RESOLVED_SHOWN = 5;

export const list: CliCommand = defineCommand({
  description:
    "Shows the same incidents as the console's overview, most severe first, with times in the local time zone. The exit code is 1 if an " +
    "incident needs attention, and 0 if all open incidents are acknowledged or have low priority.",
  options: {
    all: { type: "boolean", help: "show low-priority incidents in full, and all resolved incidents" },
    ...connectFlags,
  },
  examples: [
    { line: "holdfast incidents list", help: "list the incidents that need attention" },
    { line: "holdfast incidents list --all", help: "include all resolved and low-priority incidents" },
  ],
  async run({ options, out, admin }) {
    const report = await admin.incidents();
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
          `  ${[formatSentence(title, out), impact, cause].flatMap((part) => (part ? [escapeLine(part)] : [])).join(" · ")}`,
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
    return open.some(incidentNeedsAttention) ? ExitCode.failed : ExitCode.ok;
  },
});

export const describe: CliCommand = defineCommand({
  description:
    "Shows an open or resolved incident. For permanent failures and steps that were not undone, it lists the calls that need manual repair.",
  args: [ID_ARGUMENT],
  options: connectFlags,
  examples: [
    { line: "holdfast incidents describe inc_1bcde", help: "show an incident and its affected calls" },
  ],
  async run({ args: [id], out, admin }) {
    const { open, healed } = await admin.incidents();
    const incident = [...open, ...healed].find((one) => one.id === id);
    if (incident === undefined) {
      throw new CliError("incident-not-found", `Incident "${id}" not found`, {
        exitCode: ExitCode.notFound,
        hint: errorCatalogue["incident-not-found"].hint,
      });
    }
    out.result(incident, () => showIncident(incident, out, true));
  },
});

export const acknowledge: CliCommand = defineCommand({
  description:
    "Records that you are handling the incident. If the incident gets worse, it needs attention again. An incident that cannot resolve " +
    "automatically, such as a failed undo step, is closed.",
  args: [ID_ARGUMENT],
  options: {
    note: stringFlag("TEXT", "note to show with the incident and record in the audit log"),
    calls: stringFlag("N", "do not close the incident if it now has more than N calls"),
    ...mutationFlags,
  },
  examples: [
    {
      line: 'holdfast incidents acknowledge inc_1bcde --note "refunded manually"',
      help: "acknowledge with a note",
    },
  ],
  async run({ args: [id = ""], options, out, admin }) {
    const { note, calls } = options;
    const incident = await admin.acknowledgeIncident(id, {
      ...(note === undefined ? {} : { note }),
      ...(calls === undefined ? {} : { calls: readCount(calls, "--calls", 0) }),
    });
    out.result(incident, () => showIncident(incident, out, true));
  },
});

export const unacknowledge: CliCommand = defineCommand({
  description:
    "Marks the incident as needing attention again. If the acknowledgement closed the incident, it is reopened.",
  args: [ID_ARGUMENT],
  options: mutationFlags,
  examples: [
    { line: "holdfast incidents unacknowledge inc_1bcde", help: "hand the incident back to the team" },
  ],
  async run({ args: [id = ""], out, admin }) {
    const incident = await admin.unacknowledgeIncident(id);
    out.result(incident, () => showIncident(incident, out));
  },
});

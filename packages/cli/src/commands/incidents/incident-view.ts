/** Prints one incident. */
import {
  acknowledgementText,
  incidentClosureReason,
  formatIncidentPeriod,
  needsAttention,
  formatLine,
  localizeTimes,
  type Incident,
} from "@holdfast/protocol";

import type { ArgumentSpec } from "../../command.ts";
import type { Output } from "../../output/output.ts";

export const ID_ARGUMENT: ArgumentSpec = { name: "id", help: "incident ID (inc_…)" };

export function formatSentence(text: string, out: Output): string {
  return formatLine(localizeTimes(text, out.now));
}

/** Prints an incident. If `isComplete` is true, also lists the invocations that need manual repair. */
export function showIncident(incident: Incident, out: Output, isComplete = false): void {
  const { id, severity, title, impact, tags, cause, outlook, actions, acknowledged, healedAt } = incident;
  const { invocations = [], schedules = [], calls } = incident;
  const ended = incidentClosureReason(incident) === undefined ? "Resolved: " : "Closed: ";
  const state = healedAt !== undefined ? ended : severity === "page" ? "Urgent: " : "";
  const seen = incident.requiresAcknowledgement === true ? ` --calls ${calls}` : "";
  const isOpen = healedAt === undefined && (needsAttention(incident) || seen !== "");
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
    if (text !== undefined) out.print(`  ${out.paint("dim", formatLine(`${name}:`))} ${formatLine(text)}`);
  if (!isComplete || invocations.length === 0) return;
  out.heading(invocations.length < calls ? `First ${invocations.length} of ${calls} calls` : "Calls");
  for (const invocation of invocations) out.print(`  ${formatLine(invocation)}`);
}

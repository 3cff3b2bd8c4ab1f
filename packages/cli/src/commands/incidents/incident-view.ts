/** Prints one incident. */
import {
  acknowledgementText,
  closureText,
  incidentTimes,
  needsAttention,
  shownLine,
  withClockTimes,
  type Incident,
} from "@holdfast/protocol";

import type { ArgumentSpec } from "../../command.ts";
import type { Output } from "../../output/output.ts";

export const ID_ARGUMENT: ArgumentSpec = { name: "id", help: "incident ID (inc_…)" };

export function sentence(text: string, out: Output): string {
  return shownLine(withClockTimes(text, out.now));
}

/** Prints an incident. If `isComplete` is true, also lists the invocations that need manual repair. */
export function showIncident(incident: Incident, out: Output, isComplete = false): void {
  const { id, severity, title, impact, tags, cause, outlook, actions, acknowledged, healedAt } = incident;
  const { invocations = [], schedules = [], calls } = incident;
  const ended = closureText(incident) === undefined ? "Resolved: " : "Closed: ";
  const state = healedAt !== undefined ? ended : severity === "page" ? "Urgent: " : "";
  const seen = incident.requiresAcknowledgement === true ? ` --calls ${calls}` : "";
  const isOpen = healedAt === undefined && (needsAttention(incident) || seen !== "");
  out.heading(state + sentence(title, out));
  const lines = [
    ["Incident", `${id}, ${withClockTimes(incidentTimes(incident), out.now)}`],
    ["Status", acknowledged && withClockTimes(acknowledgementText(acknowledged), out.now)],
    ["Outcome", closureText(incident)],
    ["Impact", impact],
    ...tags.map(({ name, distinct, values }) => {
      const more = distinct > values.length ? `, and ${distinct - values.length} more` : "";
      return [name, values.map(({ value, count }) => `${value} (${count})`).join(", ") + more];
    }),
    ["Schedules", schedules.length > 1 ? schedules.join(", ") : undefined],
    ["Cause", cause],
    ["If you do nothing", outlook && withClockTimes(outlook, out.now)],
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
    if (text !== undefined) out.print(`  ${out.paint("dim", shownLine(`${name}:`))} ${shownLine(text)}`);
  if (!isComplete || invocations.length === 0) return;
  out.heading(invocations.length < calls ? `First ${invocations.length} of ${calls} calls` : "Calls");
  for (const invocation of invocations) out.print(`  ${shownLine(invocation)}`);
}

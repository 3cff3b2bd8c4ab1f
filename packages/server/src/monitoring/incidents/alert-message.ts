/** Converts incident events to alerts. */

import {
  acknowledgementText,
  incidentClosureReason,
  formatIncidentPeriod,
  type Incident,
} from "@holdfast/protocol";

import type { Alert } from "../alerts/alert.ts";
import { consolePath } from "./finding.ts";
import type { IncidentNotice } from "./ledger.ts";

const NEW_CAUSES_SHOWN = 2;

export function incidentUrl(consoleUrl: string, { id }: Incident): string {
  return `${consoleUrl.replace(/\/+$/, "")}/#${consolePath(["incidents", id])}`;
}

export function toAlert(
  { event, sequence, incident, newCauses = [] }: IncidentNotice,
  consoleUrl: string,
): Alert {
  const { id, kind, severity, service, handler, key, receiver, since, healedAt, calls } = incident;
  const fields = { kind, severity, service, handler, key, receiver, calls, since, healedAt };
  const url = incidentUrl(consoleUrl, incident);
  const alertId = sequence === 1 ? `${id}-${event}` : `${id}-${event}-${sequence}`;
  return { id: alertId, event, incident: id, ...fields, url, lines: linesOf(event, incident, newCauses) };
}

/** Returns the alerts that bring a new receiver up to date on an open incident. */
export function currentAlertsOf(incident: Incident, consoleUrl: string): [Alert, ...Alert[]] {
  const current = (event: IncidentNotice["event"]): Alert =>
    toAlert({ event, sequence: 1, incident }, consoleUrl);
  return incident.acknowledged === undefined
    ? [current("began")]
    : [current("began"), current("acknowledged")];
}

function linesOf(event: IncidentNotice["event"], incident: Incident, newCauses: readonly string[]): string[] {
  const { severity, title, impact, cause, outlook, acknowledged } = incident;
  const isClosed = event === "healed" && incident.requiresAcknowledgement === true;
  if (acknowledged !== undefined && (isClosed || event === "acknowledged"))
    return [
      `${isClosed ? "Closed" : "Acknowledged"}: ${inUtc(title)}`,
      inUtc(acknowledgementText(acknowledged)),
    ];
  const closure = incidentClosureReason(incident);
  if (event === "healed" && closure !== undefined) return [`Closed: ${inUtc(title)}`, closure];
  if (event === "healed")
    return [`Resolved: ${inUtc(title)}`, `The incident lasted ${inUtc(formatIncidentPeriod(incident))}`];
  // PagerDuty opens a new alert for an unacknowledged incident, so that event also needs the details.
  const urgency = { page: "Urgent", ticket: "Non-urgent", note: "Low priority" }[severity];
  const headline = `${event === "unacknowledged" ? "No longer acknowledged" : urgency}: ${inUtc(title)}`;
  return [
    headline,
    ...newCauses.slice(0, NEW_CAUSES_SHOWN),
    impact,
    cause,
    outlook && inUtc(outlook),
  ].flatMap((line) => (line ? [line] : []));
}

function inUtc(sentence: string): string {
  return sentence.replaceAll(/\b(\d{4}-\d\d-\d\d)T(\d\d:\d\d)Z/g, "$1 $2 UTC");
}

/** The status of an incident, and its text in the browser's time zone. */
import {
  incidentClosureReason,
  localizeTimes,
  type Incident,
  type IncidentSeverity,
} from "@holdfast/protocol";
import { MessageText, type BadgeState } from "@holdfast/ui";
import type { JSX } from "preact";

const STATES: Readonly<Record<IncidentSeverity, BadgeState>> = {
  page: { word: "Urgent", mark: "urgent" },
  ticket: { word: "Non-urgent", mark: "warn" },
  note: { word: "Low priority", mark: "note" },
};

export function incidentState(incident: Incident): BadgeState {
  if (incident.healedAt === undefined) return STATES[incident.severity];
  return incidentClosureReason(incident) === undefined
    ? { word: "Resolved", mark: "done" }
    : { word: "Closed", mark: "cancelled" };
}

/** Shows a message from the server, with its times converted to the browser's time zone. */
export function LocalTimeText({ children }: { readonly children: string }): JSX.Element {
  return <MessageText>{localizeTimes(children, Date.now())}</MessageText>;
}

/** The status of an incident, and its text in the browser's time zone. */
import { closureText, withClockTimes, type Incident, type IncidentSeverity } from "@holdfast/protocol";
import { Sentence, type State } from "@holdfast/ui";
import type { JSX } from "preact";

const STATES: Readonly<Record<IncidentSeverity, State>> = {
  page: { word: "Urgent", mark: "urgent" },
  ticket: { word: "Non-urgent", mark: "warn" },
  note: { word: "Low priority", mark: "note" },
};

export function incidentState(incident: Incident): State {
  if (incident.healedAt === undefined) return STATES[incident.severity];
  return closureText(incident) === undefined
    ? { word: "Resolved", mark: "done" }
    : { word: "Closed", mark: "cancelled" };
}

/** Shows a message from the server, with its times converted to the browser's time zone. */
export function LocalText({ children }: { readonly children: string }): JSX.Element {
  return <Sentence>{withClockTimes(children, Date.now())}</Sentence>;
}

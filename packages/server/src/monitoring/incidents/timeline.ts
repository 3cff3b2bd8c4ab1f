/** Records the events of an incident in its ledger entry, and lists them. */

import {
  incidentClosureReason,
  type Incident,
  type IncidentKind,
  type IncidentSeverity,
} from "@holdfast/protocol";

import { FINE_TIER_STEP_MS, type TimelineEvent } from "../../admin/index.ts";
import type { Alert } from "../alerts/alert.ts";
import { incidentFirstFailureAt, type StoredIncidentAck, type StoredIncident } from "./ledger-entry.ts";

/** An entry keeps its first events and its most recent ones. */
const FIRST_KEPT = 10;
const LAST_KEPT = 30;

const FAILURE_KINDS: ReadonlySet<IncidentKind> = new Set(["failing", "poisoned", "undo"]);
const SEVERITY_NAMES: Readonly<Record<IncidentSeverity, string>> = {
  page: "urgent",
  ticket: "non-urgent",
  note: "note",
};
const ALERT_NAMES: Readonly<Record<Alert["event"], string>> = {
  began: "Alert",
  worsened: "Escalation",
  acknowledged: "Acknowledgement",
  unacknowledged: "Removal of the acknowledgement",
  healed: "Resolution",
  test: "Test alert",
};

/** Replaces the list instead of changing it, because a prepared copy of the entry shares it. */
export function addTimelineEvent(entry: StoredIncident, event: TimelineEvent): void {
  const all = [...(entry.timeline ?? []), event];
  entry.timeline = all.length > FIRST_KEPT + LAST_KEPT ? all.toSpliced(FIRST_KEPT, 1) : all;
}

export function severityEvent(severity: IncidentSeverity, at: number): TimelineEvent {
  return { at, kind: "severity", text: `Classified as ${SEVERITY_NAMES[severity]}` };
}

export function alertTimelineEvent({ event }: Alert, receiver: string, at: number): TimelineEvent {
  return { at, kind: "alert", text: `${ALERT_NAMES[event]} delivered to "${receiver}"` };
}

export function ackTimelineEvent({ at, by, note }: StoredIncidentAck): TimelineEvent {
  const text = note === undefined ? "Acknowledged" : `Acknowledged: ${note}`;
  return { at, kind: "acknowledged", text, ...(by === undefined ? {} : { by }) };
}

/** Returns the recorded events and those that the entry's fields imply. They are not sorted by time. */
export function storedIncidentEvents(entry: StoredIncident, incident: Incident): readonly TimelineEvent[] {
  const { seenAt, healedAt, acknowledgement, timeline = [] } = entry;
  // Permanent failures are detected from five-minute intervals. The exact time is unknown if there were too many to read.
  const isRounded =
    incident.kind === "failing" &&
    incidentFirstFailureAt(entry) === undefined &&
    entry.since % FINE_TIER_STEP_MS === 0;
  const first = isRounded ? "First failure (up to five minutes after this time)" : "First failure";
  const started = FAILURE_KINDS.has(incident.kind) ? first : "The problem started";
  const events: TimelineEvent[] = [
    { at: Date.parse(incident.since), kind: "started", text: started },
    { at: seenAt, kind: "detected", text: "Incident detected" },
    ...timeline,
  ];
  // An earlier version stored the acknowledgement without an event, or the event has been dropped.
  const isListed = timeline.some(({ kind, at }) => kind === "acknowledged" && at === acknowledgement?.at);
  if (acknowledgement !== undefined && !isListed) events.push(ackTimelineEvent(acknowledgement));
  if (healedAt !== undefined) events.push({ at: healedAt, kind: "resolved", text: endText(incident) });
  return events;
}

function endText(incident: Incident): string {
  if (incident.requiresAcknowledgement === true && incident.acknowledged !== undefined)
    return "Closed by the acknowledgement";
  const closure = incidentClosureReason(incident);
  return closure === undefined ? "Resolved" : `Closed. ${closure}`;
}

/** The status and heading of an incident, and its text in the browser's time zone. */

import {
  type Incident,
  incidentClosureReason,
  type IncidentSeverity,
  localizeTimes,
} from "@holdfast/protocol";
import { SafeText, type BadgeState } from "@holdfast/ui";
import type { JSX } from "preact";

const STATES: Readonly<Record<IncidentSeverity, BadgeState>> = {
  page: { word: "Urgent", mark: "urgent" },
  ticket: { word: "Non-urgent", mark: "warn" },
  note: { word: "Low priority", mark: "note" },
};

export function incidentBadge(incident: Incident): BadgeState {
  if (incident.healedAt === undefined) return STATES[incident.severity];
  return incidentClosureReason(incident) === undefined
    ? { word: "Resolved", mark: "done" }
    : { word: "Closed", mark: "cancelled" };
}

export function MessageWithLocalTimes({ children }: { readonly children: string }): JSX.Element {
  return <SafeText>{localizeTimes(children, Date.now())}</SafeText>;
}

const PAST: Readonly<Partial<Record<Incident["kind"], (target: string) => string>>> = {
  failing: (target) => `${target} was failing`,
  poisoned: (target) => `Some calls to ${target} were stuck`,
  rejected: (target) => `Requests to ${target} were rejected`,
  undo: (target) => `A step of ${target} was not undone`,
  failed: (target) => `Calls to ${target} failed permanently`,
  queue: (target) => `Queue ${target} was blocked`,
  backlog: (target) => `Calls to ${target} were delayed`,
  deadlock: (target) => `Calls to ${target} were deadlocked`,
  callees: (target) => `${target} waited for cancelled callees`,
  "slow-step": (target) => `Calls to ${target} made no progress for a long time`,
  slowdown: (target) => `${target} was slower than normal`,
  "paused-runs": (target) => `Calls to ${target} were paused`,
  unserved: (target) => `Calls to ${target} had no available deployment`,
};

/** The heading of an incident. The server's title describes an ongoing problem, so an ended incident gets its own heading. */
export function incidentTitle({ kind, title, healedAt, service, key, handler }: Incident): string {
  if (healedAt === undefined) return title;
  const past = service === undefined ? undefined : PAST[kind];
  return past?.([service, key ?? handler].filter(Boolean).join("/")) ?? `Ended: ${title}`;
}

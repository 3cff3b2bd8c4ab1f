/**
 * Decides when to send an alert about a new cause of an announced incident. Each cause is reported once, after it has lasted
 * a minute. The interval between these alerts doubles each time, so errors that keep changing cannot flood a receiver.
 */

import { DAY, MINUTE } from "@holdfast/protocol";

import type { Finding, IncidentCause } from "./finding.ts";
import type { StoredIncident } from "./ledger-entry.ts";

const PERSISTENT_MS = MINUTE;
const INTERVAL_MS_MIN = 5 * MINUTE;
const INTERVAL_MS_MAX = DAY;
/** The number of announced causes to keep. The oldest are dropped first. */
const ANNOUNCED_MAX = 100;
/** The maximum number of causes considered for one finding. */
const CAUSES_MAX = 20;

/** Records the causes as announced. Call this whenever an alert with the incident's details is sent. */
export function markCausesAlerted(entry: StoredIncident, causes: readonly IncidentCause[]): void {
  const ids = causes.slice(0, CAUSES_MAX).map(({ id }) => id);
  const older = (entry.announcedCauses ?? []).filter((id) => !ids.includes(id));
  entry.announcedCauses = [...older, ...new Set(ids)].slice(-ANNOUNCED_MAX);
  entry.pendingCause = undefined;
}

/** Returns the causes that are due for an alert, and records them as announced. */
export function takeNewAlertCauses(
  entry: StoredIncident,
  causes: readonly IncidentCause[],
  now: number,
): IncidentCause[] {
  const { announcedCauses: announced, pendingCause: pending, causeAlerts: sent, seenAt } = entry;
  // Release 0.3 did not store causes.
  if (announced === undefined) {
    markCausesAlerted(entry, causes);
    return [];
  }
  const added = causes
    .slice(0, CAUSES_MAX)
    .filter(({ id, at = Infinity }) => at > seenAt && !announced.includes(id));
  if (pending === undefined || !added.some(({ id }) => id === pending.id)) {
    entry.pendingCause = added[0] && { id: added[0].id, since: now };
    return [];
  }
  if (now - pending.since < PERSISTENT_MS || now < (sent?.nextAt ?? 0)) return [];
  const count = sent === undefined || now - sent.nextAt > INTERVAL_MS_MAX ? 0 : sent.count;
  entry.causeAlerts = {
    count: count + 1,
    nextAt: now + Math.min(INTERVAL_MS_MAX, INTERVAL_MS_MIN * 2 ** count),
  };
  markCausesAlerted(entry, causes);
  return added;
}

/**
 * A cause of a `failed` incident ends with its last failure, so a later failure is a new cause. Call this in every check, before
 * the entry is updated. `found` is undefined if the incident is resolved.
 */
export function forgetEndedCauses(entry: StoredIncident, found: Finding | undefined, now: number): void {
  const { worst, announcedCauses: announced, causeAlerts: sent } = entry;
  if (worst.kind !== "failed" || announced === undefined) return;
  // A repair and the next failure can both happen between two checks.
  if (found === undefined || found.since > (worst.state?.newestFailureAt ?? Infinity))
    entry.announcedCauses = [];
  else
    entry.announcedCauses = announced.filter((id) => found.causes?.some((cause) => cause.id === id) ?? true);
  // The next failure must not wait longer than it would if the incident had already been closed.
  if (found === undefined && sent !== undefined)
    entry.causeAlerts = { count: 0, nextAt: Math.min(sent.nextAt, now + INTERVAL_MS_MIN) };
}

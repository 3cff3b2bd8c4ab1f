/** Limits the alerts of a schedule that keeps failing. */

import type { ScheduleState } from "./schedule-state.ts";
import type { ScheduledRunView } from "./schedule-view.ts";

/** Measured between due times, so that every failure of an hourly command alerts, however long its runs take. */
const ALERT_INTERVAL_MS = 3_600_000;

interface ScheduleAlertDecision {
  readonly alerted: ScheduleState["alerted"];
  /** Recorded in the run's event, so that all receivers and repeated deliveries agree. `failures` includes this run. */
  readonly detail: { readonly isAlertSuppressed: true } | { readonly failures: number };
}

/** Decides whether a run that did not succeed causes an alert. A manual run never does, and never suppresses a later one. */
export function decideScheduleAlert(
  { alerted }: ScheduleState,
  { dueAt, manual }: ScheduledRunView,
): ScheduleAlertDecision {
  if (manual !== undefined) return { alerted, detail: { isAlertSuppressed: true } };
  const failures = (alerted?.laterFailures ?? 0) + 1;
  return alerted !== undefined && dueAt < alerted.dueAt + ALERT_INTERVAL_MS
    ? { alerted: { ...alerted, laterFailures: failures }, detail: { isAlertSuppressed: true } }
    : { alerted: { dueAt, laterFailures: 0 }, detail: { failures } };
}

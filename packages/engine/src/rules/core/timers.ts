/** Timers: rows that lead to a `timers-fired` record when they are due. */
import { DAY, parseLegacyDuration } from "@holdfast/protocol";

import type { Invocation, TimerRow } from "../../rows.ts";
import { timerKey } from "../../tables/tables.ts";
import { type ApplyContext, setCallStatus, setExtras } from "./apply-context.ts";

/** The latest possible due time, in epoch milliseconds. It is the largest value that sorts correctly in a timer key. */
export const TIMER_DUE_MAX = Number.MAX_SAFE_INTEGER;

/**
 * Returns the time of the current record plus `ms`, clamped to what a row can store.
 *
 * Earlier releases logged the settings of embedded engines without validation, so during a replay a retention can be absent
 * or a string such as "7d". Those releases computed NaN, which never became due, so no later record depends on the result.
 */
export function recordTimePlus(context: ApplyContext, ms: number): number {
  const time = Math.min(Math.ceil(context.at + ms), TIMER_DUE_MAX);
  return Number.isNaN(time) ? recordTimePlus(context, parseLegacyDuration(String(ms)) ?? DAY) : time;
}

/** Sets a timer and returns its key. */
export function setTimer(
  context: ApplyContext,
  due: number,
  kind: TimerRow["kind"],
  id: string,
  completionId = 0,
): string {
  const seq = context.tables.takeNumber();
  const at = Math.min(Math.max(0, due), TIMER_DUE_MAX);
  const key = timerKey(at, seq);
  context.tables.timers.insert(key, { kind, id, completionId }, true);
  context.effects.push({ kind: "set-timer", key, due: at });
  return key;
}

export function clearTimer(context: ApplyContext, key: string): void {
  context.tables.timers.delete(key);
  context.effects.push({ kind: "clear-timer", key });
}

export function clearRowTimer(context: ApplyContext, row: { timer: string }): void {
  if (row.timer !== "") clearTimer(context, row.timer);
  row.timer = "";
}

export function backOffUntil(context: ApplyContext, row: Invocation, due: number): void {
  setCallStatus(context, row, "backing-off");
  row.nextRetryAt = due;
  row.timer = setTimer(context, due, "retry", row.id);
}

/** Removes the timer that would expire an invocation that has not started. */
export function clearQueueExpiryTimer(context: ApplyContext, row: Invocation): void {
  if (row.extras?.expiry === undefined) return;
  clearTimer(context, row.extras.expiry);
  setExtras(row, { expiry: undefined });
}

/**
 * Sets a bucket's rate timer. A bucket has at most one timer, so its key needs no sequence number. The "#" prevents one key
 * from being a prefix of another.
 */
export function setRateLimitTimer(context: ApplyContext, due: number, bucket: string): string {
  const key = `${timerKey(due, 0)}-${bucket}#`;
  context.tables.timers.insert(key, { kind: "rate", id: bucket, completionId: 0 });
  context.effects.push({ kind: "set-timer", key, due });
  return key;
}

export function setQueueExpiryTimer(context: ApplyContext, row: Invocation, waitMs: number): void {
  setExtras(row, { expiry: setTimer(context, recordTimePlus(context, waitMs), "expiry", row.id) });
}

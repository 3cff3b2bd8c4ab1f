/** Timers: rows that lead to a `timers-fired` record when they are due. */
import type { Invocation, TimerRow } from "../rows.ts";
import { timerKey } from "../tables/tables.ts";
import { setExtras, type Fold } from "./fold.ts";

/** Latest time of a timer, ms since the Unix epoch: the largest that its key can sort. */
export const TIMER_DUE_MAX = Number.MAX_SAFE_INTEGER;

/** The time of the record being applied plus `ms`, limited to what a row can hold. */
export function timeAfter(fold: Fold, ms: number): number {
  return Math.min(Math.ceil(fold.at + ms), TIMER_DUE_MAX);
}

/** Returns the timer's key. */
export function setTimer(fold: Fold, due: number, row: TimerRow): string {
  const meta = fold.tables.editMeta();
  const seq = meta.nextTimerSeq;
  meta.nextTimerSeq += 1;
  const at = Math.min(Math.max(0, due), TIMER_DUE_MAX);
  const key = timerKey(at, seq);
  fold.tables.timers.insert(key, row, true);
  fold.effects.push({ kind: "set-timer", key, due: at });
  return key;
}

export function clearTimer(fold: Fold, key: string): void {
  fold.tables.timers.delete(key);
  fold.effects.push({ kind: "clear-timer", key });
}

/** Removes the timer that would end an invocation which has not begun. */
export function clearExpiry(fold: Fold, row: Invocation): void {
  if (row.extras?.expiry === undefined) return;
  clearTimer(fold, row.extras.expiry);
  setExtras(row, { expiry: undefined });
}

/** A bucket has one timer at most, so its key needs no number. The "#" keeps one key from being the beginning of another. */
export function setBucketTimer(fold: Fold, due: number, bucket: string): string {
  const key = `${timerKey(due, 0)}-${bucket}#`;
  fold.tables.timers.insert(key, { kind: "rate", id: bucket, completionId: 0 });
  fold.effects.push({ kind: "set-timer", key, due });
  return key;
}

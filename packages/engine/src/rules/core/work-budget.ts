/**
 * Bounds the work of one record. Each record has a budget of `sliceSize` units, where a unit is the work for one invocation
 * or queue. An operation that exhausts the budget stores its progress in the tables and sets a timer that is due
 * immediately. The record that fires the timer runs the next *slice*.
 *
 * Timers are rows, so an unfinished operation survives a crash. The server learns of a timer only when its record is
 * durable, so other records are applied between any two slices.
 */

import { CONTINUATION_TIMER_KINDS, type WorkSliceTimerKind, type TimerRow } from "../../rows.ts";
import type { ApplySettings } from "../../settings.ts";
import { isBehaviorOn } from "../../versions.ts";
import type { ApplyContext } from "./apply-context.ts";
import { setTimer } from "./timers.ts";

/** Returns the budget of one record. Earlier editions finish every operation in the record that starts it. */
export function workBudgetPerRecord(settings: ApplySettings): number {
  return isBehaviorOn(settings, "slicedOperations")
    ? Math.max(1, settings.sliceSize)
    : Number.POSITIVE_INFINITY;
}

/** Takes one unit from the record's budget. Returns false if the budget is exhausted. */
export function spendWorkBudget(context: ApplyContext): boolean {
  if (context.budget <= 0) return false;
  context.budget -= 1;
  return true;
}

/** Copying this many bytes costs one unit. */
const UNIT_BYTES = 64 * 1024;

export function chargeCopyCost(context: ApplyContext, value: Uint8Array): void {
  context.budget -= Math.floor(value.length / UNIT_BYTES);
}

/** Schedules the next slice of an operation, and returns the key of its timer. The slice gets at least one unit. */
export function scheduleWorkSlice(context: ApplyContext, kind: WorkSliceTimerKind, id: string): string {
  return setTimer(context, context.at, kind, id);
}

export function isContinuationTimer(kind: TimerRow["kind"]): kind is WorkSliceTimerKind {
  return CONTINUATION_TIMER_KINDS.some((each) => each === kind);
}

/**
 * Rate limits. Each start adds to the debt of its buckets, and the debt decreases over time. A bucket admits a start if the
 * resulting debt is within the burst. Debt is an integer: a start adds `periodMs`, and each millisecond subtracts `limit`.
 *
 * Invariant: the passage of time alone never opens a bucket. Whether a bucket is open depends only on its row and its rule.
 * A timer updates the row when enough debt has been paid off. Even if that timer fires late, a new call cannot overtake the
 * calls that are waiting.
 */
import type { RateLimit } from "@holdfast/protocol";

import type { BucketRow, RateDebt } from "../../rows.ts";
import { timerDueAt, type Tables } from "../../tables/tables.ts";
import type { ApplyContext } from "../core/apply-context.ts";
import { clearTimer, setRateLimitTimer } from "../core/timers.ts";
import { bucketRate } from "./limit-rules.ts";

/**
 * A timer that fires up to this many milliseconds late does not reduce throughput, because the next start is allowed that
 * much sooner.
 */
const LATE_MS_MAX = 100;

/** Returns true if the bucket's rate allows one more start, in addition to the reserved ones. */
export function isWithinRate(tables: Tables, bucket: string): boolean {
  const rate = bucketRate(tables.limitRules, bucket);
  const row = rate === undefined ? undefined : tables.buckets.get(bucket);
  return rate === undefined || row === undefined || debtAmount(row.debt, rate) <= allowedDebt(row, rate);
}

/** Returns the largest debt at which the bucket still allows a start. */
function allowedDebt({ promised }: Readonly<BucketRow>, { burst, periodMs }: RateLimit): number {
  return (burst - 1 - promised) * periodMs;
}

/** Converts a debt to the units of the current rate, which may have changed since the debt was recorded. */
function debtAmount(debt: RateDebt | undefined, { burst, periodMs }: RateLimit): number {
  if (debt === undefined) return 0;
  const { amount, rate } = debt;
  const scaled = rate.periodMs === periodMs ? amount : Math.ceil((amount / rate.periodMs) * periodMs);
  return Math.min(scaled, burst * periodMs);
}

/** Returns the debt at a later time, with a lower bound of `least`. */
export function decayedRateDebt(debt: RateDebt | undefined, rate: RateLimit, at: number, least = 0): number {
  const amount = debtAmount(debt, rate);
  return debt === undefined || debt.at === at
    ? amount
    : Math.max(least, amount - (at - debt.at) * rate.limit);
}

/** Returns how far the debt can fall below zero while a start is late. It is less than one start. */
export function lateStartRateCredit({ periodMs, limit }: RateLimit): number {
  return Math.min(periodMs - 1, LATE_MS_MAX * limit);
}

/** Counts a start. */
export function addRateDebt(context: ApplyContext, bucket: string, row: BucketRow): void {
  const rate = bucketRate(context.tables.limitRules, bucket);
  if (rate === undefined) return;
  row.debt = { amount: decayedRateDebt(row.debt, rate, context.at) + rate.periodMs, at: context.at, rate };
  scheduleRateTimer(context, bucket);
}

/**
 * Reduces a bucket's debt for the elapsed time. Call this when the bucket's timer fires, then start the waiting invocations
 * and call `scheduleRateTimer`.
 */
export function decayRateDebt(context: ApplyContext, bucket: string): void {
  const row = context.tables.buckets.edit(bucket);
  row.timer = "";
  if (row.debt === undefined) return;
  // Keep the debt even if the rate rule no longer applies. Otherwise, briefly pausing and resuming would allow a second
  // burst.
  const rate = bucketRate(context.tables.limitRules, bucket) ?? row.debt.rate;
  row.debt = {
    amount: decayedRateDebt(row.debt, rate, context.at, 0 - lateStartRateCredit(rate)),
    at: context.at,
    rate,
  };
}

/**
 * Sets the bucket's timer. If the bucket is at its rate limit, the timer fires when the next start is allowed. Otherwise,
 * the timer fires when the debt is paid off, so that the bucket's row can be deleted.
 */
export function scheduleRateTimer(context: ApplyContext, bucket: string): void {
  const known = context.tables.buckets.get(bucket);
  if (known?.debt === undefined) return;
  const rate = bucketRate(context.tables.limitRules, bucket) ?? known.debt.rate;
  const amount = debtAmount(known.debt, rate);
  const allowed = Math.max(0, allowedDebt(known, rate));
  const due = known.debt.at + Math.ceil((amount > allowed ? amount - allowed : amount) / rate.limit);
  if (amount > 0 && known.timer !== "" && timerDueAt(known.timer) <= due) return;
  const row = context.tables.buckets.edit(bucket);
  if (row.timer !== "") clearTimer(context, row.timer);
  row.timer = amount > 0 ? setRateLimitTimer(context, due, bucket) : "";
  if (amount <= 0) row.debt = undefined;
}

/**
 * Returns the time at which a bucket allows start number `number`, counted from 1. Returns undefined if there is no rate
 * limit.
 */
export function rateLimitedStartTime(
  tables: Tables,
  bucket: string,
  number: number,
  now: number,
): number | undefined {
  const rate = bucketRate(tables.limitRules, bucket);
  if (rate === undefined) return undefined;
  const debt = tables.buckets.get(bucket)?.debt;
  const amount = decayedRateDebt(debt, rate, Math.max(now, debt?.at ?? 0));
  return now + Math.max(0, Math.ceil((amount + (number - rate.burst) * rate.periodMs) / rate.limit));
}

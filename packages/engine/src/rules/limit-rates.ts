/**
 * Rates. Each start adds to the debt of its buckets, and time pays the debt off. A bucket takes a start while the debt with it stays
 * within the burst. A debt is counted in whole numbers: a start adds `periodMs`, and each millisecond takes `limit` away.
 *
 * Invariant: time alone opens no bucket. Whether one is open follows from its row and its rule, and it has a timer for the moment at
 * which enough is paid off. So a new call never passes those that wait for a timer that is late.
 */
import type { Rate } from "@holdfast/protocol";

import type { BucketRow, Debt } from "../rows.ts";
import { timerDue, type Tables } from "../tables/tables.ts";
import type { Fold } from "./fold.ts";
import { rateIn } from "./limit-rules.ts";
import { clearTimer, setBucketTimer } from "./timers.ts";

/** A timer that is up to this late costs no start: the next one comes that much sooner, ms. */
const LATE_MS_MAX = 100;

/** True if the rate of a bucket allows one more start, beside those that it has promised. */
export function isWithinRate(tables: Tables, bucket: string): boolean {
  const rate = rateIn(tables.limitRules, bucket);
  const row = rate === undefined ? undefined : tables.buckets.get(bucket);
  return rate === undefined || row === undefined || amountOf(row.debt, rate) <= allowedIn(row, rate);
}

/** The largest debt with which a bucket is open. */
function allowedIn({ promised }: Readonly<BucketRow>, { burst, periodMs }: Rate): number {
  return (burst - 1 - promised) * periodMs;
}

/** A debt by a rule that may have changed since. */
function amountOf(debt: Debt | undefined, { burst, periodMs }: Rate): number {
  if (debt === undefined) return 0;
  const { amount, rate } = debt;
  const scaled = rate.periodMs === periodMs ? amount : Math.ceil((amount / rate.periodMs) * periodMs);
  return Math.min(scaled, burst * periodMs);
}

/** The debt at a later time, but no less than `least`. */
function paidOff(debt: Debt | undefined, rate: Rate, at: number, least = 0): number {
  const amount = amountOf(debt, rate);
  return debt === undefined || debt.at === at
    ? amount
    : Math.max(least, amount - (at - debt.at) * rate.limit);
}

/** Counts a start. */
export function addStart(fold: Fold, bucket: string, row: BucketRow): void {
  const rate = rateIn(fold.tables.limitRules, bucket);
  if (rate === undefined) return;
  row.debt = { amount: paidOff(row.debt, rate, fold.at) + rate.periodMs, at: fold.at, rate };
  watchDebt(fold, bucket);
}

/** Call when the timer of a bucket has fired, and `watchDebt` when those that wait have had their chance. */
export function payOff(fold: Fold, bucket: string): void {
  const row = fold.tables.buckets.edit(bucket);
  row.timer = "";
  if (row.debt === undefined) return;
  // The debt outlasts its rule, so that a short pause gives no second burst.
  const rate = rateIn(fold.tables.limitRules, bucket) ?? row.debt.rate;
  const credit = Math.min(rate.periodMs - 1, LATE_MS_MAX * rate.limit);
  row.debt = { amount: paidOff(row.debt, rate, fold.at, 0 - credit), at: fold.at, rate };
}

/** Makes sure that a timer fires when the bucket opens, or else when its debt is paid and its row can go. */
export function watchDebt(fold: Fold, bucket: string): void {
  const known = fold.tables.buckets.get(bucket);
  if (known?.debt === undefined) return;
  const rate = rateIn(fold.tables.limitRules, bucket) ?? known.debt.rate;
  const amount = amountOf(known.debt, rate);
  const allowed = Math.max(0, allowedIn(known, rate));
  const due = known.debt.at + Math.ceil((amount > allowed ? amount - allowed : amount) / rate.limit);
  if (amount > 0 && known.timer !== "" && timerDue(known.timer) <= due) return;
  const row = fold.tables.buckets.edit(bucket);
  if (row.timer !== "") clearTimer(fold, row.timer);
  row.timer = amount > 0 ? setBucketTimer(fold, due, bucket) : "";
  if (amount <= 0) row.debt = undefined;
}

/** When a bucket allows the start with this number, counted from 1. Undefined without a rate. */
export function timeOfStart(tables: Tables, bucket: string, number: number, now: number): number | undefined {
  const rate = rateIn(tables.limitRules, bucket);
  if (rate === undefined) return undefined;
  const debt = tables.buckets.get(bucket)?.debt;
  const amount = paidOff(debt, rate, Math.max(now, debt?.at ?? 0));
  return now + Math.max(0, Math.ceil((amount + (number - rate.burst) * rate.periodMs) / rate.limit));
}

/**
 * Slots. An invocation has an attempt only while it has a slot in each of its buckets. With the limit key `a/b` in the scope `s` these
 * are `s`, `s/a` and `s/a/b`, below the bucket of all scopes; with a rule for its handler, also those of the service and the handler.
 * `limit-rules.ts` decides how many slots a bucket has, and `limit-rates.ts` how fast they are given out.
 *
 * Invariants:
 * - A bucket's `running` counts the invocations with a slot in it and in the buckets below: those with an attempt, or with one due
 *   within seconds. The record that starts an attempt takes the slot, and the record that ends it releases the slot. Suspended and
 *   paused invocations, and those with a long back-off, have none.
 * - A bucket has a row only while invocations run or wait in it, or its rate has a debt.
 */
import { assert } from "../assert.ts";
import type { BucketRow, Invocation, LimitRule, Places, Target } from "../rows.ts";
import { HANDLERS_BUCKET, ROOT_BUCKET, type Tables } from "../tables/tables.ts";
import { setExtras, type Fold } from "./fold.ts";
import { addStart, isWithinRate, watchDebt } from "./limit-rates.ts";
import { concurrencyIn, handlerBucketOf, rateIn, ruleFor } from "./limit-rules.ts";

/** Keys of a bucket and of those above it, from the top down. */
export function pathTo(bucket: string | undefined): string[] {
  if (bucket === undefined) return [];
  const path: string[] = [];
  for (let end = bucket.indexOf("/"); end >= 0; end = bucket.indexOf("/", end + 1))
    path.push(bucket.slice(0, end));
  path.push(bucket);
  return path;
}

/** The lowest bucket of a scope and a limit key. */
export function scopeBucketOf({ scope, limitKey }: Pick<Target, "scope" | "limitKey">): string | undefined {
  if (scope === undefined) return undefined;
  return limitKey === undefined ? `${ROOT_BUCKET}/${scope}` : `${ROOT_BUCKET}/${scope}/${limitKey}`;
}

/** Keys of the buckets of a scope and a limit key, from the bucket of all scopes down. */
export function bucketsOf(target: Pick<Target, "scope" | "limitKey">): string[] {
  return pathTo(scopeBucketOf(target));
}

/** The buckets of its handler, then those of its scope. */
export function allBucketsOf(target: Target, handlerBucket: string | undefined): string[] {
  return [...pathTo(handlerBucket), ...bucketsOf(target)];
}

/** The buckets in which it has a slot. One that is ready has those of its scope at most: see `limit-queues.ts`. */
export function slotsOf({ hasSlot, status, target, extras }: Readonly<Invocation>): string[] {
  return hasSlot ? allBucketsOf(target, status === "ready" ? undefined : extras?.handlerBucket) : [];
}

export function isFull(tables: Tables, bucket: string): boolean {
  return (tables.buckets.get(bucket)?.running ?? 0) >= concurrencyIn(tables.limitRules, bucket);
}

/** True if an attempt can begin as far as this bucket is concerned. */
export function isOpen(tables: Tables, bucket: string): boolean {
  return !isFull(tables, bucket) && isWithinRate(tables, bucket);
}

export function areOpen(tables: Tables, buckets: readonly string[]): boolean {
  return buckets.every((bucket) => isOpen(tables, bucket));
}

/** True if an invocation that has kept its slot can begin another attempt in it: no rule is a pause, and every rate allows it. */
export function mayGoOn(tables: Tables, buckets: readonly string[]): boolean {
  return buckets.every(
    (bucket) => concurrencyIn(tables.limitRules, bucket) > 0 && isWithinRate(tables, bucket),
  );
}

/** The rule that keeps a bucket closed. */
export function closingRule(tables: Tables, bucket: string): LimitRule | undefined {
  if (isOpen(tables, bucket)) return undefined;
  return ruleFor(tables.limitRules, bucket, isFull(tables, bucket) ? "concurrency" : "rate");
}

/** The rules with a limit of 0 that hold a call. */
export function pausesOf(tables: Tables, target: Target): LimitRule[] {
  if (!tables.limits.hasPauses) return [];
  return allBucketsOf(target, handlerBucketOf(tables, target)).flatMap((bucket) => {
    const rule = ruleFor(tables.limitRules, bucket);
    return rule?.concurrency === 0 ? [rule] : [];
  });
}

/** True if a rate or a pause applies to a call, so that each try of a step has to ask for its turn. */
export function isMetered(tables: Tables, target: Target): boolean {
  if (!tables.limits.hasRates && !tables.limits.hasPauses) return false;
  const buckets = allBucketsOf(target, handlerBucketOf(tables, target));
  return buckets.some(
    (bucket) =>
      concurrencyIn(tables.limitRules, bucket) === 0 || rateIn(tables.limitRules, bucket) !== undefined,
  );
}

/** True if any invocation waits for a slot. */
export function isAnyWaitingForSlot(tables: Tables): boolean {
  if (tables.limits.services.size > 0 && (tables.buckets.get(HANDLERS_BUCKET)?.waiting ?? 0) > 0) return true;
  if (tables.limitRules.size === 0) return false;
  return (tables.buckets.get(ROOT_BUCKET)?.waiting ?? 0) > 0;
}

/** True if a ready invocation waits for a slot that the running one occupies. */
export function waitsForSlotOf(
  tables: Tables,
  ready: Readonly<Invocation>,
  running: Readonly<Invocation>,
): boolean {
  const taken = new Set(slotsOf(running));
  const wanted = allBucketsOf(ready.target, ready.extras?.handlerBucket);
  return wanted.some((bucket) => taken.has(bucket) && isFull(tables, bucket));
}

/** Takes a slot in each bucket, whatever its limit. */
export function takeSlots(tables: Tables, buckets: readonly string[]): void {
  for (const bucket of buckets) editBucket(tables, bucket).running += 1;
}

/** Counts the start of an attempt against the rates of its buckets. */
export function countStart(fold: Fold, buckets: readonly string[]): void {
  for (const bucket of buckets) addStart(fold, bucket, fold.tables.buckets.edit(bucket));
}

/** Gives a slot in each bucket back. */
export function returnSlots(tables: Tables, buckets: readonly string[]): void {
  for (const bucket of buckets) {
    const row = tables.buckets.edit(bucket);
    row.running -= 1;
    assert(row.running >= 0, `more attempts ended than began in the bucket ${bucket}`);
    dropEmptyBucket(tables, bucket);
  }
}

/** Promises a start to an invocation that has taken the slots before its attempt (1), or ends the promise (-1). */
export function promiseStart(fold: Fold, buckets: readonly string[], change: 1 | -1): void {
  for (const bucket of buckets) {
    fold.tables.buckets.edit(bucket).promised += change;
    watchDebt(fold, bucket);
  }
}

export function setHandlerBucket(row: Invocation, handlerBucket: string | undefined): void {
  if (row.extras?.handlerBucket !== handlerBucket) setExtras(row, { handlerBucket });
}

export function noPlaces(): Places {
  return { head: 1, tail: 1, length: 0 };
}

export function editBucket(tables: Tables, bucket: string): BucketRow {
  if (tables.buckets.get(bucket) === undefined) {
    tables.buckets.insert(bucket, {
      running: 0,
      waiting: 0,
      begun: noPlaces(),
      fresh: noPlaces(),
      turns: new Set(),
      lines: new Map(),
      startsInTurn: 0,
      resumeStreak: 0,
      isParked: false,
      promised: 0,
      debt: undefined,
      timer: "",
    });
  }
  return tables.buckets.edit(bucket);
}

export function dropEmptyBucket(tables: Tables, bucket: string): void {
  const row = tables.buckets.get(bucket);
  if (row?.running === 0 && row.waiting === 0 && row.debt === undefined) tables.buckets.delete(bucket);
}

/**
 * Concurrency slots. An invocation has an attempt only while it holds a slot in each of its buckets. For the limit key `a/b`
 * in the scope `s`, these are `s`, `s/a` and `s/a/b`, under the root bucket of all scopes. If a rule applies to its handler,
 * they also include the buckets of the service and the handler. `limit-rules.ts` determines how many slots a bucket has, and
 * `rate-limits.ts` how fast they are granted.
 *
 * Invariants:
 * - A bucket's `running` counts the invocations that hold a slot in it or its descendants: those that have an attempt, or
 *   will have one within seconds. The record that starts an attempt takes the slot, and the record that ends it releases the
 *   slot. Invocations that are suspended, paused or in a long backoff hold no slot. `in-flight-slots.ts` has its own buckets.
 * - A bucket has a row only while invocations run or wait in it, or while it has rate debt or a pending slice.
 */
import { assert } from "../../assert.ts";
import type { BucketRow, Invocation, LimitRule, InboxRange, HandlerTarget } from "../../rows.ts";
import { SERVICE_RULE_ROOT, SCOPES_BUCKET, type Tables } from "../../tables/tables.ts";
import type { ApplyContext } from "../core/apply-context.ts";
import {
  bucketConcurrency,
  findHandlerBucket,
  bucketRate,
  findBucketRule,
  inFlightPattern,
} from "./limit-rules.ts";
import {
  countStartAgainstPermits,
  lacksPermit,
  returnUnusedPermit,
  markPermitsChanged,
  consumeLimitPermit,
} from "./partition-permits.ts";
import { addRateDebt, isWithinRate, scheduleRateTimer } from "./rate-limits.ts";

/** Returns the keys of a bucket's ancestors and the bucket itself, root first. */
export function bucketAncestry(bucket: string | undefined): string[] {
  if (bucket === undefined) return [];
  const path: string[] = [];
  for (let end = bucket.indexOf("/"); end >= 0; end = bucket.indexOf("/", end + 1))
    path.push(bucket.slice(0, end));
  path.push(bucket);
  return path;
}

export function leafScopeBucket({
  scope,
  limitKey,
}: Pick<HandlerTarget, "scope" | "limitKey">): string | undefined {
  if (scope === undefined) return undefined;
  return limitKey === undefined ? `${SCOPES_BUCKET}/${scope}` : `${SCOPES_BUCKET}/${scope}/${limitKey}`;
}

/** Returns the keys of the buckets for a scope and a limit key, starting with the root bucket of all scopes. */
export function scopeBuckets(target: Pick<HandlerTarget, "scope" | "limitKey">): string[] {
  return bucketAncestry(leafScopeBucket(target));
}

/** Returns an invocation's handler buckets, followed by its scope buckets. */
export function invocationBuckets(target: HandlerTarget, handlerBucket: string | undefined): string[] {
  return [...bucketAncestry(handlerBucket), ...scopeBuckets(target)];
}

/**
 * Returns the buckets in which the invocation holds a slot. An invocation in a limit queue can hold only scope slots. See
 * `limit-queues.ts`.
 */
export function heldSlotBuckets({ hasSlot, inboxSeq, target, extras }: Readonly<Invocation>): string[] {
  return hasSlot ? invocationBuckets(target, inboxSeq !== 0 ? undefined : extras?.handlerBucket) : [];
}

export function isBucketFull(tables: Tables, bucket: string): boolean {
  return (tables.buckets.get(bucket)?.running ?? 0) >= bucketConcurrency(tables.limitRules, bucket);
}

export function pendingInFlightCounts(tables: Tables): NonNullable<BucketRow["pendingCounts"]> {
  return tables.buckets.get(SERVICE_RULE_ROOT)?.pendingCounts ?? [];
}

/** Returns true if this is the bucket of an in-flight limit that may not include all started invocations yet. */
export function awaitsInFlightCount(tables: Tables, bucket: string): boolean {
  const pattern = inFlightPattern(bucket);
  if (pattern === undefined || findBucketRule(tables.limitRules, bucket) === undefined) return false;
  return pendingInFlightCounts(tables).some(([pending]) => pending === pattern);
}

/** Returns true if this bucket allows an attempt to start. */
export function bucketAllowsStart(tables: Tables, bucket: string): boolean {
  if (awaitsInFlightCount(tables, bucket)) return false;
  return !isBucketFull(tables, bucket) && isWithinRate(tables, bucket) && !lacksPermit(tables, bucket);
}

export function limitsAllowStart(tables: Tables, buckets: readonly string[]): boolean {
  return buckets.every((bucket) => bucketAllowsStart(tables, bucket));
}

/**
 * Returns true if an invocation that kept its slot can start another attempt. That requires that none of its buckets is
 * paused or at its rate limit.
 */
export function mayRetryInHeldSlot(tables: Tables, buckets: readonly string[]): boolean {
  return buckets.every(
    (bucket) => bucketConcurrency(tables.limitRules, bucket) > 0 && isWithinRate(tables, bucket),
  );
}

/** Returns the rule that prevents starts in this bucket, or undefined if there is none. It ignores permits. */
export function blockingRule(tables: Tables, bucket: string): LimitRule | undefined {
  if (!isBucketFull(tables, bucket) && isWithinRate(tables, bucket)) return undefined;
  return findBucketRule(tables.limitRules, bucket, isBucketFull(tables, bucket) ? "concurrency" : "rate");
}

/** Returns the rules with a limit of 0 that block a call. */
export function findPauseRules(tables: Tables, target: HandlerTarget): LimitRule[] {
  if (!tables.limits.hasPauses) return [];
  return invocationBuckets(target, findHandlerBucket(tables, target)).flatMap((bucket) => {
    const rule = findBucketRule(tables.limitRules, bucket);
    return rule?.concurrency === 0 ? [rule] : [];
  });
}

/** Returns true if a rate limit or a pause applies to a call, in which case each retry of a step must be admitted separately. */
export function isRateLimitedOrPaused(tables: Tables, target: HandlerTarget): boolean {
  if (!tables.limits.hasRates && !tables.limits.hasPauses) return false;
  const buckets = invocationBuckets(target, findHandlerBucket(tables, target));
  return buckets.some(
    (bucket) =>
      bucketConcurrency(tables.limitRules, bucket) === 0 ||
      bucketRate(tables.limitRules, bucket) !== undefined,
  );
}

/** Returns true if any invocation is waiting for a slot, or may be waiting in another partition. */
export function isAnyWaitingForSlot(tables: Tables): boolean {
  const { services, rules } = tables.limits;
  if (services.size > 0 && tables.partitions.placement !== undefined) return true;
  if (services.size > 0 && (tables.buckets.get(SERVICE_RULE_ROOT)?.waiting ?? 0) > 0) return true;
  if (rules.size === 0) return false;
  return (tables.buckets.get(SCOPES_BUCKET)?.waiting ?? 0) > 0;
}

/** Returns true if the `ready` invocation is waiting for a slot that the `running` invocation occupies. */
export function waitsForHeldSlot(
  tables: Tables,
  ready: Readonly<Invocation>,
  running: Readonly<Invocation>,
): boolean {
  const taken = new Set(heldSlotBuckets(running));
  const requested = invocationBuckets(ready.target, ready.extras?.handlerBucket);
  return requested.some((bucket) => taken.has(bucket) && isBucketFull(tables, bucket));
}

/** Takes a slot in each bucket, regardless of its limit. */
export function takeSlots(tables: Tables, buckets: readonly string[]): void {
  for (const bucket of buckets) {
    editBucket(tables, bucket).running += 1;
    consumeLimitPermit(tables, bucket);
  }
}

/** Counts the start of an attempt against the rates of its buckets. */
export function countStartAgainstRates(context: ApplyContext, buckets: readonly string[]): void {
  for (const bucket of buckets) {
    addRateDebt(context, bucket, context.tables.buckets.edit(bucket));
    countStartAgainstPermits(context.tables, bucket);
  }
}

export function returnSlots(tables: Tables, buckets: readonly string[]): void {
  for (const bucket of buckets) {
    const row = tables.buckets.edit(bucket);
    row.running -= 1;
    returnUnusedPermit(tables, bucket);
    assert(row.running >= 0, `more attempts ended than started in the bucket ${bucket}`);
    dropEmptyBucket(tables, bucket);
  }
}

/**
 * Changes the number of reserved starts in each bucket. Pass 1 to reserve a start for an invocation that has taken its slots
 * before its attempt starts, and -1 to release the reservation.
 */
export function reserveRateSlot(context: ApplyContext, buckets: readonly string[], change: 1 | -1): void {
  for (const bucket of buckets) {
    context.tables.buckets.edit(bucket).promised += change;
    markPermitsChanged(context.tables, bucket);
    scheduleRateTimer(context, bucket);
  }
}

export function emptyQueueRange(): InboxRange {
  return { head: 1, tail: 1, length: 0 };
}

export function editBucket(tables: Tables, bucket: string): BucketRow {
  if (tables.buckets.get(bucket) === undefined) {
    tables.buckets.insert(bucket, {
      running: 0,
      waiting: 0,
      begun: emptyQueueRange(),
      fresh: emptyQueueRange(),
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
  if (row?.running !== 0 || row.waiting > 0) return;
  if ((row.debt ?? row.isDraining ?? row.sweep ?? row.pendingCounts) === undefined)
    tables.buckets.delete(bucket);
}

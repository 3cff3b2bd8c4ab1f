/**
 * Tracks the work on limit queues that continues in later records. There are two kinds:
 *
 * - A bucket is *draining* if its queues may hold more invocations that can start. New invocations join the queue, which
 *   keeps its order. Between slices, only one invocation starts for each that joins, so the work per tick stays bounded.
 * - A *sweep* visits a bucket and its descendants in key order, and applies the current rules to them (`limit-bucket-sweeps.ts`).
 *
 * Invariant: a draining bucket has exactly one "limits" timer, and a bucket with a sweep has exactly one "limit-sweep" timer.
 */
import type { Invocation } from "../../rows.ts";
import { SERVICE_RULE_ROOT, type Tables } from "../../tables/tables.ts";
import type { ApplyContext } from "../core/apply-context.ts";
import { scheduleWorkSlice } from "../core/work-budget.ts";
import { editBucket, bucketAncestry, leafScopeBucket } from "./limit-buckets.ts";
import { bucketQueues, OWN_QUEUE_TURN, queuePositionOf, pickLimitQueue } from "./limit-queues.ts";
import { findHandlerBucket, candidateBuckets, isInFlightBucket } from "./limit-rules.ts";

export function scheduleBucketDrain(context: ApplyContext, bucket: string): void {
  const row = editBucket(context.tables, bucket);
  if (row.isDraining !== true) scheduleWorkSlice(context, "limits", bucket);
  row.isDraining = true;
}

export function isAnyBucketDraining(tables: Tables, buckets: readonly string[]): boolean {
  return buckets.some((bucket) => tables.buckets.get(bucket)?.isDraining === true);
}

/**
 * Schedules a sweep. A sweep that is already in progress finishes first and then repeats, because starting over would let
 * frequent requests starve the last buckets.
 */
export function requestBucketSweep(context: ApplyContext, top: string, moves: boolean): void {
  if ((context.tables.buckets.get(top)?.waiting ?? 0) === 0) return;
  const row = context.tables.buckets.edit(top);
  if (row.sweep !== undefined) {
    row.sweep.repeat = { moves: moves || row.sweep.repeat?.moves === true };
    return;
  }
  row.sweep = { moves, bucket: top, next: {} };
  scheduleWorkSlice(context, "limit-sweep", top);
}

/** Returns true if starting the invocation now would overtake invocations that a later slice will start. */
export function wouldJumpQueue(
  tables: Tables,
  row: Readonly<Invocation>,
  buckets: readonly string[],
): boolean {
  if (isAnyBucketDraining(tables, buckets)) return true;
  if (!buckets.some((bucket) => tables.buckets.get(bucket)?.sweep !== undefined)) return false;
  return [queuePositionOf(row).bucket, leafScopeBucket(row.target)].some(
    (bucket) => bucket !== undefined && tables.buckets.get(bucket)?.turns.has(OWN_QUEUE_TURN) === true,
  );
}

/**
 * Returns the handler bucket under which an invocation queues. Normally that is `current`, which follows from the rules.
 * While a sweep has yet to move earlier calls out of their former queue, the invocation joins that queue to stay after them.
 */
export function bucketToQueueIn(
  tables: Tables,
  row: Readonly<Invocation>,
  current: string | undefined,
): string | undefined {
  const { target } = row;
  const hasScope = target.scope !== undefined;
  if (!hasScope && current === undefined) return current;
  if (hasScope && current !== undefined && awaitsMove(tables, row, undefined)) return undefined;
  if (tables.buckets.get(`${SERVICE_RULE_ROOT}/${target.service}`)?.sweep === undefined) return current;
  return (
    candidateBuckets(target).find((each) => each !== current && awaitsMove(tables, row, each)) ?? current
  );
}

/** Returns true if the invocation's line under `handlerBucket` is not empty, and a sweep will move calls out of it. */
function awaitsMove(tables: Tables, row: Readonly<Invocation>, handlerBucket: string | undefined): boolean {
  const { bucket, line } = pickLimitQueue(row, handlerBucket);
  const known = tables.buckets.get(bucket);
  const range = known && bucketQueues(known).find(([name]) => name === line)?.[1];
  if (range === undefined) return false;
  return bucketAncestry(bucket).some((top) => {
    const sweep = tables.buckets.get(top)?.sweep;
    if (sweep?.repeat?.moves === true) return true;
    if (sweep?.moves !== true) return false;
    // The sequence numbers of an emptied line can restart, so its tail may precede the sweep's position.
    return sweep.bucket === bucket ? (sweep.next[line] ?? 0) <= range.tail : sweep.bucket < bucket;
  });
}

/** Returns true if the current rules assign a queued invocation to a different queue. */
export function isInWrongQueue(tables: Tables, { target, extras }: Readonly<Invocation>): boolean {
  if (isInFlightBucket(extras?.handlerBucket)) return false;
  return (
    tables.hasBehavior("slicedRuleChanges") && findHandlerBucket(tables, target) !== extras?.handlerBucket
  );
}

/** Returns true if the invocation has a claim that was made under earlier rules. */
export function hasOutdatedClaim(tables: Tables, { extras }: Readonly<Invocation>): boolean {
  const claim = extras?.claim;
  return (
    claim !== undefined &&
    tables.hasBehavior("slicedRuleChanges") &&
    claim.rulesVersion !== tables.limits.version
  );
}

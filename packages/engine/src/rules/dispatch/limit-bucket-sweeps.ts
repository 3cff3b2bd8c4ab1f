/**
 * Runs the slices of the work that `deferred-queue-work.ts` tracks.
 *
 * Limits hold without a sweep, because every invocation is checked against the current rules before it starts. A sweep
 * ensures that invocations stop waiting for rules that no longer apply.
 */
import { must } from "../../assert.ts";
import type { Invocation, BucketSweepProgress } from "../../rows.ts";
import { nextUsedInboxSeq } from "../../tables/inbox-gaps.ts";
import { bucketInboxName, type Tables } from "../../tables/tables.ts";
import type { ApplyContext } from "../core/apply-context.ts";
import { setHandlerBucket } from "../core/queue-fields.ts";
import { scheduleWorkSlice, spendWorkBudget } from "../core/work-budget.ts";
import {
  scheduleBucketDrain,
  hasOutdatedClaim,
  isInWrongQueue,
  requestBucketSweep,
} from "../limits/deferred-queue-work.ts";
import { dropEmptyBucket, returnSlots, heldSlotBuckets, takeSlots } from "../limits/limit-buckets.ts";
import {
  compareByQueueTime,
  CLAIMS_QUEUE,
  idAtQueuePos,
  bucketQueues,
  queuePositionOf,
  type LimitQueuePosition,
} from "../limits/limit-queues.ts";
import { findHandlerBucket, isHandlerBucket } from "../limits/limit-rules.ts";
import { scheduleRateTimer } from "../limits/rate-limits.ts";
import { requeueForNewRules, startQueuedCalls } from "./fair-scheduling.ts";

/** Runs the next slice of a draining bucket. Nothing starts until all running attempts are counted. */
export function continueBucketDrain(context: ApplyContext, bucket: string): void {
  const row = context.tables.buckets.edit(bucket);
  const { uncounted = [] } = row;
  while (uncounted.length > 0 && spendWorkBudget(context))
    moveSlotToNewBucket(context.tables, must(uncounted.pop(), "an uncounted id"));
  row.isDraining = undefined;
  if (uncounted.length > 0) {
    scheduleBucketDrain(context, bucket);
    return;
  }
  row.uncounted = undefined;
  startQueuedCalls(context, [bucket]);
  dropEmptyBucket(context.tables, bucket);
}

/** Moves a running attempt's slot to its handler's current bucket. */
export function moveSlotToNewBucket(tables: Tables, id: string): void {
  const known = tables.invocations.get(id);
  if (known?.status !== "running") return;
  const handlerBucket = findHandlerBucket(tables, known.target);
  if (handlerBucket === known.extras?.handlerBucket) return;
  const row = tables.invocations.edit(id);
  const before = heldSlotBuckets(row);
  setHandlerBucket(row, handlerBucket);
  row.hasSlot = handlerBucket !== undefined || row.target.scope !== undefined;
  takeSlots(tables, heldSlotBuckets(row));
  returnSlots(tables, before);
}

/** Runs the next slice of the sweep of `top` and its descendants. */
export function continueBucketSweep(context: ApplyContext, top: string): void {
  const { tables } = context;
  const row = tables.buckets.edit(top);
  const sweep = must(row.sweep, `the sweep of ${top}`);
  let ahead: string[] = [];
  while (visit(context, top, sweep)) {
    if (ahead.length === 0) ahead = bucketsAfter(tables, top, sweep.bucket, Math.max(0, context.budget) + 1);
    const next = ahead.shift();
    if (next === undefined) {
      row.sweep = undefined;
      if (sweep.repeat !== undefined) requestBucketSweep(context, top, sweep.repeat.moves);
      dropEmptyBucket(tables, top);
      return;
    }
    sweep.bucket = next;
    sweep.next = {};
  }
  scheduleWorkSlice(context, "limit-sweep", top);
}

/** Returns up to `limit` descendants of `top` that follow `bucket` in key order. "0" is the character after "/". */
function bucketsAfter(tables: Tables, top: string, bucket: string, limit: number): string[] {
  const from = bucket === top ? `${top}/` : `${bucket}\u0000`;
  return tables.buckets.scan(from, `${top}0`, limit).map(([key]) => key);
}

/** Applies the current rules to the sweep's bucket. Returns false if the budget is exhausted first. */
function visit(context: ApplyContext, top: string, sweep: BucketSweepProgress): boolean {
  const { tables } = context;
  const { bucket } = sweep;
  while (spendWorkBudget(context)) {
    const claimant = findOutdatedClaim(tables, bucket);
    const row = claimant ?? (sweep.moves ? takeUnvisited(tables, sweep) : undefined);
    if (row === undefined) {
      scheduleRateTimer(context, bucket);
      // The code that requested the sweep starts the invocations of `top`. For a service, that covers all descendants.
      if (bucket !== top && !isHandlerBucket(bucket)) startQueuedCalls(context, [bucket]);
      return true;
    }
    if (claimant === undefined && !isInWrongQueue(tables, row)) continue;
    const opened: string[] = [];
    requeueForNewRules(context, tables.invocations.edit(row.id), false, opened);
    startQueuedCalls(context, opened);
  }
  return false;
}

/** Claims join a line only while they are current, so the outdated ones are at its front. */
function findOutdatedClaim(tables: Tables, bucket: string): Readonly<Invocation> | undefined {
  const claims = tables.buckets.get(bucket)?.lines.get(CLAIMS_QUEUE);
  const first = claims && queuedInvocation(tables, { bucket, line: CLAIMS_QUEUE, seq: claims.head });
  return first !== undefined && hasOutdatedClaim(tables, first) ? first : undefined;
}

/** Returns the oldest invocation in the sweep's bucket that the sweep has not visited, and advances past it. */
function takeUnvisited(
  tables: Tables,
  { bucket, next }: BucketSweepProgress,
): Readonly<Invocation> | undefined {
  const row = tables.buckets.get(bucket);
  const candidates = (row === undefined ? [] : bucketQueues(row)).flatMap(([line, { head, tail }]) => {
    if (line === CLAIMS_QUEUE) return [];
    const seq = nextUsedInboxSeq(
      tables,
      bucketInboxName(bucket, line),
      Math.max(head, next[line] ?? 0),
      tail,
    );
    return seq === tail ? [] : [queuedInvocation(tables, { bucket, line, seq })];
  });
  const [oldest] = candidates.sort(compareByQueueTime);
  if (oldest !== undefined) next[queuePositionOf(oldest).line] = oldest.inboxSeq + 1;
  return oldest;
}

function queuedInvocation(tables: Tables, position: LimitQueuePosition): Readonly<Invocation> {
  return must(
    tables.invocations.get(idAtQueuePos(tables, position) ?? ""),
    `a queued invocation in ${position.bucket}`,
  );
}

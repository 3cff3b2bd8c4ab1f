/**
 * Starts invocations when their limits allow it, either immediately or when they reach the front of their queue.
 *
 * Invariant: between records, the head of every queue is blocked by at least one closed bucket, which is a bucket whose
 * limits allow no start, or a pending slice will visit the queue (`deferred-queue-work.ts`). After a change, it is therefore enough
 * to check the buckets that have just opened.
 */
import { assert } from "../../assert.ts";
import type { QueueClaim, Invocation } from "../../rows.ts";
import { BUCKET_SKIPS_PER_WORK_UNIT } from "../../settings.ts";
import { timerDueAt, type Tables } from "../../tables/tables.ts";
import { setCallStatus, type ApplyContext } from "../core/apply-context.ts";
import {
  setHandlerBucket,
  setInFlightSlot,
  markReturnedFromBacklog,
  unmarkReturnedFromBacklog,
} from "../core/queue-fields.ts";
import { workBudgetPerRecord, spendWorkBudget } from "../core/work-budget.ts";
import {
  scheduleBucketDrain,
  hasOutdatedClaim,
  isAnyBucketDraining,
  isInWrongQueue,
  bucketToQueueIn,
  requestBucketSweep,
  wouldJumpQueue,
} from "../limits/deferred-queue-work.ts";
import {
  countStartedInvocation,
  hasFreeInFlightSlot,
  joinInFlightQueue,
  neededInFlightSlot,
  takeInFlightSlot,
} from "../limits/in-flight-slots.ts";
import {
  invocationBuckets,
  limitsAllowStart,
  scopeBuckets,
  countStartAgainstRates,
  bucketAllowsStart,
  mayRetryInHeldSlot,
  bucketAncestry,
  reserveRateSlot,
  returnSlots,
  heldSlotBuckets,
  takeSlots,
} from "../limits/limit-buckets.ts";
import {
  endQueueClaim,
  joinLimitQueue,
  leaveLimitQueue,
  createQueueClaim,
  moveQueueClaim,
  nextQueuedInService,
  queuePositionOf,
  admissibleInvocations,
} from "../limits/limit-queues.ts";
import {
  findHandlerBucket,
  HANDLER_BUCKET_DEPTH,
  isHandlerBucket,
  isInFlightBucket,
} from "../limits/limit-rules.ts";
import { needsPermitToRetry } from "../limits/partition-permits.ts";
import { scheduleRateTimer } from "../limits/rate-limits.ts";
import { startAdmittedAttempt } from "./attempt-start.ts";
import { isInBacklog, joinBacklog, leaveBacklog, mustJoinBacklog } from "./backlog.ts";

/** Buckets in which waiting invocations may now be able to start. */
type OpenedBuckets = string[];

/** Starts the attempt of an invocation that has a scope or a rule for its service, or queues the invocation. */
export function startWithinLimits(context: ApplyContext, row: Invocation): void {
  const { tables } = context;
  countStartedInvocation(tables, row);
  const bucket = neededInFlightSlot(tables, row);
  if (bucket === undefined) return startWithinAttemptLimits(context, row);
  if (hasFreeInFlightSlot(tables, bucket)) {
    takeInFlightSlot(tables, row, bucket);
    return startWithinAttemptLimits(context, row);
  }
  releaseSlot(context, row);
  const opened: OpenedBuckets = [];
  joinInFlightQueue(tables, row, opened);
  setCallStatus(context, row, "ready");
  serveDraining(context, bucketAncestry(row.extras?.handlerBucket));
  startQueuedCalls(context, opened);
}

/** Applies concurrency limits, rate limits and pauses. */
function startWithinAttemptLimits(context: ApplyContext, row: Invocation): void {
  const { tables } = context;
  const handlerBucket = findHandlerBucket(tables, row.target);
  const buckets = invocationBuckets(row.target, handlerBucket);
  if (row.hasSlot && (row.extras?.handlerBucket !== handlerBucket || !mayRetryInHeldSlot(tables, buckets)))
    releaseSlot(context, row);
  // An invocation from the backlog has a reserved start.
  if (row.hasSlot && context.dequeued !== row.id && needsPermitToRetry(tables, handlerBucket))
    releaseSlot(context, row);
  if (context.dequeued === row.id && row.attempt === 0 && !row.hasSlot) markReturnedFromBacklog(row);
  const queueing = row.hasSlot ? handlerBucket : bucketToQueueIn(tables, row, handlerBucket);
  setHandlerBucket(row, queueing);
  if (
    row.hasSlot ||
    (queueing === handlerBucket && limitsAllowStart(tables, buckets) && !wouldJumpQueue(tables, row, buckets))
  ) {
    start(context, row, row.hasSlot ? [] : buckets);
    return;
  }
  joinLimitQueue(tables, row);
  setCallStatus(context, row, "ready");
  // Refresh the rate timers. A bucket that had no waiting invocations may still have a timer that was set under an earlier
  // rule.
  for (const bucket of buckets) scheduleRateTimer(context, bucket);
  serveDraining(context, bucketAncestry(queueing));
  serveDraining(context, scopeBuckets(row.target));
  if (queueing !== undefined) startQueuedCalls(context, [queueing]);
}

/**
 * Serves one invocation of the highest draining bucket on a path, in exchange for one that has just been queued. Otherwise
 * the queue would grow for as long as calls arrive faster than the slices start them.
 */
function serveDraining(context: ApplyContext, path: readonly string[]): void {
  const { tables } = context;
  const bucket = path.find((each) => isAnyBucketDraining(tables, [each]));
  if (bucket === undefined || tables.buckets.get(bucket)?.uncounted !== undefined) return;
  if (!limitsAllowStart(tables, bucketAncestry(bucket))) return;
  const isOfService = isHandlerBucket(bucket);
  const [id] = isOfService
    ? [nextQueuedInService(tables, bucket)]
    : admissibleInvocations(tables, bucket, { left: BUCKET_SKIPS_PER_WORK_UNIT });
  if (id === undefined || !spendWorkBudget(context)) return;
  const opened: OpenedBuckets = [];
  if (isOfService) serveHandlerQueue(context, readyRow(context, id), opened);
  else serveScopeQueue(context, readyRow(context, id), opened);
  startQueuedCalls(context, opened);
}

/**
 * Takes the missing slots and starts the attempt. `missing` lists the buckets in which the invocation does not hold a slot
 * yet.
 */
function start(context: ApplyContext, row: Invocation, missing: readonly string[]): void {
  const buckets = invocationBuckets(row.target, row.extras?.handlerBucket);
  takeSlots(context.tables, missing);
  unmarkReturnedFromBacklog(row);
  row.hasSlot = buckets.length > 0;
  if (mustJoinBacklog(context, row)) {
    joinBacklog(context, row);
    return;
  }
  countStartAgainstRates(context, buckets);
  startAdmittedAttempt(context, row);
}

/**
 * Releases the slots or the queue position of an invocation that will not have an attempt soon, and starts the invocations
 * that this unblocks.
 */
export function releaseSlot(context: ApplyContext, row: Invocation): void {
  const isQueued = row.status === "ready" && row.inboxSeq !== 0;
  const opened: OpenedBuckets = [];
  if (isInBacklog(row)) {
    collectBlockedBuckets(context.tables, row, opened);
    leaveBacklog(context, row);
  }
  if (!row.hasSlot && !isQueued) return;
  // Before the sixth edition, leaving a scope's queue used up the scope's round-robin turn, so repeated cancellations
  // starved the scope's other calls.
  const costsTurn =
    !context.tables.hasBehavior("leavingKeepsRoundRobinPosition") &&
    row.extras?.handlerBucket === undefined &&
    row.extras?.expiry === undefined;
  if (isQueued) {
    dropQueueClaim(context, row, opened);
    leaveLimitQueue(context.tables, row, costsTurn);
  } else releaseHeldSlots(context.tables, row, opened);
  setHandlerBucket(row, undefined);
  startQueuedCalls(context, opened);
}

/** Releases the in-flight slot of an invocation that is completing. */
export function releaseInFlightSlot(context: ApplyContext, row: Invocation): void {
  const bucket = row.extras?.inFlightSlot;
  if (bucket === undefined) return;
  returnSlots(context.tables, bucketAncestry(bucket));
  setInFlightSlot(row, undefined);
  startQueuedCalls(context, [bucket]);
}

function releaseHeldSlots(tables: Tables, row: Invocation, opened: OpenedBuckets): void {
  collectBlockedBuckets(tables, row, opened);
  returnSlots(tables, heldSlotBuckets(row));
  row.hasSlot = false;
}

/**
 * Adds to `opened` the buckets that the upcoming change might open: the invocation's handler bucket, and the highest closed
 * bucket of its scope.
 */
export function collectBlockedBuckets(
  tables: Tables,
  { target, extras }: Invocation,
  opened: OpenedBuckets,
): void {
  const closed = scopeBuckets(target).find((bucket) => !bucketAllowsStart(tables, bucket));
  if (closed !== undefined) opened.push(closed);
  if (extras?.handlerBucket !== undefined) opened.push(extras.handlerBucket);
}

/** Ends an invocation's claim, if it has one. The invocation keeps its position in its handler's queue. */
export function dropQueueClaim(
  context: ApplyContext,
  row: Invocation,
  opened: OpenedBuckets = [],
  costsTurn = false,
): void {
  const claim = row.extras?.claim;
  if (claim === undefined) return;
  collectBlockedBuckets(context.tables, row, opened);
  if (row.hasSlot) {
    reserveRateSlot(context, heldSlotBuckets(row), -1);
    releaseHeldSlots(context.tables, row, opened);
  }
  endQueueClaim(context.tables, row, claim, costsTurn);
}

/**
 * Drops the claim of a queued invocation, and moves the invocation if the current rules assign it to a different queue. See
 * `removeFromQueues` for `costsTurn`.
 */
export function requeueForNewRules(
  context: ApplyContext,
  row: Invocation,
  costsTurn: boolean,
  opened: OpenedBuckets,
): void {
  const { tables } = context;
  if (!isInWrongQueue(tables, row) && neededInFlightSlot(tables, row) === undefined) {
    dropQueueClaim(context, row, opened, costsTurn);
    return;
  }
  removeFromQueues(context, row, costsTurn, opened);
  if (isStartOverdue(context, row) || joinInFlightQueue(tables, row, opened)) return;
  const handlerBucket = findHandlerBucket(tables, row.target);
  if (handlerBucket === undefined && row.target.scope === undefined) {
    row.modifiedAt = context.at;
    start(context, row, []);
    return;
  }
  setHandlerBucket(row, handlerBucket);
  joinLimitQueue(tables, row);
  for (const bucket of invocationBuckets(row.target, handlerBucket)) scheduleRateTimer(context, bucket);
  opened.push(queuePositionOf(row).bucket);
}

function isOutdated(tables: Tables, row: Invocation): boolean {
  return (
    hasOutdatedClaim(tables, row) ||
    isInWrongQueue(tables, row) ||
    neededInFlightSlot(tables, row) !== undefined
  );
}

/**
 * Starts the invocations that can start now, and leaves the rest to later slices when the budget is exhausted. Scope queues
 * are processed first, because an invocation with a claim in one of them has already reached the front of its handler's queue.
 */
export function startQueuedCalls(context: ApplyContext, opened: OpenedBuckets): void {
  const services = new Set<string>();
  for (;;) {
    for (let bucket = opened.pop(); bucket !== undefined; bucket = opened.pop()) {
      if (isHandlerBucket(bucket)) services.add(bucket.split("/", HANDLER_BUCKET_DEPTH - 1).join("/"));
      else startInScope(context, bucket, opened);
    }
    const [service] = [...services].sort();
    if (service === undefined) return;
    const id = isAnyBucketDraining(context.tables, [service])
      ? undefined
      : nextQueuedInService(context.tables, service);
    if (id === undefined) services.delete(service);
    else if (spendWorkBudget(context)) serveHandlerQueue(context, readyRow(context, id), opened);
    else scheduleBucketDrain(context, service);
  }
}

function readyRow(context: ApplyContext, id: string): Invocation {
  const row = context.tables.invocations.edit(id);
  assert(row.status === "ready", `${id} has a free slot, but is ${row.status}`);
  return row;
}

function startInScope(context: ApplyContext, bucket: string, opened: OpenedBuckets): void {
  const { tables } = context;
  if ((tables.buckets.get(bucket)?.turns.size ?? 0) === 0) return;
  const path = bucketAncestry(bucket);
  if (!limitsAllowStart(tables, path) || isAnyBucketDraining(tables, path)) return;
  if (context.budget <= 0) {
    scheduleBucketDrain(context, bucket);
    return;
  }
  const above = path.slice(0, -1);
  const skipsMax = workBudgetPerRecord(tables.settings) * BUCKET_SKIPS_PER_WORK_UNIT;
  const skips = { left: skipsMax };
  for (const id of admissibleInvocations(tables, bucket, skips)) {
    if (!spendWorkBudget(context)) {
      scheduleBucketDrain(context, bucket);
      break;
    }
    serveScopeQueue(context, readyRow(context, id), opened);
    if (!limitsAllowStart(tables, above)) break;
  }
  if (skips.left < skipsMax)
    context.budget -= Math.floor((skipsMax - skips.left) / BUCKET_SKIPS_PER_WORK_UNIT);
  if (skips.left <= 0) requestBucketSweep(context, bucket, false);
}

function startFromQueue(context: ApplyContext, row: Invocation): void {
  leaveLimitQueue(context.tables, row, true);
  row.modifiedAt = context.at;
  start(context, row, invocationBuckets(row.target, row.extras?.handlerBucket));
}

function serveScopeQueue(context: ApplyContext, row: Invocation, opened: OpenedBuckets): void {
  const claim = row.extras?.claim;
  if (isStartOverdue(context, row)) removeFromQueues(context, row, true, opened);
  else if (isOutdated(context.tables, row)) requeueForNewRules(context, row, true, opened);
  else if (claim === undefined) startFromQueue(context, row);
  else advanceClaim(context, row, claim, opened);
}

function advanceClaim(
  context: ApplyContext,
  row: Invocation,
  claim: QueueClaim,
  opened: OpenedBuckets,
): void {
  if (limitsAllowStart(context.tables, bucketAncestry(row.extras?.handlerBucket))) {
    startClaimed(context, row, claim, opened);
    return;
  }
  moveQueueClaim(context.tables, row, claim);
  row.hasSlot = true;
  takeSlots(context.tables, heldSlotBuckets(row));
  reserveRateSlot(context, heldSlotBuckets(row), 1);
}

function serveHandlerQueue(context: ApplyContext, row: Invocation, opened: OpenedBuckets): void {
  const { tables } = context;
  const claim = row.extras?.claim;
  const scope = scopeBuckets(row.target);
  // Park the deepest closed bucket, so that the scope's other limit keys can continue.
  const closed = scope.findLastIndex((bucket) => !bucketAllowsStart(tables, bucket));
  if (isStartOverdue(context, row)) removeFromQueues(context, row, false, opened);
  else if (isInFlightBucket(row.extras?.handlerBucket)) serveInFlightQueue(context, row, opened);
  else if (isOutdated(tables, row)) requeueForNewRules(context, row, true, opened);
  else if (claim !== undefined) startClaimed(context, row, claim, opened);
  else if (closed < 0) startFromQueue(context, row);
  else {
    const path = queuePositionOf(row).bucket.split("/");
    createQueueClaim(tables, row, path.slice(0, HANDLER_BUCKET_DEPTH + closed).join("/"));
    for (const bucket of scope) scheduleRateTimer(context, bucket);
  }
}

function serveInFlightQueue(context: ApplyContext, row: Invocation, opened: OpenedBuckets): void {
  const { tables } = context;
  const bucket = neededInFlightSlot(tables, row);
  // The rules may have changed while the invocation was waiting.
  if (bucket !== undefined) takeInFlightSlot(tables, row, bucket);
  removeFromQueues(context, row, true, opened);
  row.modifiedAt = context.at;
  startWithinAttemptLimits(context, row);
}

function startClaimed(
  context: ApplyContext,
  row: Invocation,
  claim: QueueClaim,
  opened: OpenedBuckets,
): void {
  // Recheck the closed buckets afterward. Counting the reserved start also updates the debt for the elapsed time, which may
  // allow more starts.
  collectBlockedBuckets(context.tables, row, opened);
  const held = heldSlotBuckets(row);
  endQueueClaim(context.tables, row, claim, true);
  leaveLimitQueue(context.tables, row, false);
  reserveRateSlot(context, held, -1);
  row.modifiedAt = context.at;
  const buckets = invocationBuckets(row.target, row.extras?.handlerBucket);
  const missing = buckets.filter((bucket) => !held.includes(bucket));
  start(context, row, missing);
}

/** Returns true if the invocation's start deadline has passed, but its expiry timer has not fired yet. */
export function isStartOverdue({ at }: ApplyContext, { extras }: Invocation): boolean {
  return extras?.expiry !== undefined && timerDueAt(extras.expiry) < at;
}

/**
 * Removes an invocation from all queues. An overdue invocation then stays ready until its expiry timer fires. Callers that
 * iterate over `admissibleInvocations` must set `costsTurn`, because `admissibleInvocations` revisits a bucket only after the bucket has used a turn.
 */
function removeFromQueues(
  context: ApplyContext,
  row: Invocation,
  costsTurn: boolean,
  opened: OpenedBuckets,
): void {
  const claim = row.extras?.claim;
  dropQueueClaim(context, row, opened, costsTurn);
  leaveLimitQueue(context.tables, row, costsTurn && claim === undefined);
  setHandlerBucket(row, undefined);
}

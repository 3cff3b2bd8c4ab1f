/**
 * Starts invocations when their limits allow it, either immediately or when they reach the front of their queue.
 *
 * Invariant: between records, the head of every queue is blocked by at least one closed bucket, which is a bucket whose
 * limits allow no start, or a pending slice will visit the queue (`limit-slices.ts`). After a change, it is therefore enough
 * to check the buckets that have just opened.
 */
import { assert } from "../assert.ts";
import { SKIPS_PER_UNIT } from "../limits.ts";
import type { Claim, Invocation } from "../rows.ts";
import { timerDue, type Tables } from "../tables/tables.ts";
import { runAttempt } from "./attempt-start.ts";
import { isInBacklog, joinBacklog, leaveBacklog, mustJoinBacklog } from "./backlog.ts";
import { enterStatus, setExtras, type Fold } from "./fold.ts";
import {
  allBucketsOf,
  areOpen,
  bucketsOf,
  countStart,
  isOpen,
  mayGoOn,
  pathTo,
  promiseStart,
  returnSlots,
  setHandlerBucket,
  slotsOf,
  takeSlots,
} from "./limit-buckets.ts";
import { needsPermitToRetry } from "./limit-permits.ts";
import {
  endClaim,
  joinQueue,
  leaveQueue,
  makeClaim,
  moveClaim,
  nextInService,
  placeOf,
  readyIn,
} from "./limit-queues.ts";
import { watchDebt } from "./limit-rates.ts";
import { handlerBucketOf, HANDLER_PARTS, isOfHandlers } from "./limit-rules.ts";
import {
  drainLater,
  hasOutdatedClaim,
  isAnyDraining,
  isMisplaced,
  queueingBucketOf,
  requestSweep,
  wouldOvertake,
} from "./limit-slices.ts";
import { budgetOf, spend } from "./slices.ts";

/** Buckets in which waiting invocations may now be able to start. */
type Opened = string[];

/** Starts the attempt of an invocation that has a scope or a rule for its service, or queues the invocation. */
export function passLimits(fold: Fold, row: Invocation): void {
  const { tables } = fold;
  const handlerBucket = handlerBucketOf(tables, row.target);
  const buckets = allBucketsOf(row.target, handlerBucket);
  if (row.hasSlot && (row.extras?.handlerBucket !== handlerBucket || !mayGoOn(tables, buckets)))
    releaseSlot(fold, row);
  // An invocation from the backlog has a reserved start.
  if (row.hasSlot && fold.dequeued !== row.id && needsPermitToRetry(tables, handlerBucket))
    releaseSlot(fold, row);
  if (fold.dequeued === row.id && row.attempt === 0 && !row.hasSlot) setExtras(row, { isReturned: true });
  const queueing = row.hasSlot ? handlerBucket : queueingBucketOf(tables, row, handlerBucket);
  setHandlerBucket(row, queueing);
  if (
    row.hasSlot ||
    (queueing === handlerBucket && areOpen(tables, buckets) && !wouldOvertake(tables, row, buckets))
  ) {
    start(fold, row, row.hasSlot ? [] : buckets);
    return;
  }
  joinQueue(tables, row);
  enterStatus(fold, row, "ready");
  // Refresh the rate timers. A bucket that had no waiting invocations may still have a timer that was set under an earlier
  // rule.
  for (const bucket of buckets) watchDebt(fold, bucket);
  serveDraining(fold, pathTo(queueing));
  serveDraining(fold, bucketsOf(row.target));
  if (queueing !== undefined) startWaiting(fold, [queueing]);
}

/**
 * Serves one invocation of the highest draining bucket on a path, in exchange for one that has just been queued. Otherwise
 * the queue would grow for as long as calls arrive faster than the slices start them.
 */
function serveDraining(fold: Fold, path: readonly string[]): void {
  const { tables } = fold;
  const bucket = path.find((each) => isAnyDraining(tables, [each]));
  if (bucket === undefined || tables.buckets.get(bucket)?.uncounted !== undefined) return;
  if (!areOpen(tables, pathTo(bucket))) return;
  const isOfService = isOfHandlers(bucket);
  const [id] = isOfService
    ? [nextInService(tables, bucket)]
    : readyIn(tables, bucket, { left: SKIPS_PER_UNIT });
  if (id === undefined || !spend(fold)) return;
  const opened: Opened = [];
  if (isOfService) takeTurnAtHandler(fold, readyRow(fold, id), opened);
  else takeTurnInScope(fold, readyRow(fold, id), opened);
  startWaiting(fold, opened);
}

/**
 * Takes the missing slots and starts the attempt. `missing` lists the buckets in which the invocation does not hold a slot
 * yet.
 */
function start(fold: Fold, row: Invocation, missing: readonly string[]): void {
  const buckets = allBucketsOf(row.target, row.extras?.handlerBucket);
  takeSlots(fold.tables, missing);
  if (row.extras?.isReturned === true) setExtras(row, { isReturned: undefined });
  row.hasSlot = buckets.length > 0;
  if (mustJoinBacklog(fold, row)) {
    joinBacklog(fold, row);
    return;
  }
  countStart(fold, buckets);
  runAttempt(fold, row);
}

/**
 * Releases the slots or the queue position of an invocation that will not have an attempt soon, and starts the invocations
 * that this unblocks.
 */
export function releaseSlot(fold: Fold, row: Invocation): void {
  const isQueued = row.status === "ready" && row.inboxSeq !== 0;
  const opened: Opened = [];
  if (isInBacklog(row)) {
    noteClosed(fold.tables, row, opened);
    leaveBacklog(fold, row);
  }
  if (!row.hasSlot && !isQueued) return;
  // Before the sixth edition, leaving a scope's queue used up the scope's round-robin turn, so repeated cancellations
  // starved the scope's other calls.
  const costsTurn =
    !fold.tables.hasBehavior("leavingKeepsRoundRobinPosition") &&
    row.extras?.handlerBucket === undefined &&
    row.extras?.expiry === undefined;
  if (isQueued) leave(fold, row, costsTurn, opened);
  else giveBack(fold.tables, row, opened);
  setHandlerBucket(row, undefined);
  startWaiting(fold, opened);
}

function giveBack(tables: Tables, row: Invocation, opened: Opened): void {
  noteClosed(tables, row, opened);
  returnSlots(tables, slotsOf(row));
  row.hasSlot = false;
}

/**
 * Adds to `opened` the buckets that the upcoming change might open: the invocation's handler bucket, and the highest closed
 * bucket of its scope.
 */
export function noteClosed(tables: Tables, { target, extras }: Invocation, opened: Opened): void {
  const closed = bucketsOf(target).find((bucket) => !isOpen(tables, bucket));
  if (closed !== undefined) opened.push(closed);
  if (extras?.handlerBucket !== undefined) opened.push(extras.handlerBucket);
}

/** Takes a ready invocation out of the queues without starting it. */
function leave(fold: Fold, row: Invocation, costsTurn: boolean, opened: Opened): void {
  dropClaim(fold, row, opened);
  leaveQueue(fold.tables, row, costsTurn);
}

/** Ends an invocation's claim, if it has one. The invocation keeps its position in its handler's queue. */
export function dropClaim(fold: Fold, row: Invocation, opened: Opened = [], costsTurn = false): void {
  const claim = row.extras?.claim;
  if (claim === undefined) return;
  noteClosed(fold.tables, row, opened);
  if (row.hasSlot) {
    promiseStart(fold, slotsOf(row), -1);
    giveBack(fold.tables, row, opened);
  }
  endClaim(fold.tables, row, claim, costsTurn);
}

/**
 * Drops the claim of a queued invocation, and moves the invocation if the current rules assign it to a different queue. See
 * `setAside` for `costsTurn`.
 */
export function applyCurrentRules(fold: Fold, row: Invocation, costsTurn: boolean, opened: Opened): void {
  const { tables } = fold;
  if (!isMisplaced(tables, row)) {
    dropClaim(fold, row, opened, costsTurn);
    return;
  }
  setAside(fold, row, costsTurn, opened);
  if (isOverdue(fold, row)) return;
  const handlerBucket = handlerBucketOf(tables, row.target);
  if (handlerBucket === undefined && row.target.scope === undefined) {
    row.modifiedAt = fold.at;
    start(fold, row, []);
    return;
  }
  setHandlerBucket(row, handlerBucket);
  joinQueue(tables, row);
  for (const bucket of allBucketsOf(row.target, handlerBucket)) watchDebt(fold, bucket);
  opened.push(placeOf(row).bucket);
}

function isOutdated(tables: Tables, row: Invocation): boolean {
  return hasOutdatedClaim(tables, row) || isMisplaced(tables, row);
}

/**
 * Starts the invocations that can start now, and leaves the rest to later slices when the budget is exhausted. Scope queues
 * are processed first, because an invocation with a claim in one of them has already reached the front of its handler's queue.
 */
export function startWaiting(fold: Fold, opened: Opened): void {
  const services = new Set<string>();
  for (;;) {
    for (let bucket = opened.pop(); bucket !== undefined; bucket = opened.pop()) {
      if (isOfHandlers(bucket)) services.add(bucket.split("/", HANDLER_PARTS - 1).join("/"));
      else startInScope(fold, bucket, opened);
    }
    const [service] = [...services].sort();
    if (service === undefined) return;
    const id = isAnyDraining(fold.tables, [service]) ? undefined : nextInService(fold.tables, service);
    if (id === undefined) services.delete(service);
    else if (spend(fold)) takeTurnAtHandler(fold, readyRow(fold, id), opened);
    else drainLater(fold, service);
  }
}

function readyRow(fold: Fold, id: string): Invocation {
  const row = fold.tables.invocations.edit(id);
  assert(row.status === "ready", `${id} has a free slot, but is ${row.status}`);
  return row;
}

function startInScope(fold: Fold, bucket: string, opened: Opened): void {
  const { tables } = fold;
  if ((tables.buckets.get(bucket)?.turns.size ?? 0) === 0) return;
  const path = pathTo(bucket);
  if (!areOpen(tables, path) || isAnyDraining(tables, path)) return;
  if (fold.budget <= 0) {
    drainLater(fold, bucket);
    return;
  }
  const above = path.slice(0, -1);
  const skipsMax = budgetOf(tables.settings) * SKIPS_PER_UNIT;
  const skips = { left: skipsMax };
  for (const id of readyIn(tables, bucket, skips)) {
    if (!spend(fold)) {
      drainLater(fold, bucket);
      break;
    }
    takeTurnInScope(fold, readyRow(fold, id), opened);
    if (!areOpen(tables, above)) break;
  }
  if (skips.left < skipsMax) fold.budget -= Math.floor((skipsMax - skips.left) / SKIPS_PER_UNIT);
  if (skips.left <= 0) requestSweep(fold, bucket, false);
}

function startFromQueue(fold: Fold, row: Invocation): void {
  leaveQueue(fold.tables, row, true);
  row.modifiedAt = fold.at;
  start(fold, row, allBucketsOf(row.target, row.extras?.handlerBucket));
}

function takeTurnInScope(fold: Fold, row: Invocation, opened: Opened): void {
  const claim = row.extras?.claim;
  if (isOverdue(fold, row)) setAside(fold, row, true, opened);
  else if (isOutdated(fold.tables, row)) applyCurrentRules(fold, row, true, opened);
  else if (claim === undefined) startFromQueue(fold, row);
  else advanceClaim(fold, row, claim, opened);
}

function advanceClaim(fold: Fold, row: Invocation, claim: Claim, opened: Opened): void {
  if (areOpen(fold.tables, pathTo(row.extras?.handlerBucket))) {
    startClaimed(fold, row, claim, opened);
    return;
  }
  moveClaim(fold.tables, row, claim);
  row.hasSlot = true;
  takeSlots(fold.tables, slotsOf(row));
  promiseStart(fold, slotsOf(row), 1);
}

function takeTurnAtHandler(fold: Fold, row: Invocation, opened: Opened): void {
  const { tables } = fold;
  const claim = row.extras?.claim;
  const scope = bucketsOf(row.target);
  // Park the deepest closed bucket, so that the scope's other limit keys can continue.
  const closed = scope.findLastIndex((bucket) => !isOpen(tables, bucket));
  if (isOverdue(fold, row)) setAside(fold, row, false, opened);
  else if (isOutdated(tables, row)) applyCurrentRules(fold, row, true, opened);
  else if (claim !== undefined) startClaimed(fold, row, claim, opened);
  else if (closed < 0) startFromQueue(fold, row);
  else {
    const path = placeOf(row).bucket.split("/");
    makeClaim(tables, row, path.slice(0, HANDLER_PARTS + closed).join("/"));
    for (const bucket of scope) watchDebt(fold, bucket);
  }
}

function startClaimed(fold: Fold, row: Invocation, claim: Claim, opened: Opened): void {
  // Recheck the closed buckets afterward. Counting the reserved start also updates the debt for the elapsed time, which may
  // allow more starts.
  noteClosed(fold.tables, row, opened);
  const held = slotsOf(row);
  endClaim(fold.tables, row, claim, true);
  leaveQueue(fold.tables, row, false);
  promiseStart(fold, held, -1);
  row.modifiedAt = fold.at;
  const buckets = allBucketsOf(row.target, row.extras?.handlerBucket);
  start(
    fold,
    row,
    buckets.filter((bucket) => !held.includes(bucket)),
  );
}

/** Returns true if the invocation's start deadline has passed, but its expiry timer has not fired yet. */
export function isOverdue({ at }: Fold, { extras }: Invocation): boolean {
  return extras?.expiry !== undefined && timerDue(extras.expiry) < at;
}

/**
 * Removes an invocation from all queues. An overdue invocation then stays ready until its expiry timer fires. Callers that
 * iterate over `readyIn` must set `costsTurn`, because `readyIn` revisits a bucket only after the bucket has used a turn.
 */
function setAside(fold: Fold, row: Invocation, costsTurn: boolean, opened: Opened): void {
  const claim = row.extras?.claim;
  dropClaim(fold, row, opened, costsTurn);
  leaveQueue(fold.tables, row, costsTurn && claim === undefined);
  setHandlerBucket(row, undefined);
}

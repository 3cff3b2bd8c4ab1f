/**
 * Lets invocations pass their limits: at once, or when their turn has come.
 *
 * Invariant: between two records, whoever is first in a queue has a closed bucket. So when buckets open, it is enough to look in those.
 */
import { assert } from "../assert.ts";
import { isSixthEdition } from "../limits.ts";
import type { Claim, Invocation } from "../rows.ts";
import { timerDue, type Tables } from "../tables/tables.ts";
import { runAttempt } from "./attempt-start.ts";
import { enterStatus, type Fold } from "./fold.ts";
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

/** Buckets in which invocations may have got their turn. */
type Opened = string[];

/** Starts the attempt of an invocation that has a scope or a rule for its service, or queues the invocation. */
export function passLimits(fold: Fold, row: Invocation): void {
  const { tables } = fold;
  const handlerBucket = handlerBucketOf(tables, row.target);
  const buckets = allBucketsOf(row.target, handlerBucket);
  if (row.hasSlot && (row.extras?.handlerBucket !== handlerBucket || !mayGoOn(tables, buckets)))
    releaseSlot(fold, row);
  setHandlerBucket(row, handlerBucket);
  if (row.hasSlot || areOpen(tables, buckets)) {
    start(fold, row, row.hasSlot ? [] : buckets);
    return;
  }
  joinQueue(tables, row);
  enterStatus(fold, row, "ready");
  // The timer of a bucket in which nobody waited may be that of an earlier rule.
  for (const bucket of buckets) watchDebt(fold, bucket);
  if (handlerBucket !== undefined) startWaiting(fold, [handlerBucket]);
}

/** `missing`: the buckets in which it has no slot yet. */
function start(fold: Fold, row: Invocation, missing: readonly string[]): void {
  const buckets = allBucketsOf(row.target, row.extras?.handlerBucket);
  takeSlots(fold.tables, missing);
  row.hasSlot = buckets.length > 0;
  countStart(fold, buckets);
  runAttempt(fold, row);
}

/** Releases the slots of an invocation that will have no attempt soon, or its place in the queue, and starts those that can start then. */
export function releaseSlot(fold: Fold, row: Invocation): void {
  const isQueued = row.status === "ready" && row.inboxSeq !== 0;
  if (!row.hasSlot && !isQueued) return;
  const opened: Opened = [];
  // Before the sixth edition, leaving the queue of a scope used up its turn, so repeated cancellations starved the scope's other calls.
  const costsTurn =
    !isSixthEdition(fold.tables.settings) &&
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

/** Notes where to look after a change that may open its buckets: at its handler, and in the highest closed bucket of its scope. */
function noteClosed(tables: Tables, { target, extras }: Invocation, opened: Opened): void {
  const closed = bucketsOf(target).find((bucket) => !isOpen(tables, bucket));
  if (closed !== undefined) opened.push(closed);
  if (extras?.handlerBucket !== undefined) opened.push(extras.handlerBucket);
}

/** Takes a ready invocation out of the queues without starting it. */
function leave(fold: Fold, row: Invocation, costsTurn: boolean, opened: Opened): void {
  dropClaim(fold, row, opened);
  leaveQueue(fold.tables, row, costsTurn);
}

/** Ends the claim of an invocation, if it has one. It keeps its place at its handler. */
export function dropClaim(fold: Fold, row: Invocation, opened: Opened = []): void {
  const claim = row.extras?.claim;
  if (claim === undefined) return;
  noteClosed(fold.tables, row, opened);
  if (row.hasSlot) {
    promiseStart(fold, slotsOf(row), -1);
    giveBack(fold.tables, row, opened);
  }
  endClaim(fold.tables, row, claim, false);
}

/** Starts all that can start now. The queues of scopes come first, because the claims in them have had their turn at a handler. */
export function startWaiting(fold: Fold, opened: Opened): void {
  const services = new Set<string>();
  for (;;) {
    for (let bucket = opened.pop(); bucket !== undefined; bucket = opened.pop()) {
      if (isOfHandlers(bucket)) services.add(bucket.split("/", HANDLER_PARTS - 1).join("/"));
      else startInScope(fold, bucket, opened);
    }
    const [service] = [...services].sort();
    if (service === undefined) return;
    const id = nextInService(fold.tables, service);
    if (id === undefined) services.delete(service);
    else takeTurnAtHandler(fold, readyRow(fold, id), opened);
  }
}

function readyRow(fold: Fold, id: string): Invocation {
  const row = fold.tables.invocations.edit(id);
  assert(row.status === "ready", `${id} has a free slot, but is ${row.status}`);
  return row;
}

function startInScope(fold: Fold, bucket: string, opened: Opened): void {
  const { tables } = fold;
  const above = pathTo(bucket).slice(0, -1);
  if (!areOpen(tables, above)) return;
  for (const id of readyIn(tables, bucket)) {
    const row = readyRow(fold, id);
    const claim = row.extras?.claim;
    if (isOverdue(fold, row)) setAside(fold, row, true, opened);
    else if (claim === undefined) startFromQueue(fold, row);
    else takeTurnInScope(fold, row, claim, opened);
    if (!areOpen(tables, above)) return;
  }
}

function startFromQueue(fold: Fold, row: Invocation): void {
  leaveQueue(fold.tables, row, true);
  row.modifiedAt = fold.at;
  start(fold, row, allBucketsOf(row.target, row.extras?.handlerBucket));
}

function takeTurnInScope(fold: Fold, row: Invocation, claim: Claim, opened: Opened): void {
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
  // The lowest, so that the other limit keys of the scope go on if they can.
  const closed = scope.findLastIndex((bucket) => !isOpen(tables, bucket));
  if (isOverdue(fold, row)) setAside(fold, row, false, opened);
  else if (claim !== undefined) startClaimed(fold, row, claim, opened);
  else if (closed < 0) startFromQueue(fold, row);
  else {
    const path = placeOf(row).bucket.split("/");
    makeClaim(tables, row, path.slice(0, HANDLER_PARTS + closed).join("/"));
    for (const bucket of scope) watchDebt(fold, bucket);
  }
}

function startClaimed(fold: Fold, row: Invocation, claim: Claim, opened: Opened): void {
  // A promised start that is counted now may leave room for more, because time has paid off the debt meanwhile.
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

/** True if the time in which it may begin is over, and only the timer that ends it is late. */
export function isOverdue({ at }: Fold, { extras }: Invocation): boolean {
  return extras?.expiry !== undefined && timerDue(extras.expiry) < at;
}

/** It stays ready, in no queue, until its timer ends it. `costsTurn`: `readyIn` goes on only with a bucket that has had a turn. */
function setAside(fold: Fold, row: Invocation, costsTurn: boolean, opened: Opened): void {
  const claim = row.extras?.claim;
  if (claim !== undefined && costsTurn) {
    noteClosed(fold.tables, row, opened);
    endClaim(fold.tables, row, claim, true);
  }
  leave(fold, row, costsTurn && claim === undefined, opened);
  setHandlerBucket(row, undefined);
}

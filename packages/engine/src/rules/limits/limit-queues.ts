/**
 * The queues of ready invocations. Each invocation waits in a *line* (a FIFO queue) of one bucket. Normally, that is the
 * bucket of its scope and limit key. If a rule applies to its handler, the invocation waits under the handler's bucket
 * instead, in a child bucket named after its scope and limit key. The children of a bucket are served round-robin. No
 * operation scans the queues: a change touches only the rows between one bucket and the root. A bucket is *open* if its
 * limits allow a start, and *closed* otherwise.
 *
 * If an invocation reaches the front of its handler's queue while its scope is closed, the invocation makes a *claim*: it
 * keeps its position and gets a second one in the scope's queue. Its bucket under the handler is *parked*, which removes
 * that bucket from the round-robin. If the handler is closed when the claim reaches the front of the scope's queue, the
 * invocation takes the scope's slots and the claim moves to the front of the handler's queue. As a result, an invocation
 * eventually starts even if its two limits are never open at the same time. A closed scope also does not delay other scopes.
 *
 * Invariant: a bucket is in its parent's `turns` if and only if it is not parked and its own `turns` is not empty.
 */
import { PRIORITY_HEAD_START_MS } from "@holdfast/protocol";

import { must } from "../../assert.ts";
import type { BucketRow, QueueClaim, Invocation, InboxRange } from "../../rows.ts";
import { CONSECUTIVE_RESUMES_MAX } from "../../settings.ts";
import { nextUsedInboxSeq } from "../../tables/inbox-gaps.ts";
import { bucketInboxName, inboxKey, type Tables } from "../../tables/tables.ts";
import { setQueueClaim } from "../core/queue-fields.ts";
import {
  dropEmptyBucket,
  editBucket,
  bucketAllowsStart,
  emptyQueueRange,
  bucketAncestry,
  leafScopeBucket,
} from "./limit-buckets.ts";
import { UNSCOPED_BUCKET, bucketWeight } from "./limit-rules.ts";
import { markPermitsChanged } from "./partition-permits.ts";

/** The entry in `turns` that represents the bucket's own lines. */
export const OWN_QUEUE_TURN = "";
/** Line names. The line for a priority is named after its number. */
export const STARTED_CALLS_QUEUE_NAME = "begun";
const FRESH = "fresh";
export const CLAIMS_QUEUE = "claims";
const RETURNED = "returned:";

/** A position in one of a bucket's lines. */
export type LimitQueuePosition = { readonly bucket: string; readonly line: string; readonly seq: number };

/** Returns the queue position of a ready invocation. */
export function queuePositionOf(row: Readonly<Invocation>): LimitQueuePosition {
  return pickLimitQueue(row, row.extras?.handlerBucket);
}

/**
 * Returns the bucket and the line in which an invocation would wait if it had the given handler bucket. New calls that return
 * from the backlog have their own lines, because they are older than the calls that stayed in the queue.
 */
export function pickLimitQueue(
  { target, attempt, extras, inboxSeq }: Readonly<Invocation>,
  handlerBucket: string | undefined,
): LimitQueuePosition {
  const { scope = UNSCOPED_BUCKET, limitKey } = target;
  const priority = extras?.queueing?.priority ?? 0;
  const bucket =
    handlerBucket === undefined
      ? must(leafScopeBucket(target), "scope of a ready invocation")
      : `${handlerBucket}/${limitKey === undefined ? scope : `${scope}/${limitKey}`}`;
  if (attempt > 0) return { bucket, line: STARTED_CALLS_QUEUE_NAME, seq: inboxSeq };
  const line = priority === 0 ? FRESH : String(priority);
  return { bucket, line: extras?.isReturned === true ? RETURNED + line : line, seq: inboxSeq };
}

export function claimPosition({ bucket, seq }: QueueClaim): LimitQueuePosition {
  return { bucket, line: CLAIMS_QUEUE, seq };
}

export function idAtQueuePos(tables: Tables, { bucket, line, seq }: LimitQueuePosition): string | undefined {
  return tables.inbox.get(inboxKey(bucketInboxName(bucket, line), seq))?.id;
}

/** Returns the non-empty lines of a bucket. */
export function bucketQueues({
  begun,
  fresh,
  lines,
}: Readonly<BucketRow>): Array<readonly [string, InboxRange]> {
  const all = [[STARTED_CALLS_QUEUE_NAME, begun] as const, [FRESH, fresh] as const, ...lines];
  return all.filter(([, { length }]) => length > 0);
}

function editQueue(row: BucketRow, line: string): InboxRange {
  if (line === STARTED_CALLS_QUEUE_NAME || line === FRESH) return row[line];
  const range = row.lines.get(line) ?? emptyQueueRange();
  row.lines.set(line, range);
  return range;
}

/** Appends an invocation to a line, and returns its sequence number. */
function enter(tables: Tables, bucket: string, line: string, id: string): number {
  const range = editQueue(editBucket(tables, bucket), line);
  const seq = range.tail;
  range.tail += 1;
  range.length += 1;
  tables.inbox.insert(inboxKey(bucketInboxName(bucket, line), seq), { id }, true);
  return seq;
}

function exit(tables: Tables, position: LimitQueuePosition): void {
  const row = tables.buckets.edit(position.bucket);
  const range = editQueue(row, position.line);
  tables.inbox.delete(inboxKey(bucketInboxName(position.bucket, position.line), position.seq));
  range.length -= 1;
  if (range.length === 0) row.lines.delete(position.line);
  // Keep `head` at an occupied position. Each gap is skipped only once, when all positions before it are free.
  range.head = nextUsedInboxSeq(
    tables,
    bucketInboxName(position.bucket, position.line),
    range.head,
    range.tail,
  );
}

/**
 * Propagates a change from a bucket up to the root. `waiting` is the change in the number of waiting invocations. `served`
 * is the invocation that used a round-robin turn, if any. A bucket's turn ends when its number of starts reaches its weight.
 */
function update(tables: Tables, lowest: string, waiting: number, served?: Readonly<Invocation>): void {
  const hadTurn = served !== undefined;
  const own = editBucket(tables, lowest);
  let turn = OWN_QUEUE_TURN;
  let waits = bucketQueues(own).length > 0;
  if (!waits || served?.attempt === 0) own.resumeStreak = 0;
  else if (hadTurn && tables.hasBehavior("newCallsShareQueue")) own.resumeStreak += 1;
  let isTurnOver = hadTurn;
  for (const bucket of bucketAncestry(lowest).reverse()) {
    const row = editBucket(tables, bucket);
    row.waiting += waiting;
    markPermitsChanged(tables, bucket);
    if (!waits || isTurnOver) row.turns.delete(turn);
    if (waits) row.turns.add(turn);
    waits = row.turns.size > 0 && !row.isParked;
    if (hadTurn) row.startsInTurn += 1;
    isTurnOver = hadTurn && row.startsInTurn >= bucketWeight(tables.limitRules, bucket);
    if (!waits || isTurnOver) row.startsInTurn = 0;
    turn = bucket.slice(bucket.lastIndexOf("/") + 1);
    dropEmptyBucket(tables, bucket);
  }
}

/** Queues an invocation at the end of its line. */
export function joinLimitQueue(tables: Tables, row: Invocation): void {
  const { bucket, line } = queuePositionOf(row);
  row.inboxSeq = enter(tables, bucket, line, row.id);
  update(tables, bucket, 1);
}

/** Removes an invocation from its line. Any claim must have been ended first. */
export function leaveLimitQueue(tables: Tables, row: Invocation, hadTurn: boolean): void {
  const position = queuePositionOf(row);
  exit(tables, position);
  row.inboxSeq = 0;
  update(tables, position.bucket, -1, hadTurn ? row : undefined);
}

/**
 * Creates a claim for the invocation at the front of a handler's queue. Parks the bucket `parked`, and adds the claim to the
 * queue of the invocation's scope.
 */
export function createQueueClaim(tables: Tables, row: Invocation, parked: string): void {
  tables.buckets.edit(parked).isParked = true;
  update(tables, queuePositionOf(row).bucket, 0, row);
  const bucket = must(leafScopeBucket(row.target), "scope of a claim");
  const version = tables.hasBehavior("slicedRuleChanges") ? { rulesVersion: tables.limits.version } : {};
  setQueueClaim(row, { parked, bucket, seq: enter(tables, bucket, CLAIMS_QUEUE, row.id), ...version });
  update(tables, bucket, 1);
}

/**
 * Moves a claim that has reached the front of its scope's queue to its handler's bucket. The invocation already counts as
 * waiting there.
 */
export function moveQueueClaim(tables: Tables, row: Invocation, claim: QueueClaim): void {
  exit(tables, claimPosition(claim));
  update(tables, claim.bucket, -1, row);
  const bucket = must(row.extras?.handlerBucket, "handler of a claim");
  setQueueClaim(row, { ...claim, bucket, seq: enter(tables, bucket, CLAIMS_QUEUE, row.id) });
  update(tables, bucket, 0);
}

/**
 * Ends a claim. `hadTurn` is true if the invocation is starting. The start uses a round-robin turn only in the invocation's
 * scope, because the invocation has already used its turn in the handler's bucket.
 */
export function endQueueClaim(tables: Tables, row: Invocation, claim: QueueClaim, hadTurn: boolean): void {
  exit(tables, claimPosition(claim));
  if (claim.bucket === row.extras?.handlerBucket) update(tables, claim.bucket, 0);
  else update(tables, claim.bucket, -1, hadTurn ? row : undefined);
  setQueueClaim(row, undefined);
  tables.buckets.edit(claim.parked).isParked = false;
  update(tables, queuePositionOf(row).bucket, 0);
}

/**
 * Yields the invocations that a scope bucket can admit, in round-robin order. The caller must dequeue each invocation before
 * requesting the next. A closed descendant bucket is skipped and not revisited.
 *
 * Each skip decrements `skips.left`. At 0, the search ignores the remaining descendants, and the caller must arrange to visit
 * them. The skipped buckets then move to the end of the round-robin, so that the next search starts with different ones.
 */
export function* admissibleInvocations(
  tables: Tables,
  bucket: string,
  skips: { left: number },
): Generator<string, void, undefined> {
  const row = tables.buckets.get(bucket);
  if (row === undefined) return;
  const below = new Map<string, Generator<string, void, undefined>>();
  const skipped: string[] = [];
  // `update` moves a bucket to the end after its turn, so this loop visits it again.
  for (const turn of row.turns) {
    do {
      if (!bucketAllowsStart(tables, bucket)) return;
      const ready =
        turn === OWN_QUEUE_TURN
          ? undefined
          : (below.get(turn) ?? admissibleInvocations(tables, `${bucket}/${turn}`, skips));
      if (ready !== undefined) below.set(turn, ready);
      const next = ready === undefined ? nextQueued(tables, bucket, row) : ready.next().value;
      if (next === undefined) {
        skipped.push(turn);
        skips.left -= 1;
        break;
      }
      yield next;
    } while (staysInRotation(tables, row, `${bucket}/${turn}`, turn));
    if (skips.left <= 0) break;
  }
  if (skips.left > 0 || row.turns.size === 0) return;
  const { turns } = tables.buckets.edit(bucket);
  for (const turn of skipped) if (turns.delete(turn)) turns.add(turn);
  while (turns.has(OWN_QUEUE_TURN) && bucketAllowsStart(tables, bucket))
    yield nextQueued(tables, bucket, row);
}

/** Returns true if a bucket keeps its round-robin position because its weight entitles it to more starts. */
function staysInRotation(tables: Tables, above: Readonly<BucketRow>, bucket: string, turn: string): boolean {
  return (
    turn !== OWN_QUEUE_TURN && above.turns.has(turn) && (tables.buckets.get(bucket)?.startsInTurn ?? 0) > 0
  );
}

/**
 * Returns the next invocation under a service's bucket, considering only handlers whose buckets are open. Returns undefined
 * if there is no such invocation or the service's bucket is closed.
 */
export function nextQueuedInService(tables: Tables, service: string): string | undefined {
  if (!bucketAllowsStart(tables, service)) return undefined;
  for (const handler of tables.buckets.get(service)?.turns ?? []) {
    let bucket = `${service}/${handler}`;
    if (!bucketAllowsStart(tables, bucket)) continue;
    let row = must(tables.buckets.get(bucket), bucket);
    // The handler bucket's own lines hold the claims that already have their scope's slots.
    let [turn] = row.turns.has(OWN_QUEUE_TURN) ? [OWN_QUEUE_TURN] : row.turns;
    while (turn !== OWN_QUEUE_TURN) {
      bucket += `/${must(turn, `a turn in ${bucket}`)}`;
      row = must(tables.buckets.get(bucket), bucket);
      [turn] = row.turns;
    }
    return nextQueued(tables, bucket, row);
  }
  return undefined;
}

/**
 * Returns the next invocation from a bucket's own lines. Retries and resumptions go first, because other invocations may be
 * waiting for their results or their locks. To keep them from starving new calls, the oldest new call goes first after
 * `CONSECUTIVE_RESUMES_MAX` consecutive retries and resumptions.
 */
function nextQueued(tables: Tables, bucket: string, row: Readonly<BucketRow>): string {
  const heads = bucketQueues(row).map(([line, { head }]) =>
    must(idAtQueuePos(tables, { bucket, line, seq: head }), `first place in the bucket ${bucket}`),
  );
  if (heads.length === 1) return must(heads[0], `a line in ${bucket}`);
  const rows = heads.map((id) => must(tables.invocations.get(id), `the ready invocation ${id}`));
  const [oldestNew] = rows.filter(({ attempt }) => attempt === 0).sort(compareByQueueTime);
  if (oldestNew !== undefined && row.resumeStreak >= CONSECUTIVE_RESUMES_MAX) return oldestNew.id;
  // At most two of the line heads are retries or resumptions: the head of `begun` and the head of the claims. They
  // alternate, so that neither starves the other.
  const resuming = rows.filter(({ attempt }) => attempt > 0);
  return must(resuming[row.resumeStreak % 2] ?? resuming[0] ?? oldestNew, `a line in ${bucket}`).id;
}

/** Returns the effective time since which an invocation has been waiting, adjusted for its priority. */
export function queuedSince({ attempt, createdAt, scheduledAt, extras }: Readonly<Invocation>): number {
  if (attempt > 0) return Number.MIN_SAFE_INTEGER;
  return Math.max(createdAt, scheduledAt) - (extras?.queueing?.priority ?? 0) * PRIORITY_HEAD_START_MS;
}

/** Orders by age. On a tie, an invocation with a claim comes first. */
export function compareByQueueTime(a: Readonly<Invocation>, b: Readonly<Invocation>): number {
  const claims = Number(b.extras?.claim !== undefined) - Number(a.extras?.claim !== undefined);
  return queuedSince(a) - queuedSince(b) || claims || (a.id < b.id ? -1 : 1);
}

/** Yields a bucket and the descendants that are in its round-robin, in round-robin order. */
export function* bucketSubtree(tables: Tables, bucket: string): Generator<string, void, undefined> {
  const row = tables.buckets.get(bucket);
  if (row === undefined) return;
  yield bucket;
  for (const turn of row.turns)
    if (turn !== OWN_QUEUE_TURN) yield* bucketSubtree(tables, `${bucket}/${turn}`);
}

/** Returns the invocations that have a position, or a claim, in these buckets. Each line is listed in order. */
export function limitQueueCallIds(
  tables: Tables,
  buckets: Iterable<string>,
  what: "places" | "claims",
): string[] {
  const ids: string[] = [];
  for (const bucket of buckets) {
    for (const [line, { head, tail }] of bucketQueues(must(tables.buckets.get(bucket), bucket))) {
      if ((line === CLAIMS_QUEUE) !== (what === "claims")) continue;
      const inbox = bucketInboxName(bucket, line);
      for (let seq = head; seq < tail; seq = nextUsedInboxSeq(tables, inbox, seq + 1, tail))
        ids.push(must(idAtQueuePos(tables, { bucket, line, seq }), `a position in the bucket ${bucket}`));
    }
  }
  return ids;
}

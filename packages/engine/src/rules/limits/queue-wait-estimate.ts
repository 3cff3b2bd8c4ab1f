/**
 * Reports where a ready invocation is queued and its estimated wait. The state machine does not use this module. It reads a
 * bounded number of rows.
 */

import type { BucketRow, Invocation, LimitRule } from "../../rows.ts";
import { CONSECUTIVE_RESUMES_MAX } from "../../settings.ts";
import type { Tables } from "../../tables/tables.ts";
import {
  invocationBuckets,
  awaitsInFlightCount,
  blockingRule,
  isBucketFull,
  bucketAncestry,
  findPauseRules,
} from "./limit-buckets.ts";
import {
  STARTED_CALLS_QUEUE_NAME,
  idAtQueuePos,
  bucketQueues,
  OWN_QUEUE_TURN,
  queuePositionOf,
  queuedSince,
  type LimitQueuePosition,
} from "./limit-queues.ts";
import {
  bucketName,
  bucketOfRule,
  HANDLER_BUCKET_DEPTH,
  isHandlerBucket,
  bucketWeight,
  findBucketRule,
  isInFlightBucket,
} from "./limit-rules.ts";
import { lacksPermit, rulesNeedingPermits } from "./partition-permits.ts";
import { rateLimitedStartTime } from "./rate-limits.ts";

export type QueueWaitEstimate = {
  readonly rule: LimitRule;
  readonly bucket: string;
  /** The scope, or part of a scope, that the rule limits. Undefined for a handler rule. */
  readonly scope: string | undefined;
  /**
   * The 1-based position among the invocations that are waiting for this rule in this bucket, assuming that no others
   * arrive.
   */
  readonly place: number;
  readonly isExact: boolean;
  /** True if all of the rule's slots are in use. Otherwise the invocation is waiting for the rate limit. */
  readonly isFull: boolean;
  /**
   * The time at which the rate limits allow the invocation to start. Undefined if there is no rate limit, and during a
   * pause.
   */
  readonly startAt: number | undefined;
  /** Set if the invocation is waiting for a permit: the rules that it shares with other partitions. Any of them can be the cause. */
  readonly shared?: readonly LimitRule[];
  /** Set if the invocation is waiting for an in-flight limit, which is either reached or still counting its invocations. */
  readonly inFlight?: "reached" | "counting";
};

/**
 * The maximum number of sibling buckets whose rows are read. The figures for the remaining siblings are extrapolated from
 * this sample.
 */
const SAMPLE_MAX = 16;

type PositionEstimate = { readonly place: number; readonly isExact: boolean };

/** Returns what the invocation is waiting for, or undefined if it is not in a queue. */
export function estimateQueueWait(
  tables: Tables,
  row: Readonly<Invocation>,
  now: number,
): QueueWaitEstimate | undefined {
  if (row.inboxSeq === 0) return undefined;
  if (isInFlightBucket(row.extras?.handlerBucket)) return estimateInFlightWait(tables, row);
  const buckets = invocationBuckets(row.target, row.extras?.handlerBucket);
  const own = queuePositionOf(row);
  const [pause] = findPauseRules(tables, row.target);
  const positions = queuePositions(tables, row, own);
  const waits = buckets.flatMap((bucket) => {
    const rule = blockingRule(tables, bucket);
    const position = positions.get(counterpart(bucket, own.bucket));
    if (position === undefined) return [];
    return [
      { bucket, rule, ...position, startAt: rateLimitedStartTime(tables, bucket, position.place, now) },
    ];
  });
  const closed = waits.filter(({ rule }) => rule !== undefined && (pause === undefined || rule === pause));
  const [wait] = closed.toSorted((a, b) => (b.startAt ?? 0) - (a.startAt ?? 0));
  const permitWait =
    pause === undefined ? estimatePermitWait(tables, row, positions, wait?.bucket) : undefined;
  if (permitWait !== undefined || wait?.rule === undefined) return permitWait;
  const startAt = Math.max(...waits.map((each) => each.startAt ?? 0));
  return {
    rule: wait.rule,
    bucket: wait.bucket,
    scope: isHandlerBucket(wait.bucket) ? undefined : bucketName(wait.bucket),
    isFull: isBucketFull(tables, wait.bucket),
    place: wait.place,
    isExact: wait.isExact,
    startAt: pause !== undefined || startAt <= now ? undefined : startAt,
  };
}

function estimateInFlightWait(tables: Tables, row: Readonly<Invocation>): QueueWaitEstimate | undefined {
  const [, bucket = ""] = bucketAncestry(row.extras?.handlerBucket);
  const rule = findBucketRule(tables.limitRules, bucket);
  const position = queuePositions(tables, row, queuePositionOf(row)).get(bucket);
  if (rule === undefined || position === undefined) return undefined;
  const inFlight = awaitsInFlightCount(tables, bucket) ? "counting" : "reached";
  return {
    rule,
    bucket,
    scope: undefined,
    inFlight,
    isFull: inFlight === "reached",
    ...position,
    startAt: undefined,
  };
}

/** `closed` is the bucket that this partition's own use has closed, if any. */
function estimatePermitWait(
  tables: Tables,
  { extras }: Readonly<Invocation>,
  positions: ReadonlyMap<string, PositionEstimate>,
  closed: string | undefined,
): QueueWaitEstimate | undefined {
  const bucket = extras?.handlerBucket ?? "";
  if (closed === undefined ? !lacksPermit(tables, bucket) : !isHandlerBucket(closed)) return undefined;
  const shared = rulesNeedingPermits(tables, bucket);
  const [rule] = shared;
  const position = rule && positions.get(bucketOfRule(rule.pattern));
  if (rule === undefined || position === undefined) return undefined;
  const full = closed !== undefined && isBucketFull(tables, closed);
  return {
    rule,
    shared,
    bucket: closed ?? bucket,
    scope: undefined,
    isFull: full,
    ...position,
    startAt: undefined,
  };
}

/**
 * Maps one of an invocation's buckets to the corresponding ancestor of `lowest`, the bucket in which the invocation is
 * queued.
 */
function counterpart(bucket: string, lowest: string): string {
  if (isHandlerBucket(bucket) || !isHandlerBucket(lowest)) return bucket;
  const depth = bucket.split("/").length - 1;
  return depth === 0 ? "" : lowest.split("/", HANDLER_BUCKET_DEPTH + depth).join("/");
}

/** Returns the invocation's position in the bucket where it is queued and in each ancestor of that bucket, except the root. */
function queuePositions(
  tables: Tables,
  row: Readonly<Invocation>,
  own: LimitQueuePosition,
): Map<string, PositionEstimate> {
  const positions = new Map<string, PositionEstimate>();
  let position: PositionEstimate | undefined;
  let turn = OWN_QUEUE_TURN;
  for (const bucket of bucketAncestry(own.bucket).slice(1).reverse()) {
    const known = tables.buckets.get(bucket);
    if (known === undefined) break;
    position = roundRobinPosition(tables, bucket, turn, position ?? positionInLines(tables, row, own, known));
    positions.set(bucket, position);
    turn = bucket.slice(bucket.lastIndexOf("/") + 1);
  }
  return positions;
}

function positionInLines(
  tables: Tables,
  row: Readonly<Invocation>,
  own: LimitQueuePosition,
  bucket: Readonly<BucketRow>,
): PositionEstimate {
  let [place, isExact, others] = [1, true, 0];
  const isResuming = own.line === STARTED_CALLS_QUEUE_NAME;
  for (const [line, { head, tail, length }] of bucketQueues(bucket)) {
    if ((line === STARTED_CALLS_QUEUE_NAME) !== isResuming) {
      others += length;
      continue;
    }
    const isAhead = (seq: number): boolean => {
      const other = tables.invocations.get(idAtQueuePos(tables, { ...own, line, seq }) ?? "");
      return other !== undefined && queuedSince(other) < queuedSince(row);
    };
    let [from, to] = line === own.line ? [own.seq, own.seq] : [head, tail];
    // Each line is sorted by age, so a binary search finds the invocations that are ahead of this one.
    while (from < to) {
      const middle = Math.floor((from + to) / 2);
      if (isAhead(middle)) from = middle + 1;
      else to = middle;
    }
    place += Math.min(from - head, line === own.line ? length - 1 : length);
    isExact &&= from === head || tail - head === length;
  }
  // New calls and resuming invocations interleave: see `nextQueued`.
  const streak = Math.min(bucket.resumeStreak, CONSECUTIVE_RESUMES_MAX);
  const between = isResuming
    ? Math.floor((place - 1 + streak) / CONSECUTIVE_RESUMES_MAX)
    : place * CONSECUTIVE_RESUMES_MAX - streak;
  return { place: place + Math.min(others, between), isExact };
}

/** Adjusts a position for the starts that sibling buckets get in the round-robin rounds before this invocation's turn. */
function roundRobinPosition(
  tables: Tables,
  bucket: string,
  own: string,
  { place, isExact }: PositionEstimate,
): PositionEstimate {
  const { turns, waiting } = tables.buckets.get(bucket) ?? { turns: new Set<string>(), waiting: 0 };
  const shareOf = (turn: string) => {
    const row = tables.buckets.get(turn === OWN_QUEUE_TURN ? bucket : `${bucket}/${turn}`);
    if (turn !== OWN_QUEUE_TURN)
      return {
        weight: bucketWeight(tables.limitRules, `${bucket}/${turn}`),
        used: row?.startsInTurn ?? 0,
        waiting: row?.waiting ?? 0,
      };
    const lines = row === undefined ? [] : bucketQueues(row);
    return { weight: 1, used: 0, waiting: lines.reduce((sum, [, { length }]) => sum + length, 0) };
  };
  const mine = shareOf(own);
  const rounds = Math.ceil((place + mine.used) / mine.weight);
  let [ahead, seen, isBefore] = [0, 0, true];
  const others = turns.size - (turns.has(own) ? 1 : 0);
  const isSampled = others > SAMPLE_MAX;
  for (const turn of turns) {
    if (turn === own) isBefore = false;
    else if (seen < SAMPLE_MAX) {
      const other = shareOf(turn);
      const before = isSampled ? 0.5 : isBefore ? 1 : 0;
      const startsIn = (count: number): number =>
        Math.max(0, Math.min(other.waiting, count * other.weight - other.used));
      ahead += before * startsIn(rounds) + (1 - before) * startsIn(rounds - 1);
      seen += 1;
    } else break;
  }
  const all = place + Math.round(seen === 0 ? 0 : (ahead * others) / seen);
  return { place: Math.max(1, Math.min(all, waiting)), isExact: isExact && !isSampled };
}

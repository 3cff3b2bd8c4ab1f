/**
 * Runs the slices of the work that `limit-slices.ts` tracks.
 *
 * Limits hold without a sweep, because every invocation is checked against the current rules before it starts. A sweep
 * ensures that invocations stop waiting for rules that no longer apply.
 */
import { must } from "../assert.ts";
import type { Invocation, Sweep } from "../rows.ts";
import { nextOccupied } from "../tables/inbox-gaps.ts";
import { bucketInbox, type Tables } from "../tables/tables.ts";
import type { Fold } from "./fold.ts";
import { dropEmptyBucket, returnSlots, setHandlerBucket, slotsOf, takeSlots } from "./limit-buckets.ts";
import { byAge, CLAIMS, idAt, linesOf, placeOf, type Place } from "./limit-queues.ts";
import { watchDebt } from "./limit-rates.ts";
import { handlerBucketOf, isOfHandlers } from "./limit-rules.ts";
import { drainLater, hasOutdatedClaim, isMisplaced, requestSweep } from "./limit-slices.ts";
import { applyCurrentRules, startWaiting } from "./limit-turns.ts";
import { continueLater, spend } from "./slices.ts";

/** Runs the next slice of a draining bucket. Nothing starts until all running attempts are counted. */
export function continueDrain(fold: Fold, bucket: string): void {
  const row = fold.tables.buckets.edit(bucket);
  const { uncounted = [] } = row;
  while (uncounted.length > 0 && spend(fold)) recount(fold.tables, must(uncounted.pop(), "an uncounted id"));
  row.isDraining = undefined;
  if (uncounted.length > 0) {
    drainLater(fold, bucket);
    return;
  }
  row.uncounted = undefined;
  startWaiting(fold, [bucket]);
  dropEmptyBucket(fold.tables, bucket);
}

/** Moves a running attempt's slot to its handler's current bucket. */
export function recount(tables: Tables, id: string): void {
  const known = tables.invocations.get(id);
  if (known?.status !== "running") return;
  const handlerBucket = handlerBucketOf(tables, known.target);
  if (handlerBucket === known.extras?.handlerBucket) return;
  const row = tables.invocations.edit(id);
  const before = slotsOf(row);
  setHandlerBucket(row, handlerBucket);
  row.hasSlot = handlerBucket !== undefined || row.target.scope !== undefined;
  takeSlots(tables, slotsOf(row));
  returnSlots(tables, before);
}

/** Runs the next slice of the sweep of `top` and its descendants. */
export function continueSweep(fold: Fold, top: string): void {
  const { tables } = fold;
  const row = tables.buckets.edit(top);
  const sweep = must(row.sweep, `the sweep of ${top}`);
  let ahead: string[] = [];
  while (visit(fold, top, sweep)) {
    if (ahead.length === 0) ahead = bucketsAfter(tables, top, sweep.bucket, Math.max(0, fold.budget) + 1);
    const next = ahead.shift();
    if (next === undefined) {
      row.sweep = undefined;
      if (sweep.repeat !== undefined) requestSweep(fold, top, sweep.repeat.moves);
      dropEmptyBucket(tables, top);
      return;
    }
    sweep.bucket = next;
    sweep.next = {};
  }
  continueLater(fold, "limit-sweep", top);
}

/** Returns up to `limit` descendants of `top` that follow `bucket` in key order. "0" is the character after "/". */
function bucketsAfter(tables: Tables, top: string, bucket: string, limit: number): string[] {
  const from = bucket === top ? `${top}/` : `${bucket}\u0000`;
  return tables.buckets.scan(from, `${top}0`, limit).map(([key]) => key);
}

/** Applies the current rules to the sweep's bucket. Returns false if the budget is exhausted first. */
function visit(fold: Fold, top: string, sweep: Sweep): boolean {
  const { tables } = fold;
  const { bucket } = sweep;
  while (spend(fold)) {
    const claimant = outdatedClaimIn(tables, bucket);
    const row = claimant ?? (sweep.moves ? takeUnvisited(tables, sweep) : undefined);
    if (row === undefined) {
      watchDebt(fold, bucket);
      // The code that requested the sweep starts the invocations of `top`. For a service, that covers all descendants.
      if (bucket !== top && !isOfHandlers(bucket)) startWaiting(fold, [bucket]);
      return true;
    }
    if (claimant === undefined && !isMisplaced(tables, row)) continue;
    const opened: string[] = [];
    applyCurrentRules(fold, tables.invocations.edit(row.id), false, opened);
    startWaiting(fold, opened);
  }
  return false;
}

/** Claims join a line only while they are current, so the outdated ones are at its front. */
function outdatedClaimIn(tables: Tables, bucket: string): Readonly<Invocation> | undefined {
  const claims = tables.buckets.get(bucket)?.lines.get(CLAIMS);
  const first = claims && invocationAt(tables, { bucket, line: CLAIMS, seq: claims.head });
  return first !== undefined && hasOutdatedClaim(tables, first) ? first : undefined;
}

/** Returns the oldest invocation in the sweep's bucket that the sweep has not visited, and advances past it. */
function takeUnvisited(tables: Tables, { bucket, next }: Sweep): Readonly<Invocation> | undefined {
  const row = tables.buckets.get(bucket);
  const candidates = (row === undefined ? [] : linesOf(row)).flatMap(([line, { head, tail }]) => {
    if (line === CLAIMS) return [];
    const seq = nextOccupied(tables, bucketInbox(bucket, line), Math.max(head, next[line] ?? 0), tail);
    return seq === tail ? [] : [invocationAt(tables, { bucket, line, seq })];
  });
  const [oldest] = candidates.sort(byAge);
  if (oldest !== undefined) next[placeOf(oldest).line] = oldest.inboxSeq + 1;
  return oldest;
}

function invocationAt(tables: Tables, place: Place): Readonly<Invocation> {
  return must(tables.invocations.get(idAt(tables, place) ?? ""), `a queued invocation in ${place.bucket}`);
}

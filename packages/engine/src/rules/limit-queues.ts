/**
 * The queues of ready invocations. Each waits in a line of one bucket: that of its scope and limit key, or, with a rule for its handler,
 * the one of the same names below the handler's bucket. The buckets below a bucket take turns. Nothing here scans: a change touches the
 * rows of one path.
 *
 * An invocation whose turn comes at its handler while its scope is closed makes a *claim*: it keeps its place, gets a second one in the
 * scope's queue, and its bucket below the handler is *parked*, which takes it out of the turns. If the handler is closed when the scope's
 * turn comes, the invocation takes the scope's slots, and the claim moves to the front of the handler's queue. So two busy limits cannot
 * starve it by never being open at the same moment, and a closed scope costs the other scopes nothing.
 *
 * Invariant: a bucket is in the `turns` of the one above exactly if it is not parked and has turns of its own.
 */
import { PRIORITY_STEP_MS } from "@holdfast/protocol";

import { must } from "../assert.ts";
import { isSixthEdition, RESUME_STREAK_MAX } from "../limits.ts";
import type { BucketRow, Claim, Invocation, Places } from "../rows.ts";
import { bucketInbox, inboxKey, type Tables } from "../tables/tables.ts";
import { setExtras } from "./fold.ts";
import { dropEmptyBucket, editBucket, isOpen, noPlaces, pathTo, scopeBucketOf } from "./limit-buckets.ts";
import { NO_SCOPE, weightOf } from "./limit-rules.ts";

/** Entry in `turns` that stands for the bucket's own lines. */
export const OWN_LINES = "";
/** Names of lines. Those of priorities are the number. */
export const BEGUN = "begun";
const FRESH = "fresh";
const CLAIMS = "claims";

/** A place in a line of a bucket. */
export type Place = { readonly bucket: string; readonly line: string; readonly seq: number };

/** Where a ready invocation waits. */
export function placeOf({ target, attempt, extras, inboxSeq }: Readonly<Invocation>): Place {
  const { scope = NO_SCOPE, limitKey } = target;
  const priority = extras?.queueing?.priority ?? 0;
  const bucket =
    extras?.handlerBucket === undefined
      ? must(scopeBucketOf(target), "scope of a ready invocation")
      : `${extras.handlerBucket}/${limitKey === undefined ? scope : `${scope}/${limitKey}`}`;
  return { bucket, line: attempt > 0 ? BEGUN : priority === 0 ? FRESH : String(priority), seq: inboxSeq };
}

export function placeOfClaim({ bucket, seq }: Claim): Place {
  return { bucket, line: CLAIMS, seq };
}

export function idAt(tables: Tables, { bucket, line, seq }: Place): string | undefined {
  return tables.inbox.get(inboxKey(bucketInbox(bucket, line), seq))?.id;
}

/** The lines of a bucket in which invocations wait. */
export function linesOf({ begun, fresh, lines }: Readonly<BucketRow>): Array<readonly [string, Places]> {
  const all = [[BEGUN, begun] as const, [FRESH, fresh] as const, ...lines];
  return all.filter(([, { length }]) => length > 0);
}

function editLine(row: BucketRow, line: string): Places {
  if (line === BEGUN || line === FRESH) return row[line];
  const places = row.lines.get(line) ?? noPlaces();
  row.lines.set(line, places);
  return places;
}

/** Takes the last place of a line, and returns its number. */
function enter(tables: Tables, bucket: string, line: string, id: string): number {
  const places = editLine(editBucket(tables, bucket), line);
  const seq = places.tail;
  places.tail += 1;
  places.length += 1;
  tables.inbox.insert(inboxKey(bucketInbox(bucket, line), seq), { id }, true);
  return seq;
}

function exit(tables: Tables, place: Place): void {
  const row = tables.buckets.edit(place.bucket);
  const places = editLine(row, place.line);
  tables.inbox.delete(inboxKey(bucketInbox(place.bucket, place.line), place.seq));
  places.length -= 1;
  if (places.length === 0) row.lines.delete(place.line);
  // Keeps `head` at an occupied place. Gaps are skipped only once, when all places before them are free.
  while (places.head < places.tail && idAt(tables, { ...place, seq: places.head }) === undefined)
    places.head += 1;
}

/**
 * Brings the rows from a bucket up to the top in line with a change in it. `waiting`: by how many more wait there. `served`: the
 * invocation whose turn the change was, if any. The turn passes on when a bucket has had as many as its weight.
 */
function update(tables: Tables, lowest: string, waiting: number, served?: Readonly<Invocation>): void {
  const hadTurn = served !== undefined;
  const own = editBucket(tables, lowest);
  let turn = OWN_LINES;
  let waits = linesOf(own).length > 0;
  if (!waits || served?.attempt === 0) own.resumeStreak = 0;
  else if (hadTurn && isSixthEdition(tables.settings)) own.resumeStreak += 1;
  let isTurnOver = hadTurn;
  for (const bucket of pathTo(lowest).reverse()) {
    const row = editBucket(tables, bucket);
    row.waiting += waiting;
    if (!waits || isTurnOver) row.turns.delete(turn);
    if (waits) row.turns.add(turn);
    waits = row.turns.size > 0 && !row.isParked;
    if (hadTurn) row.startsInTurn += 1;
    isTurnOver = hadTurn && row.startsInTurn >= weightOf(tables.limitRules, bucket);
    if (!waits || isTurnOver) row.startsInTurn = 0;
    turn = bucket.slice(bucket.lastIndexOf("/") + 1);
    dropEmptyBucket(tables, bucket);
  }
}

/** Queues an invocation at the end of its line. */
export function joinQueue(tables: Tables, row: Invocation): void {
  const { bucket, line } = placeOf(row);
  row.inboxSeq = enter(tables, bucket, line, row.id);
  update(tables, bucket, 1);
}

/** Removes an invocation from its line. Its claim must have ended. */
export function leaveQueue(tables: Tables, row: Invocation, hadTurn: boolean): void {
  const place = placeOf(row);
  exit(tables, place);
  row.inboxSeq = 0;
  update(tables, place.bucket, -1, hadTurn ? row : undefined);
}

/** Parks a bucket on the path of an invocation, whose turn this was, and queues its claim in its scope. */
export function makeClaim(tables: Tables, row: Invocation, parked: string): void {
  tables.buckets.edit(parked).isParked = true;
  update(tables, placeOf(row).bucket, 0, row);
  const bucket = must(scopeBucketOf(row.target), "scope of a claim");
  setExtras(row, { claim: { parked, bucket, seq: enter(tables, bucket, CLAIMS, row.id) } });
  update(tables, bucket, 1);
}

/** Moves a claim whose turn has come in its scope to the bucket of its handler. The invocation counts as waiting there already. */
export function moveClaim(tables: Tables, row: Invocation, claim: Claim): void {
  exit(tables, placeOfClaim(claim));
  update(tables, claim.bucket, -1, row);
  const bucket = must(row.extras?.handlerBucket, "handler of a claim");
  setExtras(row, { claim: { ...claim, bucket, seq: enter(tables, bucket, CLAIMS, row.id) } });
  update(tables, bucket, 0);
}

/** `hadTurn`: it starts. That is a turn of its scope; the one at its handler it has had before. */
export function endClaim(tables: Tables, row: Invocation, claim: Claim, hadTurn: boolean): void {
  exit(tables, placeOfClaim(claim));
  if (claim.bucket === row.extras?.handlerBucket) update(tables, claim.bucket, 0);
  else update(tables, claim.bucket, -1, hadTurn ? row : undefined);
  setExtras(row, { claim: undefined });
  tables.buckets.edit(claim.parked).isParked = false;
  update(tables, placeOf(row).bucket, 0);
}

/**
 * Yields the invocations that can pass a bucket of scopes, in the order of their turns. Each must leave the queue before the next one is
 * requested. Closed buckets below are skipped once.
 */
export function* readyIn(tables: Tables, bucket: string): Generator<string, void, undefined> {
  const row = tables.buckets.get(bucket);
  if (row === undefined) return;
  const below = new Map<string, Generator<string, void, undefined>>();
  // A bucket that had its turn moves to the end (`update`), so this loop meets it again.
  for (const turn of row.turns) {
    do {
      if (!isOpen(tables, bucket)) return;
      const ready =
        turn === OWN_LINES ? undefined : (below.get(turn) ?? readyIn(tables, `${bucket}/${turn}`));
      if (ready !== undefined) below.set(turn, ready);
      const next = ready === undefined ? firstOf(tables, bucket, row) : ready.next().value;
      if (next === undefined) break;
      yield next;
    } while (keepsTurn(tables, row, `${bucket}/${turn}`, turn));
  }
}

/** True if a bucket is where it was in the turns, because its weight gives it more starts. */
function keepsTurn(tables: Tables, above: Readonly<BucketRow>, bucket: string, turn: string): boolean {
  return turn !== OWN_LINES && above.turns.has(turn) && (tables.buckets.get(bucket)?.startsInTurn ?? 0) > 0;
}

/** The invocation whose turn it is in the bucket of a service, if the service and its handler are open. */
export function nextInService(tables: Tables, service: string): string | undefined {
  if (!isOpen(tables, service)) return undefined;
  for (const handler of tables.buckets.get(service)?.turns ?? []) {
    let bucket = `${service}/${handler}`;
    if (!isOpen(tables, bucket)) continue;
    let row = must(tables.buckets.get(bucket), bucket);
    // The own lines of a handler's bucket hold the claims that have their scope's slots.
    let [turn] = row.turns.has(OWN_LINES) ? [OWN_LINES] : row.turns;
    while (turn !== OWN_LINES) {
      bucket += `/${must(turn, `a turn in ${bucket}`)}`;
      row = must(tables.buckets.get(bucket), bucket);
      [turn] = row.turns;
    }
    return firstOf(tables, bucket, row);
  }
  return undefined;
}

/**
 * The next invocation of a bucket's own lines. Retries and resumptions go first, because others may wait for them and for their locks.
 * They can fill a queue indefinitely, so the oldest new call goes first after `RESUME_STREAK_MAX` of them.
 */
function firstOf(tables: Tables, bucket: string, row: Readonly<BucketRow>): string {
  const heads = linesOf(row).map(([line, { head }]) =>
    must(idAt(tables, { bucket, line, seq: head }), `first place in the bucket ${bucket}`),
  );
  if (heads.length === 1) return must(heads[0], `a line in ${bucket}`);
  const rows = heads.map((id) => must(tables.invocations.get(id), `the ready invocation ${id}`));
  const [oldestNew] = rows.filter(({ attempt }) => attempt === 0).sort(byAge);
  if (oldestNew !== undefined && row.resumeStreak >= RESUME_STREAK_MAX) return oldestNew.id;
  // At most two: the head of `begun`, and a claim. They alternate, so that neither starves the other.
  const resuming = rows.filter(({ attempt }) => attempt > 0);
  return must(resuming[row.resumeStreak % 2] ?? resuming[0] ?? oldestNew, `a line in ${bucket}`).id;
}

/** From when on an invocation counts as waiting. */
export function waitsSince({ attempt, createdAt, scheduledAt, extras }: Readonly<Invocation>): number {
  if (attempt > 0) return Number.MIN_SAFE_INTEGER;
  return Math.max(createdAt, scheduledAt) - (extras?.queueing?.priority ?? 0) * PRIORITY_STEP_MS;
}

/** Of the same age, one with a claim comes first. */
export function byAge(a: Readonly<Invocation>, b: Readonly<Invocation>): number {
  const claims = Number(b.extras?.claim !== undefined) - Number(a.extras?.claim !== undefined);
  return waitsSince(a) - waitsSince(b) || claims || (a.id < b.id ? -1 : 1);
}

/** A bucket and those below it that have turns, in the order of their turns. */
export function* bucketsBelow(tables: Tables, bucket: string): Generator<string, void, undefined> {
  const row = tables.buckets.get(bucket);
  if (row === undefined) return;
  yield bucket;
  for (const turn of row.turns) if (turn !== OWN_LINES) yield* bucketsBelow(tables, `${bucket}/${turn}`);
}

/** The invocations that have a place in these buckets, or those that have a claim there. In the order of each line. */
export function idsIn(tables: Tables, buckets: Iterable<string>, what: "places" | "claims"): string[] {
  const ids: string[] = [];
  for (const bucket of buckets) {
    for (const [line, { head, tail }] of linesOf(must(tables.buckets.get(bucket), bucket))) {
      if ((line === CLAIMS) !== (what === "claims")) continue;
      for (let seq = head; seq < tail; seq++) {
        const id = idAt(tables, { bucket, line, seq });
        if (id !== undefined) ids.push(id);
      }
    }
  }
  return ids;
}

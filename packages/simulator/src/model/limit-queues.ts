/**
 * Decides which ready invocation starts next. The model has no queues. Each waiting invocation has *tickets*, and the next
 * ticket is found by sorting. For each node of the queue hierarchy (a *place*), the model stores only when its current
 * round-robin turn began and how many starts it has had in that turn.
 *
 * A ticket lists its places from the top down: the service and handler if a rule names them, the scope, the parts of the
 * limit key, and finally a leaf that holds the invocations with exactly that limit key. A claim is a second ticket, either
 * in the scope's queue or at the front of the handler's queue.
 */

import { PRIORITY_HEAD_START_MS } from "@holdfast/protocol";

import { areOpen } from "./limit-buckets.ts";
import { limitsOf, prefixes, scopeBuckets, SCOPES, SERVICES } from "./limit-rules.ts";
import type { ModelInvocation, ModelState } from "./model-state.ts";

/** After this many consecutive retries and resumptions, the next turn goes to a new call. */
const STREAK_MAX = 4;

export type Ticket = {
  readonly invocation: ModelInvocation;
  readonly places: readonly string[];
  /** Tickets in the same line are served in arrival order. */
  readonly line: string;
  readonly arrival: number;
};

function placesTo(bucket: string | undefined): string[] {
  return prefixes(`${bucket}/`);
}

export function ownTicket(invocation: ModelInvocation): Ticket {
  const { target, handlerBucket, attempt, queueing, readySince = 0 } = invocation;
  const within = [target.scope ?? "~", ...(target.limitKey === undefined ? [] : [target.limitKey])];
  const line = attempt > 0 ? "begun" : (queueing.priority ?? 0) === 0 ? "fresh" : String(queueing.priority);
  return {
    invocation,
    places: placesTo([handlerBucket ?? SCOPES, ...within].join("/")),
    line,
    arrival: readySince,
  };
}

export function claimTicket(invocation: ModelInvocation): Ticket[] {
  const { claim, handlerBucket, target } = invocation;
  if (claim === undefined || claim.isOver) return [];
  const places = placesTo(claim.holdsSlots ? handlerBucket : scopeBuckets(target).at(-1));
  return [{ invocation, places, line: "claims", arrival: claim.since }];
}

export function ticketsIn(state: ModelState): Ticket[] {
  const queued = [...state.invocations.values()].filter(({ readySince }) => readySince !== undefined);
  return queued.flatMap((invocation) => [ownTicket(invocation), ...claimTicket(invocation)]);
}

/**
 * Returns the places of a ticket that take part in the round-robin. A claim can park a place, which takes the place out of
 * the round-robin. If any of the ticket's places are parked, only the places below the lowest parked one are returned.
 */
function livePlaces(state: ModelState, { places }: Ticket): readonly string[] {
  const parked = new Set([...state.invocations.values()].map(({ claim }) => claim?.parked));
  return places.slice(places.findLastIndex((place) => parked.has(place)) + 1);
}

/** Returns the weight of a place. Under a handler, scopes and limit keys take their weights from their own rules. */
function weightOf(state: ModelState, place: string): number {
  const [top, , , ...within] = place.split("/");
  if (place.endsWith("/") || within[0] === "~") return 1;
  return limitsOf(state, top === SERVICES && within.length > 0 ? [SCOPES, ...within].join("/") : place)
    .weight;
}

/**
 * Updates the round-robin order. Call this whenever the tickets change. A place moves to the back when it gets its first
 * ticket or has used up its turn.
 */
export function updateRoundRobin(state: ModelState, served?: Ticket): void {
  const hadTurn = served?.places ?? [];
  recordStreaks(state, served);
  const live = new Set(ticketsIn(state).flatMap((ticket) => livePlaces(state, ticket)));
  for (const place of state.turns.keys()) if (!live.has(place)) state.turns.delete(place);
  state.turnsTaken += 1;
  for (const place of live) {
    const turn = state.turns.get(place);
    if (turn !== undefined && hadTurn.includes(place)) turn.starts += 1;
    if (turn === undefined || (hadTurn.includes(place) && turn.starts >= weightOf(state, place)))
      state.turns.set(place, { since: state.turnsTaken, starts: 0 });
  }
}

function recordStreaks(state: ModelState, served: Ticket | undefined): void {
  const { streaks } = state;
  const last = served?.places.at(-1);
  if (last !== undefined)
    streaks.set(last, served?.invocation.attempt === 0 ? 0 : (streaks.get(last) ?? 0) + 1);
  const occupied = new Set(ticketsIn(state).map(({ places }) => places.at(-1)));
  for (const place of streaks.keys()) if (!occupied.has(place)) streaks.delete(place);
}

/** Returns the next ticket to serve. Scope queues come first, followed by service queues in name order. */
export function nextTicket(state: ModelState): Ticket | undefined {
  const able = ticketsIn(state).filter((ticket) => {
    const { places, invocation } = ticket;
    const limits = isAtHandler(ticket) ? prefixes(invocation.handlerBucket) : scopeBuckets(invocation.target);
    return livePlaces(state, ticket).length === places.length && areOpen(state, limits);
  });
  const service = able.map((ticket) => (isAtHandler(ticket) ? (ticket.places[0] ?? "") : "")).sort()[0];
  const rivals = able.filter((ticket) => (isAtHandler(ticket) ? ticket.places[0] : "") === service);
  const first = rivals.sort((a, b) => compare(turnsOf(state, a), turnsOf(state, b)))[0];
  const neighbours = rivals.filter(({ places }) => places.at(-1) === first?.places.at(-1));
  const heads = neighbours.filter(
    ({ line, arrival }) => !neighbours.some((other) => other.line === line && other.arrival < arrival),
  );
  const streak = state.streaks.get(first?.places.at(-1) ?? "") ?? 0;
  const [fresh] = heads
    .filter(({ invocation }) => invocation.attempt === 0)
    .sort((a, b) => byAge(a.invocation, b.invocation));
  const [begun, claim] = ["begun", "claims"].map((name) =>
    heads.find(({ line, invocation }) => line === name && invocation.attempt > 0),
  );
  const resuming = streak % 2 === 0 ? (begun ?? claim) : (claim ?? begun);
  return streak >= STREAK_MAX ? (fresh ?? resuming) : (resuming ?? fresh);
}

export function isAtHandler({ places }: Ticket): boolean {
  return places[0]?.startsWith(SERVICES) === true;
}

/** Returns a sort key for a ticket. Keys are compared element by element, and the smaller key comes first. */
function turnsOf(state: ModelState, ticket: Ticket): number[] {
  const turns = ticket.places.map((place) => state.turns.get(place)?.since ?? 0);
  return isAtHandler(ticket) && ticket.line === "claims" ? [...turns.slice(0, -1), -1] : turns;
}

function compare(a: readonly number[], b: readonly number[]): number {
  const at = a.findIndex((turn, index) => turn !== b[index]);
  return (a[at] ?? 0) - (b[at] ?? 0);
}

/**
 * Orders invocations by age. An invocation that has already started counts as older than all others. Each priority level
 * makes a call one minute older. A claim wins a tie.
 */
export function byAge(a: ModelInvocation, b: ModelInvocation): number {
  const since = ({ attempt, createdAt, dueAt, queueing }: ModelInvocation): number =>
    attempt > 0
      ? Number.MIN_SAFE_INTEGER
      : Math.max(createdAt, dueAt) - (queueing.priority ?? 0) * PRIORITY_HEAD_START_MS;
  const claims = Number(b.claim !== undefined) - Number(a.claim !== undefined);
  return since(a) - since(b) || claims || (a.id < b.id ? -1 : 1);
}

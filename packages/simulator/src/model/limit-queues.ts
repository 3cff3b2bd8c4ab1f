/**
 * Which ready invocation is next. There are no queues: each invocation has *tickets*, and the first of them is found by sorting. Only the
 * time of each place's last turn is stored, and how many starts it has had in this one.
 *
 * A ticket names places from the top down: service and handler if a rule names them, scope, the parts of the limit key, and last the
 * place of those that have nothing further in their limit key. A claim is a second ticket: in the scope, or in front at the handler.
 */

import { PRIORITY_STEP_MS } from "@holdfast/protocol";

import { areOpen } from "./limit-buckets.ts";
import { limitsOf, prefixes, scopeBuckets, SCOPES, SERVICES } from "./limit-rules.ts";
import type { ModelInvocation, ModelState } from "./model-state.ts";

/** A new call is next after this many consecutive retries and resumptions. */
const STREAK_MAX = 4;

export type Ticket = {
  readonly invocation: ModelInvocation;
  readonly places: readonly string[];
  /** Within a line the order of arrival counts. */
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

/** The places of a ticket that take turns for it: those below the lowest one that a claim has parked. */
function livePlaces(state: ModelState, { places }: Ticket): readonly string[] {
  const parked = new Set([...state.invocations.values()].map(({ claim }) => claim?.parked));
  return places.slice(places.findLastIndex((place) => parked.has(place)) + 1);
}

/** Below a handler, scopes and limit keys have the weights of their own rules. */
function weightOf(state: ModelState, place: string): number {
  const [top, , , ...within] = place.split("/");
  if (place.endsWith("/") || within[0] === "~") return 1;
  return limitsOf(state, top === SERVICES && within.length > 0 ? [SCOPES, ...within].join("/") : place)
    .weight;
}

/** Call after each change of tickets. A place that gets its first one goes to the end, as does one that has used up its turn. */
export function noteTurns(state: ModelState, served?: Ticket): void {
  const hadTurn = served?.places ?? [];
  noteStreaks(state, served);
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

function noteStreaks(state: ModelState, served: Ticket | undefined): void {
  const { streaks } = state;
  const last = served?.places.at(-1);
  if (last !== undefined)
    streaks.set(last, served?.invocation.attempt === 0 ? 0 : (streaks.get(last) ?? 0) + 1);
  const occupied = new Set(ticketsIn(state).map(({ places }) => places.at(-1)));
  for (const place of streaks.keys()) if (!occupied.has(place)) streaks.delete(place);
}

/** The ticket whose turn it is: first in the queues of scopes, then in those of services, by their names. */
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

/** The smaller comes first, number by number. */
function turnsOf(state: ModelState, ticket: Ticket): number[] {
  const turns = ticket.places.map((place) => state.turns.get(place)?.since ?? 0);
  return isAtHandler(ticket) && ticket.line === "claims" ? [...turns.slice(0, -1), -1] : turns;
}

function compare(a: readonly number[], b: readonly number[]): number {
  const at = a.findIndex((turn, index) => turn !== b[index]);
  return (a[at] ?? 0) - (b[at] ?? 0);
}

/** What has begun is older than everything else. Each step of priority makes a call a minute older. A claim wins a tie. */
export function byAge(a: ModelInvocation, b: ModelInvocation): number {
  const since = ({ attempt, createdAt, dueAt, queueing }: ModelInvocation): number =>
    attempt > 0
      ? Number.MIN_SAFE_INTEGER
      : Math.max(createdAt, dueAt) - (queueing.priority ?? 0) * PRIORITY_STEP_MS;
  const claims = Number(b.claim !== undefined) - Number(a.claim !== undefined);
  return since(a) - since(b) || claims || (a.id < b.id ? -1 : 1);
}

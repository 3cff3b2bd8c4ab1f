/** Models how invocations enter and leave the queues of limit rules (docs/internals/decisions/flow-control.md). */

import type { RecordBody } from "@holdfast/engine";

import { neededSlot } from "./in-flight-limits.ts";
import { areOpen, bucketsOf, isOpen, setTimers } from "./limit-buckets.ts";
import {
  byAge,
  claimTicket,
  isAtHandler,
  nextTicket,
  updateRoundRobin,
  ownTicket,
  ticketsIn,
  type Ticket,
} from "./limit-queues.ts";
import {
  changeRule,
  handlerBucketFor,
  IN_FLIGHT,
  inFlightRules,
  prefixes,
  requireVersions,
  scopeBuckets,
} from "./limit-rules.ts";
import type { ModelInvocation, ModelState } from "./model-state.ts";

type ChangeLimitRules = Extract<RecordBody, { readonly kind: "change-limit-rules" }>;

/** Returns true if the invocation's deadline to start has passed but its expiry timer has not fired yet. */
export function isOverdue(state: ModelState, { expiresAt = Infinity }: ModelInvocation): boolean {
  return expiresAt < state.now;
}

export function joinQueue(state: ModelState, invocation: ModelInvocation): void {
  invocation.status = "ready";
  invocation.readySince = state.turnsTaken;
  updateRoundRobin(state);
}

/** Queues the invocation and returns true if it needs an in-flight slot. */
export function joinInFlightQueue(state: ModelState, invocation: ModelInvocation): boolean {
  const slot = neededSlot(state, invocation);
  if (slot === undefined) return false;
  invocation.handlerBucket = slot;
  joinQueue(state, invocation);
  return true;
}

/** Serves an invocation at the front of an in-flight limit's queue. Returns true if no other limit stops it. */
function passInFlightLimit(state: ModelState, invocation: ModelInvocation): boolean {
  invocation.inFlightSlot = neededSlot(state, invocation);
  leaveQueue(state, invocation, true);
  invocation.handlerBucket = handlerBucketFor(state, invocation.target);
  if (areOpen(state, bucketsOf(invocation))) return true;
  joinQueue(state, invocation);
  setTimers(state, bucketsOf(invocation));
  return false;
}

export function leaveQueue(state: ModelState, invocation: ModelInvocation, hadTurn: boolean): void {
  endClaim(state, invocation, false);
  const ticket = ownTicket(invocation);
  invocation.readySince = undefined;
  updateRoundRobin(state, hadTurn ? ticket : undefined);
}

/** Removes an invocation's claim from its queue, and then lets the place that the claim had parked rejoin the round-robin. */
function endClaim(state: ModelState, invocation: ModelInvocation, hadTurn: boolean): void {
  const { claim, target } = invocation;
  const [ticket] = claimTicket(invocation);
  if (claim === undefined || ticket === undefined) return;
  claim.isOver = true;
  updateRoundRobin(state, hadTurn && !claim.holdsSlots ? ticket : undefined);
  invocation.claim = undefined;
  updateRoundRobin(state);
  if (claim.holdsSlots) setTimers(state, scopeBuckets(target));
}

/** Serves tickets until an invocation can start. Returns that invocation, which has been removed from the queue. */
export function nextToStart(state: ModelState): ModelInvocation | undefined {
  for (let ticket = nextTicket(state); ticket !== undefined; ticket = nextTicket(state))
    if (takeTurn(state, ticket)) return ticket.invocation;
  return undefined;
}

/** Serves one ticket. Returns true if its invocation starts. */
function takeTurn(state: ModelState, ticket: Ticket): boolean {
  const { invocation, places } = ticket;
  const { claim, target, handlerBucket } = invocation;
  const isLate = isOverdue(state, invocation);
  if (!isLate && handlerBucket?.startsWith(IN_FLIGHT) === true) return passInFlightLimit(state, invocation);
  if (!isLate && neededSlot(state, invocation) !== undefined) {
    endClaim(state, invocation, true);
    leaveQueue(state, invocation, claim === undefined);
    joinInFlightQueue(state, invocation);
    return false;
  }
  const closed = scopeBuckets(target).findLastIndex((bucket) => !isOpen(state, bucket));
  if (!isLate && claim === undefined && closed >= 0) {
    invocation.claim = {
      parked: places[closed + 2] ?? "",
      holdsSlots: false,
      since: state.turnsTaken,
      isOver: false,
    };
    updateRoundRobin(state, ticket);
    setTimers(state, scopeBuckets(target));
    return false;
  }
  if (!isLate && claim !== undefined && !areOpen(state, prefixes(handlerBucket))) {
    invocation.claim = { ...claim, holdsSlots: true, since: state.turnsTaken };
    updateRoundRobin(state, ticket);
    setTimers(state, scopeBuckets(target));
    return false;
  }
  endClaim(state, invocation, true);
  leaveQueue(state, invocation, claim === undefined && !(isLate && isAtHandler(ticket)));
  if (isLate) invocation.handlerBucket = undefined;
  return !isLate;
}

/**
 * Applies all rule changes or none. All claims are released, and running and waiting invocations are recounted under the new
 * rules. `start` is called for each waiting invocation that is no longer subject to any rule.
 */
export function changeLimitRules(
  state: ModelState,
  record: ChangeLimitRules,
  start: (freed: ModelInvocation) => void,
) {
  requireVersions(state, record);
  const all = [...state.invocations.values()];
  for (const invocation of all.toSorted(byAge)) endClaim(state, invocation, false);
  state.limitChanges += 1;
  const before = new Set(inFlightRules(state).map(({ pattern }) => pattern));
  const rules = record.changes.flatMap((change) => changeRule(state, change) ?? []);
  for (const { pattern } of inFlightRules(state))
    if (!before.has(pattern)) state.pendingCounts.set(pattern, state.limitChanges);
  const named = record.changes.flatMap(({ running = [] }) => running);
  for (const invocation of all.filter(({ id, status }) => status === "running" && named.includes(id)))
    invocation.handlerBucket = handlerBucketFor(state, invocation.target);
  for (const { invocation } of ticketsIn(state).sort(byArrival)) {
    const handlerBucket = handlerBucketFor(state, invocation.target);
    if (
      handlerBucket === invocation.handlerBucket ||
      invocation.handlerBucket?.startsWith(IN_FLIGHT) === true
    )
      continue;
    leaveQueue(state, invocation, false);
    if (joinInFlightQueue(state, invocation)) continue;
    invocation.handlerBucket = handlerBucket;
    if (handlerBucket === undefined && invocation.target.scope === undefined) start(invocation);
    else joinQueue(state, invocation);
  }
  setTimers(
    state,
    ticketsIn(state).flatMap(({ places }) => places),
  );
  return { rules };
}

function byArrival(a: Ticket, b: Ticket): number {
  const due = ({ invocation }: Ticket): number => Math.max(invocation.createdAt, invocation.dueAt);
  const [one, other] = [a, b].map(({ places, line }) => `${places.at(-2)} ${line}`) as [string, string];
  return due(a) - due(b) || (one === other ? a.arrival - b.arrival : one < other ? -1 : 1);
}

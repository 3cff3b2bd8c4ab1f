/**
 * Models concurrency limits and rate limits (docs/internals/decisions/flow-control.md; docs/concepts/glossary.md "limit bucket", "limit
 * rule", "ready"). The model has no counters and recounts running and waiting invocations each time. It stores only the
 * debts of rate limits and the due times of their timers.
 */

import type { RateLimit } from "@holdfast/protocol";

import { IN_FLIGHT, limitsOf, prefixes, scopeBuckets } from "./limit-rules.ts";
import type { ModelDebt, ModelInvocation, ModelState } from "./model-state.ts";

/** How late a rate-limit timer may fire without reducing the number of starts allowed. */
const LATE_MS = 100;

export function bucketsOf({ target, handlerBucket }: ModelInvocation): string[] {
  return [...prefixes(handlerBucket), ...scopeBuckets(target)];
}

/** Returns true if the invocation holds a concurrency slot, because it is running or is about to be retried. */
export function takesSlot(invocation: ModelInvocation): boolean {
  const { status, isRetriedSoon } = invocation;
  return (
    bucketsOf(invocation).length > 0 && (status === "running" || (status === "backing-off" && isRetriedSoon))
  );
}

/** Counts the invocations that hold a slot in this scope bucket while they are waiting for a slot in their handler's bucket. */
function holdersIn(state: ModelState, bucket: string): number {
  const holders = [...state.invocations.values()].filter(({ claim }) => claim?.holdsSlots === true);
  return holders.filter(({ target }) => scopeBuckets(target).includes(bucket)).length;
}

export function inFlightBucketsOf({ inFlightSlot }: ModelInvocation): string[] {
  return prefixes(inFlightSlot);
}

export function slotsTakenIn(state: ModelState, bucket: string): number {
  if (bucket.startsWith(IN_FLIGHT))
    return [...state.invocations.values()].filter((each) => inFlightBucketsOf(each).includes(bucket)).length;
  const running = [...state.invocations.values()].filter(takesSlot);
  return running.filter((each) => bucketsOf(each).includes(bucket)).length + holdersIn(state, bucket);
}

/**
 * Returns the debt, scaled so that one start costs `periodMs`. A debt that accrued under an earlier rule is capped at the
 * new burst size.
 */
function owed(debt: ModelDebt | undefined, { periodMs, burst }: RateLimit): number {
  if (debt === undefined) return 0;
  const amount =
    debt.rate.periodMs === periodMs ? debt.amount : Math.ceil((debt.amount / debt.rate.periodMs) * periodMs);
  return Math.min(amount, burst * periodMs);
}

/**
 * Returns true if the bucket is not paused and its rate limit allows a start. The debt is updated only when an invocation
 * starts or the bucket's timer fires, so elapsed time alone does not change the result.
 */
export function allowsStart(state: ModelState, bucket: string): boolean {
  const { rate, concurrency } = limitsOf(state, bucket);
  if (rate === undefined || concurrency === 0) return concurrency > 0;
  return (
    owed(state.debts.get(bucket), rate) + (1 + holdersIn(state, bucket)) * rate.periodMs <=
    rate.burst * rate.periodMs
  );
}

export function isOpen(state: ModelState, bucket: string): boolean {
  return allowsStart(state, bucket) && slotsTakenIn(state, bucket) < limitsOf(state, bucket).concurrency;
}

export function areOpen(state: ModelState, buckets: readonly string[]): boolean {
  return buckets.every((bucket) => isOpen(state, bucket));
}

/** Charges a start to the invocation's rate limits. Every attempt counts, including retries and attempts after a suspension. */
export function countStart(state: ModelState, invocation: ModelInvocation): void {
  for (const bucket of bucketsOf(invocation)) {
    const { rate } = limitsOf(state, bucket);
    if (rate === undefined) continue;
    const debt = state.debts.get(bucket);
    const paid = (state.now - (debt?.at ?? state.now)) * rate.limit;
    const left = paid === 0 ? owed(debt, rate) : Math.max(0, owed(debt, rate) - paid);
    state.debts.set(bucket, {
      amount: left + rate.periodMs,
      at: state.now,
      rate,
      due: debt?.due ?? Infinity,
    });
    setTimers(state, [bucket]);
  }
}

/**
 * Sets each bucket's timer to the time when the next start is allowed. If a start is already allowed, sets it to the time
 * when the debt is paid off. A timer is never postponed.
 */
export function setTimers(state: ModelState, buckets: Iterable<string>): void {
  for (const bucket of buckets) {
    const debt = state.debts.get(bucket);
    if (debt === undefined) continue;
    const rate = limitsOf(state, bucket).rate ?? debt.rate;
    const amount = owed(debt, rate);
    const capacity = Math.max(0, rate.burst - 1 - holdersIn(state, bucket)) * rate.periodMs;
    if (amount <= 0) state.debts.delete(bucket);
    else
      debt.due = Math.min(
        debt.due,
        debt.at + Math.ceil((amount - (amount > capacity ? capacity : 0)) / rate.limit),
      );
  }
}

/** Fires a bucket's timer and reduces its debt. Returns false if the bucket has no such timer. */
export function payDebt(state: ModelState, bucket: string, due: number): boolean {
  const debt = state.debts.get(bucket);
  if (debt?.due !== due || due > state.now) return false;
  const rate = limitsOf(state, bucket).rate ?? debt.rate;
  const least = -Math.min(rate.periodMs - 1, LATE_MS * rate.limit);
  const amount = Math.max(least, owed(debt, rate) - (state.now - debt.at) * rate.limit);
  state.debts.set(bucket, { amount, at: state.now, rate, due: Infinity });
  return true;
}

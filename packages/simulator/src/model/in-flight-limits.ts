/** Models which in-flight slots an invocation needs and holds (docs/reference/flow-control.md "In-flight limits"). */

import type { RecordBody } from "@holdfast/engine";

import { openCalls } from "./call-state.ts";
import { areOpen } from "./limit-buckets.ts";
import { handlerBucketFor, inFlightBucket, limitsOf, prefixes, scopeBuckets, SCOPES } from "./limit-rules.ts";
import type { ModelInvocation, ModelState } from "./model-state.ts";

/** Returns the slots that the rules require, in the order in which they are taken. */
function requiredSlots(state: ModelState, { target }: ModelInvocation): string[] {
  const limited = (subject: string): string[] =>
    limitsOf(state, inFlightBucket(subject)).concurrency < Infinity ? [`${inFlightBucket(subject)}/*`] : [];
  const named = (name: string): string[] => limited(`handler:${target.service}/${name}`);
  if (target.kind === "shared") return named(target.handler);
  return [
    ...scopeBuckets(target).flatMap((bucket) => limited(bucket.slice(SCOPES.length + 1))),
    ...named("*"),
    ...[...named(`${target.key}/*`), ...named(target.handler)].slice(0, 1),
  ];
}

export function usableSlots({ callerSlots = [], inFlightSlots = [] }: ModelInvocation): string[] {
  return [...callerSlots, ...inFlightSlots];
}

function missingSlots(state: ModelState, invocation: ModelInvocation): string[] {
  return requiredSlots(state, invocation).filter((slot) => !usableSlots(invocation).includes(slot));
}

function isNew({ attempt, unreachedAttempts = 0 }: ModelInvocation): boolean {
  return attempt === unreachedAttempts;
}

/** Returns the slot for which the invocation must wait. A started invocation never waits, and a pause comes first. */
export function neededSlot(state: ModelState, invocation: ModelInvocation): string | undefined {
  const { target } = invocation;
  const [slot] = isNew(invocation) ? missingSlots(state, invocation) : [];
  if (slot === undefined) return undefined;
  const buckets = [...prefixes(handlerBucketFor(state, target)), ...scopeBuckets(target)];
  return buckets.some((bucket) => limitsOf(state, bucket).concurrency === 0) ? undefined : slot;
}

export function takeSlot(invocation: ModelInvocation, slot: string): void {
  (invocation.inFlightSlots ??= []).push(slot);
}

export function takeFreeSlots(state: ModelState, invocation: ModelInvocation): void {
  const slot = neededSlot(state, invocation);
  if (slot === undefined || !areOpen(state, prefixes(slot))) return;
  if ([...state.invocations.values()].some(({ handlerBucket }) => handlerBucket === slot)) return;
  takeSlot(invocation, slot);
  takeFreeSlots(state, invocation);
}

export function keepSlotsBefore(state: ModelState, invocation: ModelInvocation, slot: string): void {
  const required = requiredSlots(state, invocation);
  const earlier = required.slice(0, required.indexOf(slot));
  invocation.inFlightSlots = (invocation.inFlightSlots ?? []).filter((each) => earlier.includes(each));
}

/** An invocation that started before a rule takes its slot regardless of the limit, but not during a call. */
export function countIfStarted(state: ModelState, invocation: ModelInvocation): void {
  if (isNew(invocation) || invocation.status === "completed") return;
  for (const slot of missingSlots(state, invocation))
    if (openCalls(invocation).length === 0) takeSlot(invocation, slot);
}

export function countInFlightRecord(
  state: ModelState,
  { ids, finishedVersion = 0 }: Extract<RecordBody, { kind: "count-in-flight" }>,
): void {
  for (const invocation of state.invocations.values())
    if (ids.includes(invocation.id)) countIfStarted(state, invocation);
  for (const [pattern, version] of state.pendingCounts)
    if (version <= finishedVersion) state.pendingCounts.delete(pattern);
}

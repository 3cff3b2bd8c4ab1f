/** Models which in-flight slot an invocation needs and holds (docs/reference/flow-control.md "In-flight limits"). */

import type { RecordBody } from "@holdfast/engine";

import { areOpen } from "./limit-buckets.ts";
import { handlerBucketFor, inFlightBucket, limitsOf, prefixes, scopeBuckets } from "./limit-rules.ts";
import type { ModelInvocation, ModelState } from "./model-state.ts";

function missingSlot(state: ModelState, { target, inFlightSlot }: ModelInvocation): string | undefined {
  const bucket = inFlightBucket(`handler:${target.service}/${target.handler}`);
  return inFlightSlot === undefined && limitsOf(state, bucket).concurrency < Infinity
    ? `${bucket}/*`
    : undefined;
}

function isNew({ attempt, unreachedAttempts = 0 }: ModelInvocation): boolean {
  return attempt === unreachedAttempts;
}

/** Returns the slot for which the invocation must wait. A started invocation never waits, and a pause comes first. */
export function neededSlot(state: ModelState, invocation: ModelInvocation): string | undefined {
  const { target } = invocation;
  const slot = isNew(invocation) ? missingSlot(state, invocation) : undefined;
  if (slot === undefined) return undefined;
  const buckets = [...prefixes(handlerBucketFor(state, target)), ...scopeBuckets(target)];
  return buckets.some((bucket) => limitsOf(state, bucket).concurrency === 0) ? undefined : slot;
}

export function takeFreeSlot(state: ModelState, invocation: ModelInvocation): void {
  const slot = neededSlot(state, invocation);
  if (slot === undefined || !areOpen(state, prefixes(slot))) return;
  if ([...state.invocations.values()].some(({ handlerBucket }) => handlerBucket === slot)) return;
  invocation.inFlightSlot = slot;
}

/** An invocation that started before a rule takes its slot regardless of the limit. */
export function countIfStarted(state: ModelState, invocation: ModelInvocation): void {
  if (isNew(invocation) || invocation.status === "completed") return;
  invocation.inFlightSlot ??= missingSlot(state, invocation);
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

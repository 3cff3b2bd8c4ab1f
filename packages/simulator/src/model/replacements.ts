/**
 * Models whether a newer call with `singleton: "replace"` has replaced an invocation's work. A singleton remembers the latest
 * replacement in its group when it joins, and keeps it after a failure, because it may be restarted.
 */

import { groupOf, type ModelInvocation, type ModelState } from "./model-state.ts";

export function recordReplacement(state: ModelState, invocation: ModelInvocation): void {
  state.replacements.set(groupOf(invocation), latestReplacement(state, invocation) + 1);
}

/** Call this when an invocation becomes due or completes. A grouped call stays a member while it could need a restart. */
export function updateMembership(state: ModelState, invocation: ModelInvocation): void {
  const { endedAs = "" } = invocation;
  if (!isGrouped(invocation) || ["succeeded", "replaced", "dropped"].includes(endedAs))
    delete invocation.seenReplacement;
  else invocation.seenReplacement ??= latestReplacement(state, invocation);
}

export function hasNewerReplacement(state: ModelState, invocation: ModelInvocation): boolean {
  const { seenReplacement, queueing } = invocation;
  if (queueing.singleton === undefined) return false;
  return seenReplacement !== undefined && seenReplacement !== latestReplacement(state, invocation);
}

function latestReplacement(state: ModelState, invocation: ModelInvocation): number {
  return state.replacements.get(groupOf(invocation)) ?? 0;
}

export function isGrouped({ queueing }: ModelInvocation): boolean {
  return queueing.singleton !== undefined || (queueing.debounceMs ?? 0) > 0;
}

/** Call this when a debounced call is accepted. */
export function markEarlierDebounced(state: ModelState, invocation: ModelInvocation): void {
  for (const each of state.invocations.values())
    if (each !== invocation && (each.queueing.debounceMs ?? 0) > 0 && groupOf(each) === groupOf(invocation))
      each.hasNewerDebounced = true;
}

/**
 * Models `cancelOn` (docs/reference/stopping.md#business-keys). The model has no index: every event is compared with every
 * invocation, in the record that stores the event.
 */

import { cancelOnOf, hasCancelEvent } from "./cancel-keys.ts";
import { cancel } from "./lifecycle.ts";
import type { ModelInvocation, ModelState } from "./model-state.ts";
import type { ModelEvent } from "./stream-state.ts";

/** Returns true if an event cancelled the invocation. */
export function cancelIfMatched(state: ModelState, invocation: ModelInvocation): boolean {
  const { cancelKey, status } = invocation;
  if (cancelKey === undefined || status === "completed" || !hasCancelEvent(state, invocation)) return false;
  invocation.cancelKey = { ...cancelKey, appliedUpTo: state.eventPosition };
  state.affected.add(invocation.id);
  cancel(state, invocation);
  return true;
}

export function applyCancelEvent(state: ModelState, { name, key, scope }: ModelEvent): void {
  if (key === "") return;
  for (const [batchName, batch] of state.batches) {
    if ((batch.target.scope ?? "") !== scope || !cancelOnOf(state, batch.target).includes(name)) continue;
    const events = batch.events.filter((event) => event.key !== key);
    state.batches.set(batchName, { ...batch, events });
    if (events.length > 0) continue;
    state.batches.delete(batchName);
    state.clearTimers(({ id }) => id === batchName);
  }
  for (const invocation of state.invocations.values()) cancelIfMatched(state, invocation);
}

/**
 * A restart whose kept work depends on state is checked when it gets its lock, and stops if that state has changed. A later restart
 * that is queued behind it would then overtake its work, so a repair queues none.
 */

import { type Invocation, isOutdatedRestart, latestRestartId, type Tables } from "@holdfast/engine";

/** Returns true if the invocation is a restart that can still stop at its lock. `changed` is set when it gets the lock. */
export function mayStopAtLock({ status, attempt, inherited }: Readonly<Invocation>): boolean {
  const state = inherited?.state;
  if (status === "completed" || attempt > 0 || state === undefined || state.rereads) return false;
  return state.expected.some((each) => !("isUnread" in each) && (state.changed?.includes(each.name) ?? true));
}

/** Returns true if the latest restart of a failure has stopped at its lock, or still can. */
export function isRestartUncertain({ invocations }: Tables, id: string): boolean {
  const row = invocations.get(id);
  const restartId = row && latestRestartId(row);
  const restart = restartId === undefined ? undefined : invocations.get(restartId);
  return restart !== undefined && (isOutdatedRestart(restart) || mayStopAtLock(restart));
}

/** Finds attempts that must end early so that a rate limit or pause applies to the handler's next action. */
import { isMetered, findPauseRules, type Tables } from "@holdfast/engine";
import { MessageType } from "@holdfast/protocol";

import type { FailureMessage } from "./attempt-session.ts";

/**
 * Returns true if a step has failed and the SDK would retry it within the same attempt, bypassing the rate limit. The caller
 * then drains the attempt, which defers the retry to the next attempt. This is needed only for attempts that started before
 * the rate limit was set, because later attempts start with `isMetered` set.
 */
export function mustRequeueRetry(tables: Tables, id: string, failures: readonly FailureMessage[]): boolean {
  if (failures.length === 0 || failures.at(-1)?.type !== MessageType.RunAttemptFailed) return false;
  const row = tables.invocations.get(id);
  return row?.status === "running" && isMetered(tables, row.target);
}

export function isHeldByPause(tables: Tables, id: string): boolean {
  const row = tables.limits.hasPauses ? tables.invocations.get(id) : undefined;
  return row !== undefined && findPauseRules(tables, row.target).length > 0;
}

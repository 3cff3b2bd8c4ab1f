/** Finds attempts that have to end early, so that what their handlers do next waits for a rate or a pause. */
import { isMetered, pausesOf, type Tables } from "@holdfast/engine";
import { MessageType } from "@holdfast/protocol";

import type { FailureMessage } from "./attempt-session.ts";

/**
 * True if a step has failed that its SDK would try again within the attempt, where no rate counts it. A draining attempt leaves the try to
 * the next one. This is for attempts that are older than the rule: the others were told `isMetered`.
 */
export function mustRetryInTurn(tables: Tables, id: string, failures: readonly FailureMessage[]): boolean {
  if (failures.length === 0 || failures.at(-1)?.type !== MessageType.RunAttemptFailed) return false;
  const row = tables.invocations.get(id);
  return row?.status === "running" && isMetered(tables, row.target);
}

export function isHeldByPause(tables: Tables, id: string): boolean {
  const row = tables.limits.hasPauses ? tables.invocations.get(id) : undefined;
  return row !== undefined && pausesOf(tables, row.target).length > 0;
}

/** Models the longer retention of failures (docs/concepts/invocation-lifecycle.md). */

import { readCancelReason } from "@holdfast/protocol";

import { findContinuation } from "./continuations.ts";
import { summarizeEnding } from "./endings.ts";
import type { ModelInvocation, ModelState } from "./model-state.ts";

/**
 * Failures, failed cleanups, the callees that their callers cancelled, and the restarts of anything but a workflow are kept
 * for a week.
 */
export function isNeededForRestart(invocation: ModelInvocation): boolean {
  const { source, target, result, cancelReason } = invocation;
  if (source.kind === "restart" && target.kind !== "run") return true;
  if (result?.kind !== "failure") return false;
  if ((readCancelReason(result.failure) ?? cancelReason) === "caller") return true;
  return invocation.hasFailedCleanup === true || summarizeEnding(invocation) === "failed";
}

/** Returns true if a failure is kept only until its key is used again. */
export function hasReleasedKey(state: ModelState, invocation: ModelInvocation): boolean {
  return invocation.isKeyReleased === true && findContinuation(state, invocation) === undefined;
}

/** Keeps the originals through which an idempotency key reaches a completed restart. */
export function keepOriginals(state: ModelState, restart: ModelInvocation, until: number): void {
  const original = state.invocations.get(restart.source.id);
  if (restart.inheritsKey !== true || original?.restartedAs !== restart.id) return;
  const { journalUntil, keptUntil, outlivesKey = false } = original;
  original.keptUntil = until;
  // Only a journal that outlives its key is extended with the key.
  original.journalUntil = outlivesKey
    ? Math.max(journalUntil, original.keptUntil)
    : Math.min(journalUntil, keptUntil);
  delete original.isKeyReleased;
  state.affected.add(original.id);
  keepOriginals(state, original, until);
}

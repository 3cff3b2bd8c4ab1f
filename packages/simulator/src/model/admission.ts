/**
 * Models what happens to a call before it is queued (docs/guides/flow-control.md): first the delay and debounce, then its group's
 * singleton rule, and then the deadline by which it must start.
 */

import { holdIfBlocked, isOvertaken } from "./continuations.ts";
import { setDeadline } from "./deadlines.ts";
import { engineFailure } from "./formatting.ts";
import { cancel, complete, start } from "./lifecycle.ts";
import { clampDueTime, findGroupMember, type ModelInvocation, type ModelState } from "./model-state.ts";
import {
  hasNewerReplacement,
  recordReplacement,
  updateMembership,
  markEarlierDebounced,
} from "./replacements.ts";

/**
 * Returns the time at which a new call is due. If the call is debounced, it supersedes the debounced call that is waiting in
 * its group.
 */
export function debounced(state: ModelState, invocation: ModelInvocation, startAt: number): number {
  const { debounceMs = 0, debounceMaxMs = Infinity } = invocation.queueing;
  if (debounceMs === 0 || invocation.source.kind === "restart") return startAt;
  markEarlierDebounced(state, invocation);
  let older = findGroupMember(state, invocation, "debounced");
  // Once the series has lasted `debounceMax`, a call with a delay starts a new series. The call that is already waiting
  // keeps its start time.
  if (older !== undefined && startAt > state.now && state.now - (older.seriesSince ?? 0) >= debounceMaxMs) {
    older.role = undefined;
    older = undefined;
  }
  invocation.role = "debounced";
  invocation.seriesSince = older?.seriesSince ?? state.now;
  if (older !== undefined) supersede(state, older);
  return Math.max(startAt, Math.min(state.now + debounceMs, invocation.seriesSince + debounceMaxMs));
}

/** Supersedes a call that would otherwise supersede the replacement of its sender, and returns true if it did. */
export function supersedeIfObsolete(
  state: ModelState,
  invocation: ModelInvocation,
  startAt: number,
): boolean {
  const sender = findGroupMember(state, invocation, "active");
  if (sender?.id !== invocation.source.id || sender.cancel === "none") return false;
  const isDelayed = startAt > state.now && (invocation.queueing.debounceMs ?? 0) === 0;
  const waiting =
    findGroupMember(state, invocation, "delayed") ??
    (isDelayed ? findGroupMember(state, invocation, "next") : undefined);
  if (waiting === undefined || waiting.source.id === sender.id) return false;
  supersede(state, invocation);
  return true;
}

/** Applies a call's own `singleton: "replace"` on acceptance. Without a delay, only a delayed call is replaced this early. */
export function replaceEarlier(state: ModelState, invocation: ModelInvocation, isDelayed: boolean): void {
  invocation.isDelayedReplacement = isDelayed;
  for (const role of isDelayed ? (["delayed", "debounced", "next"] as const) : (["delayed"] as const)) {
    const older = findGroupMember(state, invocation, role);
    if (older === undefined) continue;
    older.isReplaced = true;
    supersede(state, older);
  }
  const active = findGroupMember(state, invocation, "active");
  if (!isDelayed || active?.id === invocation.source.id) return;
  recordReplacement(state, invocation);
  if (active === undefined) return;
  const { expireAfterMs: _, ...unexpiring } = invocation.queueing;
  if (active.expiresAt === undefined) invocation.queueing = unexpiring;
  active.isReplaced = true;
  if (active.cancel === "none") cancel(state, active);
}

export function becomeDue(state: ModelState, invocation: ModelInvocation): void {
  if (invocation.isContinuation === true) {
    if (hasNewerReplacement(state, invocation) || invocation.hasNewerDebounced === true)
      return cancel(state, invocation);
    if (holdIfBlocked(state, invocation)) return;
  }
  setDeadline(state, invocation, invocation.queueing.timeoutMs);
  const { singleton, expireAfterMs } = invocation.queueing;
  const active = findGroupMember(state, invocation, "active");
  const next = findGroupMember(state, invocation, "next");
  const isExempt = singleton === "replace" && active !== undefined && active.expiresAt === undefined;
  invocation.role = undefined;
  if (
    singleton === "replace" &&
    invocation.isContinuation !== true &&
    (invocation.isNextRun !== true || active !== undefined)
  )
    recordReplacement(state, invocation);
  updateMembership(state, invocation);
  if (singleton === undefined || active === undefined) {
    if (singleton !== undefined) invocation.role = "active";
    start(state, invocation);
  } else if (singleton === "drop") complete(state, invocation, engineFailure(409, "dropped"), "dropped");
  else {
    invocation.role = "next";
    invocation.status = "ready";
    if (next !== undefined) supersede(state, next);
    if (active.cancel === "none") cancel(state, active);
  }
  if (expireAfterMs === undefined || isExempt || invocation.attempt > 0 || invocation.status === "completed")
    return;
  if (expireAfterMs === 0) return expireWaiting(state, invocation);
  const due = clampDueTime(state.now + expireAfterMs);
  invocation.expiresAt = due;
  state.setTimer({ kind: "expiry", id: invocation.id, completionId: 0, due: [due, due] });
}

/** Supersedes a call that a restart makes again, if the original call is no longer wanted. Returns true if it did. */
export function supersedeIfRepeatedLate(state: ModelState, invocation: ModelInvocation): boolean {
  const original = state.invocations.get(invocation.inherited?.repeats ?? "");
  const isLate =
    original !== undefined && (isOvertaken(state, original) || original.hasNewerDebounced === true);
  if (isLate) complete(state, invocation, engineFailure(412, "restart-unsafe"), "replaced");
  return isLate;
}

function supersede(state: ModelState, invocation: ModelInvocation): void {
  complete(state, invocation, engineFailure(409, "superseded"), "replaced");
}

export function expireWaiting(state: ModelState, invocation: ModelInvocation): void {
  complete(state, invocation, engineFailure(429, "queue-expired"), "failed");
}

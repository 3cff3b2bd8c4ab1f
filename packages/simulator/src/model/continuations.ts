/**
 * Models a restart from the failed step, which continues its original (docs/reference/restarts.md). Rules:
 *
 * - The original's idempotency key, cancellations and named signals reach the restart.
 * - The restart joins the original's singleton group, but never replaces or drops a call.
 * - The restart is held until the original's failure handler has completed and its group has no active call.
 * - The held restarts of an object key or a group start in order. A timer resumes the first one.
 */

import { objectName } from "../object-name.ts";
import { hasCancelEvent } from "./cancel-keys.ts";
import { findSuccessor } from "./inheritance.ts";
import { remoteOwnerOf, send } from "./links.ts";
import { findGroupMember, groupOf, type ModelInvocation, type ModelState } from "./model-state.ts";
import type { MessageOf } from "./partition-state.ts";
import { hasNewerReplacement, updateMembership, isGrouped } from "./replacements.ts";
import { topicName } from "./stream-state.ts";

/** The completion id under which a restart waits for a failure handler. */
export const HANDLER_WAIT = 0;

export function continueWork(
  state: ModelState,
  original: ModelInvocation,
  restart: ModelInvocation,
  handlerId: string | undefined,
): void {
  const { singleton, debounceMs = 0, group } = original.queueing;
  restart.isContinuation = true;
  if (hasIdempotencyKey(original)) restart.inheritsKey = true;
  if (isGrouped(original))
    restart.queueing = {
      ...restart.queueing,
      ...(singleton && { singleton }),
      ...(debounceMs > 0 && { debounceMs }),
      ...(group !== undefined && { group }),
    };
  updateMembership(state, restart);
  if (handlerId === undefined) return;
  const waiter = { kind: "attach", id: restart.id, completionId: HANDLER_WAIT } as const;
  const to = remoteOwnerOf(state, handlerId);
  const handler = state.invocations.get(handlerId);
  if (to !== undefined)
    send(state, to, { kind: "lookup", id: handlerId, requester: { ...waiter, request: "" } });
  else if (handler === undefined || handler.status === "completed") return;
  else handler.waiters.push(waiter);
  restart.startsAfter = handlerId;
}

export function hasIdempotencyKey({ idempotencyKey, inheritsKey }: ModelInvocation): boolean {
  return idempotencyKey !== undefined || inheritsKey === true;
}

/** Returns the id of the last restart that continues an invocation's work, or `id` if there is none. */
export function continuedAs(state: ModelState, id: string): string {
  const next = state.invocations.get(state.invocations.get(id)?.restartedAs ?? "");
  if (next === undefined || next.isOutdated === true) return id;
  return next.isContinuation === true || next.inherited?.takesSignals === true
    ? continuedAs(state, next.id)
    : id;
}

/** Returns the IDs of the invocations whose sends a restart regards as its own. */
export function originalsOf(state: ModelState, restart: ModelInvocation): string[] {
  const ids = restart.seedId.split(".", 1);
  let source: ModelInvocation["source"] | undefined = restart.source;
  for (; source?.kind === "restart"; source = state.invocations.get(source.id)?.source) ids.push(source.id);
  return ids;
}

/** Returns the invocation whose outcome an attach receives. */
export function lookupTarget(
  state: ModelState,
  { id, wantsNewest, originals = [] }: Pick<MessageOf<"lookup">, "id" | "wantsNewest" | "originals">,
): string {
  const source = state.invocations.get(id)?.source;
  if (source?.kind === "invocation" && originals.includes(source.id)) return continuedAs(state, id);
  return wantsNewest === true ? continuedAs(state, id) : id;
}

/** Returns the unfinished restart that continues a completed invocation, if there is one. */
export function findContinuation(state: ModelState, original: ModelInvocation): ModelInvocation | undefined {
  const last = state.invocation(continuedAs(state, original.id));
  return last === original || last.status === "completed" ? findSuccessor(state, original) : last;
}

/** Returns true if a failed invocation would have been stopped by now, had it still been in flight. */
export function isOvertaken(state: ModelState, failed: ModelInvocation): boolean {
  let first = failed;
  while (
    first.source.kind === "restart" &&
    (state.invocations.get(first.source.id)?.acceptanceNumber ?? Infinity) <= first.acceptanceNumber
  )
    first = state.invocation(first.source.id);
  return (
    hasStop(state, failed) ||
    (failed.source.kind === "restart" && hasStop(state, state.invocation(continuedAs(state, first.id))))
  );
}

function hasStop(state: ModelState, failed: ModelInvocation): boolean {
  if (failed.result?.kind !== "failure") return false;
  const { key = "", events = [], appliedUpTo = 0 } = failed.cancelKey ?? {};
  const hasExpiredEvent = events.some(
    ({ name, after }) =>
      (state.expiredEvents.get(topicName(name, key, failed.target.scope ?? "")) ?? 0) >
      Math.max(after, appliedUpTo),
  );
  return (
    failed.isCancelRequested === true ||
    hasExpiredEvent ||
    hasCancelEvent(state, failed) ||
    hasNewerReplacement(state, failed)
  );
}

// -- Held restarts --

function queueOf(invocation: ModelInvocation): string {
  if (invocation.target.kind === "exclusive") return objectName(invocation.target);
  return isGrouped(invocation) ? groupOf(invocation) : invocation.id;
}

function firstHeld(state: ModelState, invocation: ModelInvocation): ModelInvocation | undefined {
  return state.heldRestarts
    .flatMap((id) => state.invocations.get(id) ?? [])
    .find((each) => queueOf(each) === queueOf(invocation));
}

/** Returns true if an earlier held restart or an active singleton precedes the invocation, or a restart of it. */
export function isBlocked(state: ModelState, invocation: ModelInvocation): boolean {
  if ((firstHeld(state, invocation) ?? invocation) !== invocation) return true;
  return (
    invocation.queueing.singleton !== undefined && findGroupMember(state, invocation, "active") !== undefined
  );
}

/** Holds or releases a restart that is due. Returns true if it is held. */
export function holdIfBlocked(state: ModelState, restart: ModelInvocation): boolean {
  const wasHeld = state.heldRestarts.includes(restart.id);
  const isHeld = restart.startsAfter !== undefined || isBlocked(state, restart);
  if (isHeld) restart.status = "ready";
  if (isHeld && !wasHeld) state.heldRestarts.push(restart.id);
  if (wasHeld && !isHeld) resumeNextHeld(state, restart);
  state.affected.add(restart.id);
  return isHeld;
}

/** Call this when an invocation completes or is no longer held. */
export function resumeNextHeld(state: ModelState, invocation: ModelInvocation): void {
  if (!state.heldRestarts.includes(invocation.id) && invocation.queueing.singleton === undefined) return;
  state.heldRestarts = state.heldRestarts.filter((id) => id !== invocation.id);
  const next = firstHeld(state, invocation);
  if (next !== undefined) resume(state, next);
}

export function endHandlerWait(state: ModelState, id: string): void {
  const restart = state.invocations.get(id);
  if (restart === undefined) return;
  delete restart.startsAfter;
  if (state.heldRestarts.includes(id)) resume(state, restart);
}

function resume(state: ModelState, restart: ModelInvocation): void {
  if (restart.status !== "ready") return;
  restart.status = "scheduled";
  state.affected.add(restart.id);
  state.setTimer({ kind: "start", id: restart.id, completionId: 0, due: [state.now, state.now] });
}

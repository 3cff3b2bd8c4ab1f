/**
 * Models how callees end with their caller (docs/reference/stopping.md). Rules:
 *
 * - Cancelling a call cancels its callee, unless the callee is shared or detached. In that case, only the call fails.
 * - A failed invocation cancels all of its calls, and waits until none is open.
 * - A cancelled call that is part of a cycle of waits fails without waiting for its callee.
 */

import { type CancelReason, type Failure } from "@holdfast/protocol";

import { markCancelled, modeOf, openCalls, setEndingTimer, waitedFor, waitsOf } from "./call-state.ts";
import { calleeToCancel, cancel, complete, endWait, release, suspendFailed } from "./lifecycle.ts";
import { remoteOwnerOf, requestOf, send } from "./links.ts";
import type { ModelInvocation, ModelState } from "./model-state.ts";
import type { MessageOf } from "./partition-state.ts";
import { defer, type Task } from "./tasks.ts";

/** Runs a `cancel` task in the current record. */
export function cancelNow(state: ModelState, task: Task, reason: CancelReason): void {
  const to = remoteOwnerOf(state, task.subject);
  if (to !== undefined) return send(state, to, { kind: "task", task, reason });
  const callee = calleeToCancel(state, task, reason);
  if (callee !== undefined) cancel(state, callee, "", reason);
}

export function cancelCall(
  state: ModelState,
  caller: ModelInvocation,
  id: number,
  reason: CancelReason,
): void {
  if (openCalls(caller).includes(id)) cancelNow(state, markCancelled(caller, id), reason);
}

export function cancelCalls(
  state: ModelState,
  caller: ModelInvocation,
  matches: (id: number) => boolean,
): void {
  const ids = openCalls(caller).filter((id) => modeOf(caller, id) !== "cancelled" && matches(id));
  defer(
    state,
    ids.map((id) => markCancelled(caller, id)),
  );
}

/** `next` is the completion id of the `EndCalls` command, or the failure that the engine records after the wait. */
export function beginEnding(state: ModelState, caller: ModelInvocation, next: number | Failure): void {
  caller.ending = { next, since: state.now, isWaiting: true };
  cancelCalls(state, caller, () => true);
  if (openCalls(caller).length === 0) endWait(state, caller);
  else scheduleProbe(state, caller);
}

export function failAfterCallees(state: ModelState, caller: ModelInvocation, failure: Failure): void {
  if (caller.ending?.isWaiting === true) caller.ending.next = failure;
  else if (caller.ending === undefined && openCalls(caller).some((id) => modeOf(caller, id) !== "plain"))
    beginEnding(state, caller, failure);
  else return complete(state, caller, { kind: "failure", failure });
  suspendFailed(state, caller);
}

export function scheduleProbe(state: ModelState, caller: ModelInvocation): void {
  if (state.placement === undefined || caller.ending?.isWaiting !== true) return;
  const half = Math.floor((state.now - caller.ending.since) / 2);
  setEndingTimer(state, caller, Math.min(300_000, Math.max(1_000, half)));
}

export function fireEnding(state: ModelState, caller: ModelInvocation): void {
  const { ending, id: source, cancelReason, waiters, target } = caller;
  if (ending?.isWaiting === false && typeof ending.next !== "number")
    return complete(state, caller, { kind: "failure", failure: ending.next });
  const isCovered =
    cancelReason === "caller" &&
    waiters.every(({ id }) => id === caller.source.id) &&
    target.kind !== "exclusive";
  const ids = isCovered ? [] : openCalls(caller).filter((id) => requestOf(caller, id) === undefined);
  defer(
    state,
    ids.map((number) => ({ kind: "probe", subject: caller.targets.get(number) ?? "", source, number })),
  );
  scheduleProbe(state, caller);
}

/** Continues a search from a cancelled callee to its caller. Runs are too small to reach the limits of a search. */
export function probe(state: ModelState, message: MessageOf<"wait-probe">): void {
  const { call, visited } = message;
  const [id, ahead] = [message.ahead.at(-1), message.ahead.slice(0, -1)];
  if (id === undefined) return;
  if (visited.includes(id)) return probe(state, { ...message, ahead });
  const to = remoteOwnerOf(state, id);
  if (to !== undefined) return send(state, to, message);
  const invocation = state.invocations.get(id);
  if (id !== call.source) {
    const next = invocation === undefined ? [] : waitedFor(state, invocation, call.source);
    return probe(state, { ...message, ahead: [...ahead, ...next], visited: [...visited, id] });
  }
  if (invocation === undefined || !openCalls(invocation).includes(call.number)) return;
  if (modeOf(invocation, call.number) === "cancelled") release(state, call);
}

/** Releases the first link of a chain that consists of cancelled calls. Returns false if there is none. */
export function breakChain(state: ModelState, chain: readonly string[]): boolean {
  return chain.some((source, at) => {
    const [caller, subject = ""] = [state.invocation(source), chain[at + 1]];
    const ids = waitsOf(caller).filter((id) => caller.targets.get(id) === subject);
    if (ids.length === 0 || ids.some((id) => modeOf(caller, id) !== "cancelled")) return false;
    for (const number of ids) release(state, { subject, source, number });
    return true;
  });
}

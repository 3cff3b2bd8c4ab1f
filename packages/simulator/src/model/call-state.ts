/** The state of an invocation's calls, on which the rules in `callees.ts` depend. */

import { CANCEL_REASON_KEY, MessageType, type CancelReason, type Result } from "@holdfast/protocol";

import { pendingCommands } from "./journal.ts";
import type { ModelInvocation, ModelState } from "./model-state.ts";
import type { ModelTask } from "./partition-state.ts";

type Task = ModelTask["task"];
export type Call = Omit<Task, "kind">;

export function cancelled(reason: CancelReason): Result {
  const metadata = reason === "request" ? {} : { metadata: [[CANCEL_REASON_KEY, reason] as const] };
  return { kind: "failure", failure: { code: 409, message: "cancelled", ...metadata } };
}

export function openCalls(caller: ModelInvocation): number[] {
  const open = pendingCommands(caller);
  return [...open.keys()].filter((id) => open.get(id)?.type === MessageType.Call && caller.targets.has(id));
}

/** A "plain" call has no cancellation rule, so it cancels its callee unconditionally. */
export function modeOf(caller: ModelInvocation, id: number): "plain" | "owned" | "cleanup" | "cancelled" {
  if (caller.cancelledCalls?.has(id) === true) return "cancelled";
  const command = pendingCommands(caller).get(id);
  if (command?.type !== MessageType.Call || command.cancellation === undefined) return "plain";
  return command.isCleanup === true ? "cleanup" : "owned";
}

export function markCancelled(caller: ModelInvocation, number: number): Task {
  (caller.cancelledCalls ??= new Set()).add(number);
  return { kind: "cancel", subject: caller.targets.get(number) ?? "", source: caller.id, number };
}

/** Returns the tasks that pass an invocation's cancellation to its callees. */
export function cancelsOf(caller: ModelInvocation): Task[] {
  return openCalls(caller).flatMap((id): Task | [] => {
    const mode = modeOf(caller, id);
    if (mode !== "plain") return mode === "cleanup" ? [] : markCancelled(caller, id);
    return { kind: "cancel", subject: caller.targets.get(id) ?? "", source: caller.id, number: 0 };
  });
}

export function isSpared(
  state: ModelState,
  callee: ModelInvocation,
  { source, number }: Omit<Call, "subject">,
): boolean {
  const others = callee.waiters.filter(({ kind, id, completionId }) =>
    kind === "call"
      ? id !== source || completionId !== number
      : id !== source && state.invocations.get(id)?.ending === undefined,
  );
  return others.length > 0 || isDetached(callee);
}

export function isDetached({ source, isSent }: ModelInvocation): boolean {
  return isSent === true || !["invocation", "restart"].includes(source.kind);
}

export function reasonOf({ number }: Task): CancelReason {
  return number === 0 ? "request" : "caller";
}

export function setEndingTimer(state: ModelState, { id }: ModelInvocation, delayMs: number): void {
  state.setTimer({ kind: "ending", id, completionId: 0, due: [state.now + delayMs, state.now + delayMs] });
}

/** Returns the completion ids of the calls and attaches for which an invocation is waiting. */
export function waitsOf(invocation: ModelInvocation): number[] {
  if (invocation.ending !== undefined) return openCalls(invocation);
  return [...pendingCommands(invocation).keys()].filter((id) => invocation.targets.has(id));
}

/** Omits the cancelled calls to `origin`. */
export function waitedFor(state: ModelState, invocation: ModelInvocation, origin?: string): string[] {
  const ids = waitsOf(invocation)
    .filter((id) => invocation.targets.get(id) !== origin || modeOf(invocation, id) !== "cancelled")
    .flatMap((id) => invocation.targets.get(id) ?? []);
  const needsLock = invocation.status === "queued" || invocation.status === "scheduled";
  const holder =
    needsLock && invocation.target.kind === "exclusive" ? state.object(invocation.target).holder : undefined;
  return holder === undefined ? ids : [...ids, holder];
}

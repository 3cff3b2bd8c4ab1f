/**
 * Models `timeout` (docs/guides/deadlines.md). Rules:
 *
 * - An invocation has the earlier of two deadlines: that of its send, from when it is due, and that of its handler.
 * - The deadline of a call cancels that call.
 * - The first deadline that reaches an invocation is delivered even after another cancellation.
 */

import {
  CANCEL_REASON_KEY,
  MessageType,
  type CallCommand,
  type OneWayCallCommand,
  type Queueing,
  type Result,
} from "@holdfast/protocol";

import { pendingCommands } from "./journal.ts";
import { queueingFor } from "./limit-rules.ts";
import { clampDueTime, type ModelInvocation, type ModelState, type ModelTimer } from "./model-state.ts";
import { usesRestateSdk } from "./services.ts";

export function isDeadlineOf({ id }: ModelInvocation, completionId: number): (timer: ModelTimer) => boolean {
  return (timer) => timer.kind === "deadline" && timer.id === id && timer.completionId === completionId;
}

/** `completionId` is 0 for the invocation's own deadline. */
export function setDeadline(
  state: ModelState,
  invocation: ModelInvocation,
  ms: number | undefined,
  completionId = 0,
): void {
  if (ms === undefined) return;
  const due = clampDueTime(state.now + ms);
  const matches = isDeadlineOf(invocation, completionId);
  if ([...state.timers.values()].some((timer) => matches(timer) && timer.due[0] <= due)) return;
  state.clearTimers(matches);
  state.setTimer({ kind: "deadline", id: invocation.id, completionId, due: [due, due] });
}

export function setCallDeadline(state: ModelState, caller: ModelInvocation, completionId: number): void {
  const command = pendingCommands(caller).get(completionId);
  if (command?.type !== MessageType.Call || command.queueing?.timeoutMs === undefined) return;
  const target = { ...command, kind: command.key === "" ? "plain" : "exclusive" } as const;
  const { debounceMs = 0, timeoutMs = 0 } = queueingFor(state, target, command.queueing);
  setDeadline(state, caller, debounceMs + timeoutMs, completionId);
}

/** A callee does not store the timeout of its call. */
export function queueingOfCallee({
  type,
  queueing = {},
}: CallCommand | OneWayCallCommand): Queueing | undefined {
  const options = Object.entries(queueing).filter(
    ([name]) => name !== "timeoutMs" || type !== MessageType.Call,
  );
  return options.length === 0 ? undefined : Object.fromEntries(options);
}

/** Restate's SDKs report no reason, so the engine adds it after a deadline. */
export function withTimeoutReason(invocation: ModelInvocation, result: Result): Result {
  if (result.kind !== "failure" || invocation.isPastDeadline !== true || !usesRestateSdk(invocation))
    return result;
  const { failure } = result;
  if (failure.code !== 409 || failure.metadata?.[0] !== undefined) return result;
  return { kind: "failure", failure: { ...failure, metadata: [[CANCEL_REASON_KEY, "timeout"]] } };
}

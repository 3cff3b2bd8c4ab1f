/**
 * The timers of `timeout` options. A handler's or a send's timer belongs to the invocation. A call's timer belongs to the caller,
 * because callers with different timeouts can share a callee.
 */
import {
  CANCEL_REASON_KEY,
  MessageType,
  type CallCommand,
  type OneWayCallCommand,
  type Queueing,
  type Result,
} from "@holdfast/protocol";

import type { Invocation } from "../../rows.ts";
import { timerDueAt } from "../../tables/tables.ts";
import { setExtras, type ApplyContext } from "../core/apply-context.ts";
import { clearTimer, setTimer, recordTimePlus } from "../core/timers.ts";
import { resolveQueueOptions } from "../limits/limit-rules.ts";

/** Sets the invocation's deadline, unless it has an earlier one. */
export function setDeadline(context: ApplyContext, row: Invocation, timeoutMs: number | undefined): void {
  if (timeoutMs === undefined) return;
  const due = recordTimePlus(context, timeoutMs);
  if (row.extras?.deadline !== undefined && timerDueAt(row.extras.deadline) <= due) return;
  clearDeadline(context, row);
  setExtras(row, { deadline: setTimer(context, due, "deadline", row.id) });
}

export function clearDeadline(context: ApplyContext, row: Invocation): void {
  if (row.extras?.deadline === undefined) return;
  clearTimer(context, row.extras.deadline);
  setExtras(row, { deadline: undefined });
}

/** Sets the deadline of a call, if the call has a timeout and is still open. */
export function setCallDeadline(context: ApplyContext, row: Invocation, command: CallCommand): void {
  const { queueing, completionId } = command;
  if (queueing?.timeoutMs === undefined) return;
  const operation = row.open.get(completionId);
  if (operation === undefined) return;
  const kind = context.tables.service(command.service)?.handlers.get(command.handler)?.kind ?? "plain";
  const debounceMs = resolveQueueOptions(context.tables, { ...command, kind }, queueing)?.debounceMs ?? 0;
  const due = recordTimePlus(context, debounceMs + queueing.timeoutMs);
  row.open.set(completionId, {
    ...operation,
    deadline: setTimer(context, due, "deadline", row.id, completionId),
  });
}

/** Removes an open operation together with its deadline. */
export function removeOpenOperation(context: ApplyContext, row: Invocation, completionId: number): void {
  const deadline = row.open.get(completionId)?.deadline;
  if (deadline !== undefined) clearTimer(context, deadline);
  row.open.delete(completionId);
}

export function calleeQueueOptions({
  type,
  queueing,
}: CallCommand | OneWayCallCommand): Queueing | undefined {
  if (queueing?.timeoutMs === undefined || type !== MessageType.Call) return queueing;
  const { timeoutMs: _timeoutMs, ...others } = queueing;
  return Object.keys(others).length === 0 ? undefined : others;
}

/** Adds the reason to the cancellation of a Restate SDK handler, which does not receive it. */
export function addCancelReasonToResult(row: Readonly<Invocation>, result: Result): Result {
  if (result.kind !== "failure" || row.extras?.isPastDeadline !== true || row.restateVersion === 0)
    return result;
  const { code, message, metadata = [] } = result.failure;
  if (code !== 409 || metadata.length > 0) return result;
  return { kind: "failure", failure: { code, message, metadata: [[CANCEL_REASON_KEY, "timeout"]] } };
}

/** Like `clearDeadline`, for a timer that has fired and therefore no longer exists. */
export function forgetFiredDeadline(row: Invocation): void {
  setExtras(row, { deadline: undefined });
}

/**
 * Makes a failed invocation cancel its calls and wait for them. The wait is over when no call is open. A call for which the
 * invocation must not wait is completed early (`detach-cancelled-call.ts`).
 */
import { type Failure } from "@holdfast/protocol";

import { must } from "../../assert.ts";
import type { WaitForCalleesState, Invocation } from "../../rows.ts";
import { markOpenCallCancelled, pendingCallCompletionIds } from "../calls/call-cancellation-modes.ts";
import {
  getCalleeWait,
  isWaitingForCallees,
  scheduleDeadlockProbe,
  suspendForCallees,
  updateCalleeWait,
  setCalleeWait,
} from "../calls/callee-wait-state.ts";
import type { ApplyContext } from "../core/apply-context.ts";
import { deferTasks } from "../core/deferred-tasks.ts";
import { releaseSlot } from "../dispatch/fair-scheduling.ts";
import { endCalleeWait } from "../journal/journal.ts";
import { completeInvocation } from "./completion.ts";
import { deadlockProbeTasks } from "./deadlock-probe.ts";

/** Cancels pending calls in slices, so that no callee starts with the lock or the slot that another one releases. */
export function cancelPendingCallees(
  context: ApplyContext,
  row: Invocation,
  completionIds: readonly number[],
): void {
  const tasks = completionIds.flatMap((id) =>
    row.open.get(id)?.mode === "cancelled" ? [] : (markOpenCallCancelled(row, id) ?? []),
  );
  deferTasks(context, tasks, { stopped: row.id });
}

export function beginCalleeWait(
  context: ApplyContext,
  row: Invocation,
  then: Pick<WaitForCalleesState, "completionId" | "failure">,
): void {
  let calls = 0;
  for (const { kind } of row.open.values()) if (kind === "call") calls += 1;
  setCalleeWait(row, { ...then, since: context.at, calls, timer: "" });
  cancelPendingCallees(context, row, pendingCallCompletionIds(context.tables, row));
  if (calls === 0) endCalleeWait(context, row);
  else scheduleDeadlockProbe(context, row);
}

/** Fails an invocation whose handler will not run again. It keeps its lock until its callees have ended. */
export function failAfterCallees(context: ApplyContext, row: Invocation, failure: Failure): void {
  if (isWaitingForCallees(row)) updateCalleeWait(row, { failure });
  else if (row.extras?.ending === undefined && [...row.open.values()].some(({ mode }) => mode !== undefined))
    beginCalleeWait(context, row, { failure });
  else return completeInvocation(context, row, { kind: "failure", failure });
  releaseSlot(context, row);
  suspendForCallees(context, row);
}

/** Fires an `ending` timer. */
export function continueCalleeWait(context: ApplyContext, id: string): void {
  const row = context.tables.invocations.edit(id);
  updateCalleeWait(row, { timer: "" });
  const { calls, failure } = getCalleeWait(row);
  context.budget -= 1;
  if (calls === 0)
    return completeInvocation(context, row, { kind: "failure", failure: must(failure, "failure") });
  deferTasks(context, deadlockProbeTasks(context.tables, row));
  scheduleDeadlockProbe(context, row);
}

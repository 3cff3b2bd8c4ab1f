/** Ends a cancelled call without waiting for its callee. The call fails as cancelled, and the callee loses its waiter. */
import { CANCEL_REASON_KEY, STEP_OUTCOME_KEY, type CancelReason, type Result } from "@holdfast/protocol";

import type { Task } from "../../deferred-task-rows.ts";
import { isWaiterStillOpen } from "../calls/call-cancellation-modes.ts";
import { runWaiterRemoval } from "../calls/waiters.ts";
import type { ApplyContext } from "../core/apply-context.ts";
import { deliverResult } from "../journal/result-delivery.ts";
import { sendTaskToOwner } from "../partitions/remote-tasks.ts";

export function cancelledResult(reason: CancelReason): Result {
  const metadata = reason === "request" ? {} : { metadata: [[CANCEL_REASON_KEY, reason] as const] };
  return { kind: "failure", failure: { code: 409, message: "cancelled", ...metadata } };
}

/** Unlike a callee that was cancelled before it started, a detached one can still succeed. A caller with an undo reports that. */
function detachedResult(reason: CancelReason): Result {
  const metadata = [
    [CANCEL_REASON_KEY, reason],
    [STEP_OUTCOME_KEY, "unknown"],
  ] as const;
  return { kind: "failure", failure: { code: 409, message: "cancelled", metadata } };
}

/** Releases the call `number` of `source` to `subject`. One of the two invocations can be in another partition. */
export function detachCancelledCall(
  context: ApplyContext,
  { subject, source, number }: Omit<Task, "kind">,
  reason: CancelReason = "caller",
): void {
  const result = context.tables.hasBehavior("detachedCallOutcome")
    ? detachedResult(reason)
    : cancelledResult(reason);
  deliverResult(context, { kind: "call", subject: source, source: subject, number }, result);
  const leave: Task = { kind: "leave", subject, source, number };
  if (!sendTaskToOwner(context, leave, {})) runWaiterRemoval(context.tables, leave);
}

/**
 * Breaks a chain of waits at its first cancelled call, and returns false if it has none. The callers further down the chain
 * keep waiting for their callees.
 */
export function breakCancelledWait(context: ApplyContext, chain: readonly string[]): boolean {
  const { invocations } = context.tables;
  for (const [at, subject] of chain.slice(1).entries()) {
    const caller = invocations.get(chain[at] ?? "");
    if (caller === undefined) continue;
    const waits =
      invocations.get(subject)?.waiters.filter((each) => isWaiterStillOpen(caller, each, subject)) ?? [];
    if (waits.length === 0 || waits.some((each) => caller.open.get(each.completionId)?.mode !== "cancelled"))
      continue;
    for (const { completionId: number } of waits)
      detachCancelledCall(context, { subject, source: caller.id, number });
    return true;
  }
  return false;
}

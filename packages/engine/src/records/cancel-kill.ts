/** Cancels and kills invocations, and ends their waits for cancelled callees. */
import type { ApplyOutcome } from "../effect.ts";
import type { OperatorRecords } from "../log-record.ts";
import { isWaitingForCallees } from "../rules/calls/callee-wait-state.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { markCancelRequested } from "../rules/core/cancellation-fields.ts";
import { hasFailedPermanently } from "../rules/core/endings.ts";
import { rejectCompleted, rejectNoSuchCall, NO_OP_RESULT } from "../rules/core/rejections.ts";
import { neverReachedHandler } from "../rules/dispatch/undelivered-attempts.ts";
import { endCalleeWait } from "../rules/journal/journal.ts";
import { cancelCallTree } from "../rules/lifecycle/cancel-tree.ts";
import { killCallTree } from "../rules/lifecycle/kill-tree.ts";
import { newestContinuation } from "../rules/restarts/restart-chain.ts";
import type { Tables } from "../tables/tables.ts";

/** Cancels an invocation, or the restart that continues it. If the cancel comes from a handler, `by` is the id of the cancelling invocation. */
export function cancelInvocation(context: ApplyContext, id: string, by = ""): ApplyOutcome {
  const outcome = previewCancel(context.tables, id);
  if (!outcome.ok) return outcome;
  const target = cancelTargetId(context.tables, id);
  if (outcome.detail?.hadFailed === true) markCancelRequested(context.tables.invocations.edit(target));
  else cancelCallTree(context, target, by);
  return outcome;
}

function cancelTargetId(tables: Tables, id: string): string {
  const known = tables.invocations.get(id);
  return known === undefined ? id : newestContinuation(tables, known).id;
}

export function previewCancel(tables: Tables, requested: string): ApplyOutcome {
  const id = cancelTargetId(tables, requested);
  const outcome = previewKill(tables, id);
  const row = tables.invocations.get(id);
  if (row !== undefined && hasFailedPermanently(row) && tables.hasBehavior("recordedEndings"))
    return { ok: true, detail: { hadFailed: true } };
  const hasStarted = row === undefined || !neverReachedHandler(row);
  return outcome.ok && hasStarted ? { ok: true, detail: { pending: true } } : outcome;
}

/**
 * Terminates an invocation without notifying its handler, and also terminates the callees that the invocation is waiting
 * for. For Restate handlers, the invocations started by sends are terminated too.
 */
export function killInvocation(context: ApplyContext, id: string): ApplyOutcome {
  const outcome = previewKill(context.tables, id);
  if (outcome.ok) killCallTree(context, id);
  return outcome;
}

export function previewKill(tables: Tables, id: string): ApplyOutcome {
  const known = tables.invocations.get(id);
  if (known === undefined) return rejectNoSuchCall(id);
  if (known.status !== "completed") return { ok: true };
  return rejectCompleted(id);
}

/** Ends the wait of a failed invocation for its cancelled callees. */
export function abandonCalleeWait(
  context: ApplyContext,
  record: OperatorRecords["abandon-calls"],
): ApplyOutcome {
  const outcome = previewAbandonCalls(context.tables, record);
  if (outcome.ok && outcome.detail?.unchanged !== true)
    endCalleeWait(context, context.tables.invocations.edit(record.id));
  return outcome;
}

export function previewAbandonCalls(tables: Tables, { id }: OperatorRecords["abandon-calls"]): ApplyOutcome {
  const known = tables.invocations.get(id);
  if (known === undefined) return rejectNoSuchCall(id);
  if (known.status === "completed") return rejectCompleted(id);
  return isWaitingForCallees(known) ? { ok: true } : NO_OP_RESULT;
}

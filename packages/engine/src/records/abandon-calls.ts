/** Ends the wait of a failed invocation for its cancelled callees. */
import type { ApplyOutcome } from "../effect.ts";
import type { ActionRecords } from "../log-record.ts";
import { isWaitingForCallees } from "../rules/calls/callee-wait-state.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { rejectCompleted, rejectNotFound, UNCHANGED } from "../rules/core/rejections.ts";
import { endCalleeWait } from "../rules/journal/journal.ts";
import type { Tables } from "../tables/tables.ts";

export function abandonCalls(context: ApplyContext, record: ActionRecords["abandon-calls"]): ApplyOutcome {
  const outcome = previewAbandonCalls(context.tables, record);
  if (outcome.ok && outcome.detail?.unchanged !== true)
    endCalleeWait(context, context.tables.invocations.edit(record.id));
  return outcome;
}

export function previewAbandonCalls(tables: Tables, { id }: ActionRecords["abandon-calls"]): ApplyOutcome {
  const known = tables.invocations.get(id);
  if (known === undefined) return rejectNotFound(id);
  if (known.status === "completed") return rejectCompleted(id);
  return isWaitingForCallees(known) ? { ok: true } : UNCHANGED;
}

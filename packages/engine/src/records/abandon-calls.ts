/** Ends the wait of a failed invocation for its cancelled callees. */
import type { Outcome } from "../effect.ts";
import type { ActionRecords } from "../record.ts";
import { isWaitingForCallees } from "../rules/ending-state.ts";
import type { Fold } from "../rules/fold.ts";
import { endWait } from "../rules/journal.ts";
import { hasCompleted, notFound } from "../rules/refusals.ts";
import type { Tables } from "../tables/tables.ts";

export function abandonCalls(fold: Fold, record: ActionRecords["abandon-calls"]): Outcome {
  const outcome = previewAbandonCalls(fold.tables, record);
  if (outcome.ok && outcome.detail?.unchanged !== true)
    endWait(fold, fold.tables.invocations.edit(record.id));
  return outcome;
}

export function previewAbandonCalls(tables: Tables, { id }: ActionRecords["abandon-calls"]): Outcome {
  const known = tables.invocations.get(id);
  if (known === undefined) return notFound(id);
  if (known.status === "completed") return hasCompleted(id);
  return isWaitingForCallees(known) ? { ok: true } : { ok: true, detail: { unchanged: true } };
}

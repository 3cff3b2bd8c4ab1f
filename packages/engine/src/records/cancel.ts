/** Cancels invocations. */
import type { Outcome } from "../effect.ts";
import { cancelCallTree } from "../rules/cancel-tree.ts";
import type { Fold } from "../rules/fold.ts";
import { isUnreached } from "../rules/unreached.ts";
import type { Tables } from "../tables/tables.ts";
import { previewKill } from "./kill.ts";

/** Cancels an invocation. If the cancel comes from a handler, `by` is the id of the cancelling invocation. */
export function cancelInvocation(fold: Fold, id: string, by = ""): Outcome {
  const outcome = previewCancel(fold.tables, id);
  if (!outcome.ok) return outcome;
  cancelCallTree(fold, id, by);
  return outcome;
}

export function previewCancel(tables: Tables, id: string): Outcome {
  const outcome = previewKill(tables, id);
  const row = tables.invocations.get(id);
  const hasBegun = row === undefined || !isUnreached(row);
  return outcome.ok && hasBegun ? { ok: true, detail: { pending: true } } : outcome;
}

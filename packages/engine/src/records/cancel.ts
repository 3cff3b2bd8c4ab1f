/** Cancels invocations. */
import type { ApplyOutcome } from "../effect.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { neverReachedHandler } from "../rules/dispatch/undelivered-attempts.ts";
import { cancelCallTree } from "../rules/lifecycle/cancel-tree.ts";
import type { Tables } from "../tables/tables.ts";
import { previewKill } from "./kill.ts";

/** Cancels an invocation. If the cancel comes from a handler, `by` is the id of the cancelling invocation. */
export function cancelInvocation(context: ApplyContext, id: string, by = ""): ApplyOutcome {
  const outcome = previewCancel(context.tables, id);
  if (!outcome.ok) return outcome;
  cancelCallTree(context, id, by);
  return outcome;
}

export function previewCancel(tables: Tables, id: string): ApplyOutcome {
  const outcome = previewKill(tables, id);
  const row = tables.invocations.get(id);
  const hasBegun = row === undefined || !neverReachedHandler(row);
  return outcome.ok && hasBegun ? { ok: true, detail: { pending: true } } : outcome;
}

/** Kills invocations. */
import type { ApplyOutcome } from "../effect.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { rejectNotFound, rejectCompleted } from "../rules/core/rejections.ts";
import { killCallTree } from "../rules/lifecycle/kill-tree.ts";
import type { Tables } from "../tables/tables.ts";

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
  if (known === undefined) return rejectNotFound(id);
  if (known.status !== "completed") return { ok: true };
  return rejectCompleted(id);
}

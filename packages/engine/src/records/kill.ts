/** Kills invocations. */
import type { Outcome } from "../effect.ts";
import type { Fold } from "../rules/fold.ts";
import { killCallTree } from "../rules/kill-tree.ts";
import { notFound, hasCompleted } from "../rules/refusals.ts";
import type { Tables } from "../tables/tables.ts";

/**
 * Terminates an invocation without notifying its handler, and also terminates the callees that the invocation is waiting
 * for. For Restate handlers, the invocations started by sends are terminated too.
 */
export function killInvocation(fold: Fold, id: string): Outcome {
  const outcome = previewKill(fold.tables, id);
  if (outcome.ok) killCallTree(fold, id);
  return outcome;
}

export function previewKill(tables: Tables, id: string): Outcome {
  const known = tables.invocations.get(id);
  if (known === undefined) return notFound(id);
  if (known.status !== "completed") return { ok: true };
  return hasCompleted(id);
}

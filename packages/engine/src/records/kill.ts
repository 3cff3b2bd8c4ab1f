/** Kills invocations. */
import { KILLED } from "@holdfast/protocol";

import type { Outcome } from "../effect.ts";
import { calleesOf, visitCallTree } from "../rules/call-tree.ts";
import { completeInvocation } from "../rules/completion.ts";
import type { Fold } from "../rules/fold.ts";
import { notFound, hasCompleted } from "../rules/refusals.ts";
import { createdBy } from "../rules/restate.ts";
import type { Tables } from "../tables/tables.ts";

/**
 * Terminates an invocation without notifying its handler, and also terminates the callees that the invocation is waiting
 * for. For Restate handlers, the invocations started by sends are terminated too.
 */
export function killInvocation(fold: Fold, id: string): Outcome {
  const outcome = previewKill(fold.tables, id);
  if (!outcome.ok) return outcome;
  visitCallTree(fold, id, (row) => {
    const callees = [...calleesOf(row), ...createdBy(fold, row)];
    if (row.status === "running") {
      fold.effects.push({ kind: "abort-attempt", id: row.id, attempt: row.attempt, reason: KILLED });
    }
    completeInvocation(fold, row, { kind: "failure", failure: { code: 409, message: "killed" } });
    return callees;
  });
  return outcome;
}

export function previewKill(tables: Tables, id: string): Outcome {
  const known = tables.invocations.get(id);
  if (known === undefined) return notFound(id);
  if (known.status !== "completed") return { ok: true };
  return hasCompleted(id);
}

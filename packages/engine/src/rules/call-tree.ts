/** Traverses the tree of invocations that an invocation has called. */
import type { Invocation } from "../rows.ts";
import type { Fold } from "./fold.ts";

/**
 * Visits an invocation and then the invocations that `visit` returns, callers first. The traversal is iterative, because a
 * handler that calls itself can create chains of any length. Each invocation is visited once, although calls with the same
 * idempotency key can share a callee.
 */
export function visitCallTree(fold: Fold, root: string, visit: (row: Invocation) => string[]): void {
  const visited = new Set<string>();
  const ahead = [root];
  for (let id = ahead.pop(); id !== undefined; id = ahead.pop()) {
    if (visited.has(id)) continue;
    visited.add(id);
    const known = fold.tables.invocations.get(id);
    if (known === undefined || known.status === "completed") continue;
    const callees = visit(fold.tables.invocations.edit(id));
    for (const callee of callees.reverse()) ahead.push(callee);
  }
}

export function calleesOf(row: Readonly<Invocation>): string[] {
  const callees: string[] = [];
  for (const operation of row.open.values()) if (operation.kind === "call") callees.push(operation.detail);
  return callees;
}

/**
 * Traverses the tree of invocations that an invocation has called. A tree that fits in the record's budget is traversed in
 * that record. A larger tree is traversed in the same order by tasks (see `deferred-tasks.ts`).
 */

import type { Task } from "../../deferred-task-rows.ts";
import type { Invocation } from "../../rows.ts";
import type { Tables } from "../../tables/tables.ts";
import type { ApplyContext } from "../core/apply-context.ts";
import { awaitedInvocations } from "./waiters.ts";

/**
 * Visits an invocation and then the invocations that `visit` returns, callers first. The traversal is iterative, because a
 * handler that calls itself can create chains of any length. Each invocation is visited once, although calls with the same
 * idempotency key can share a callee.
 */
export function visitCallTree(
  context: ApplyContext,
  root: string,
  visit: (row: Invocation) => string[],
): void {
  const visited = new Set<string>();
  const ahead = [root];
  for (let id = ahead.pop(); id !== undefined; id = ahead.pop()) {
    if (visited.has(id)) continue;
    visited.add(id);
    const known = context.tables.inFlight(id);
    if (known === undefined) continue;
    const callees = visit(context.tables.invocations.edit(id));
    for (const callee of callees.reverse()) ahead.push(callee);
  }
  context.budget -= visited.size - 1;
}

/**
 * Returns true if the descendants of `root` fit in the record's budget. If they do not fit, the rows that were read
 * to find that out are charged to the budget. A tree that reaches another partition never fits, because only tasks are sent
 * there.
 *
 * `childrenOf` may stop after `limit` children. It returns `undefined` if an invocation alone is too large.
 */
export function treeFitsBudget(
  context: ApplyContext,
  root: string,
  childrenOf: (row: Readonly<Invocation>, limit: number) => readonly string[] | undefined,
): boolean {
  if (context.budget === Number.POSITIVE_INFINITY) return true;
  const ids = new Set([root]);
  for (const id of ids) {
    const row = context.tables.inFlight(id);
    if (row === undefined) continue;
    const children = childrenOf(row, Math.max(0, context.budget) + 1);
    if (
      children === undefined ||
      ids.size - 1 + children.length > Math.max(0, context.budget) ||
      children.some((child) => context.tables.partitions.remoteOwnerOf(child) !== undefined)
    ) {
      context.budget -= ids.size - 1;
      return false;
    }
    for (const child of children) ids.add(child);
  }
  return true;
}

export function listCallees(tables: Tables, row: Readonly<Invocation>, limit?: number): string[] {
  return awaitedInvocations(tables, row, false, limit);
}

export function toKillTasks(kind: "kill" | "kill-created", source: string, ids: readonly string[]): Task[] {
  return ids.map((subject) => ({ kind, subject, source, number: 0 }));
}

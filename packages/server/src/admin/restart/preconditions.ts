/** Detects plans that became stale while the planning was paused, and prepares the others for the log. */
import { objectKeyOf, restartOf, type PlannedRestart, type Tables } from "@holdfast/engine";

import type { Restart } from "./restart-records.ts";
import type { RestartTree } from "./restart-tree.ts";

/**
 * Returns the restarts of a tree in the order in which they must be applied, or undefined if the tree must be planned again.
 * The state machine checks the preconditions once more, because backpressure can delay a proposal.
 */
export function withPreconditions(
  tables: Tables,
  { root, callees, isLarge }: RestartTree,
  takesAll: boolean,
): readonly PlannedRestart[] | undefined {
  const planned: PlannedRestart[] = [];
  for (const restart of [...callees, root]) {
    const expected = preconditionsOf(tables, restart);
    if (expected === undefined) return undefined;
    const { record, calls, signals } = restart;
    const sliced = isLarge ? { sliced: { calls: calls.map(({ index }) => index), takesAll, signals } } : {};
    planned.push({ record, expected, ...sliced });
  }
  return planned;
}

function preconditionsOf(
  tables: Tables,
  { row: { id, createdAt, target }, previous, state, needsLock }: Restart,
): PlannedRestart["expected"] | undefined {
  const row = tables.invocations.get(id);
  if (row?.createdAt !== createdAt || row.journalLength === 0) return undefined;
  const restart = restartOf(row) ?? "";
  if (previous !== undefined && previous !== restart) return undefined;
  const object = target.kind === "plain" ? undefined : tables.objects.get(objectKeyOf(target));
  if (needsLock && object?.holder !== undefined) return undefined;
  if (state === undefined) return { createdAt, restart, needsLock };
  return state.isValidFor(object)
    ? { createdAt, restart, needsLock, stateVersion: object?.stateVersion ?? 0 }
    : undefined;
}

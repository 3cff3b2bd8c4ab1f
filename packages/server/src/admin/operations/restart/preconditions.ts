/** Detects plans that became stale while the planning was paused, and prepares the others for the log. */
import { toObjectKey, latestRestartId, type PlannedRestart, type Tables } from "@holdfast/engine";

import { choicesForCallees, type OperatorChoices } from "./operator-choices.ts";
import { changedStateKeys } from "./recorded-state.ts";
import type { Restart } from "./restart-records.ts";
import type { RestartTree } from "./restart-tree.ts";

/**
 * Returns the restarts of a tree in the order in which they must be applied, or undefined if the tree must be planned again.
 * The state machine checks the preconditions once more, because backpressure can delay a proposal.
 */
export function withPreconditions(
  tables: Tables,
  { root, callees, isLarge }: RestartTree,
  { takesAll, given }: Pick<OperatorChoices, "takesAll" | "given">,
): readonly PlannedRestart[] | undefined {
  const planned: PlannedRestart[] = [];
  for (const restart of [...callees, root]) {
    const expected = preconditionsOf(tables, restart);
    if (expected === undefined) return undefined;
    const { record, calls, signals } = restart;
    const sliced = isLarge
      ? {
          sliced: {
            calls: calls.map(({ index }) => index),
            takesAll,
            choices: choicesForCallees(given),
            signals,
          },
        }
      : {};
    planned.push({ record, expected, ...sliced });
  }
  return planned;
}

function preconditionsOf(
  tables: Tables,
  { row: { id, createdAt, target }, history, previous, state, needsLock }: Restart,
): PlannedRestart["expected"] | undefined {
  const row = tables.invocations.get(id);
  if (row?.createdAt !== createdAt || row.journalLength === 0) return undefined;
  const outcomesVersion = history.row.extras?.outcomesVersion;
  if (row.extras?.outcomesVersion !== outcomesVersion) return undefined;
  const restart = latestRestartId(row) ?? "";
  if (previous !== undefined && previous !== restart) return undefined;
  const object = target.kind === "plain" ? undefined : tables.objects.get(toObjectKey(target));
  if (needsLock && object?.holder !== undefined) return undefined;
  const expected = {
    createdAt,
    restart,
    needsLock,
    ...(outcomesVersion !== undefined && { outcomesVersion }),
  };
  // A restart that waits for its lock validates its state when it gets the lock.
  if (state === undefined || state.expected.size === 0 || object?.holder !== undefined) return expected;
  const isValid = changedStateKeys(tables, history, state.expected).every((name) => state.changed.has(name));
  return isValid ? { ...expected, stateVersion: object?.stateVersion ?? 0 } : undefined;
}

/**
 * Rejects an edited input if the old idempotency keys would not prevent duplicate work. A step or callee loses its old key
 * if the edit changes its name. Keys also do not protect state, transactions, or undone work. All functions throw
 * UnsafeRestart.
 */
import { ROW_COST, type Invocation, type Tables, type Work } from "@holdfast/engine";

import { refuseSecondEmit } from "./event-check.ts";
import {
  failureOf,
  hasEffect,
  nameOf,
  newestOf,
  readHistory,
  UnsafeRestart,
  wasRefused,
  type History,
  type Step,
} from "./history.ts";
import type { InputEdit } from "./input-edit.ts";
import { appends } from "./list-check.ts";
import { isWrite, StateCheck } from "./state-check.ts";
import { withoutUndo } from "./taken-back.ts";
import { refuseSecondCommit } from "./transactions.ts";

/**
 * Rejects the edit if it would rename a step or callee that must keep its key. `repeated` lists the steps and calls that are
 * reissued with their old keys. `isMadeGood` returns true for a failed step that the restart replaces.
 */
export function* refuseRenamed(
  tables: Tables,
  edit: InputEdit | undefined,
  repeated: readonly Step[],
  isMadeGood: (step: Step) => boolean,
): Work<void> {
  if (edit === undefined) return;
  for (const step of repeated) {
    yield ROW_COST;
    const callee = tables.invocations.get(step.callee ?? "");
    if (step.callee !== undefined && callee === undefined && edit.isPassedOnBy(step))
      throw new UnsafeRestart(
        `${nameOf(step)} would receive a different input, and its earlier run is no longer retained`,
      );
    const value = edit.oldValueInNameOf(step);
    if (value === undefined) continue;
    if (callee !== undefined && (yield* hasDoneNothing(tables, newestOf(tables, callee), isMadeGood(step))))
      continue;
    throw new UnsafeRestart(
      `${nameOf(step)} may have taken effect, and its name contains ${value}, which the edit changes. It would run a second time under the new name`,
    );
  }
}

function mayHaveUndone(steps: readonly Step[]): boolean {
  const { undone, ambiguous } = withoutUndo(steps);
  return undone.size > 0 || ambiguous !== undefined;
}

function* hasDoneNothing(tables: Tables, callee: Readonly<Invocation>, isMadeGood: boolean): Work<boolean> {
  if (callee.status !== "completed" || callee.journalLength === 0) return false;
  const { work, undone } = withoutUndo((yield* readHistory(tables, callee)).steps);
  const isVoid = (step: Step): boolean =>
    isMadeGood && failureOf(callee) !== undefined && (undone.has(step) || wasRefused(step));
  return work.every((step) => !isWrite(step) && !appends(step) && (!hasEffect(step) || isVoid(step)));
}

/**
 * Checks a callee whose work is still in effect. The callee runs a second time if the edit changes the input of `call`,
 * which only the handler can determine. Cases that could duplicate effects are therefore always rejected. Less certain cases
 * are rejected only if the call contains an edited value, so that harmless restarts are not blocked.
 */
export function refuseSecondRun(tables: Tables, edit: InputEdit, call: Step, history: History): void {
  const { row, steps } = history;
  const callee = `${nameOf(call)} (${row.id})`;
  if (row.status !== "completed" && edit.isPassedOnBy(call))
    throw new UnsafeRestart(
      `${callee} is still in flight with the old input. Wait for it to complete, or cancel it`,
    );
  const hasBegun = row.attempt > 0 || row.inherited !== undefined;
  const hasFailed = failureOf(row) !== undefined && hasBegun;
  if (hasFailed && (edit.isPassedOnBy(call) || mayHaveUndone(steps)))
    throw new UnsafeRestart(`${callee} has failed. Restart it first`);
  try {
    refuseSecondCommit(steps, steps, 1);
    new StateCheck(tables, history).requireRepeatable(() => true);
    refuseSecondEmit(tables, history, () => true);
  } catch (error) {
    if (!(error instanceof UnsafeRestart)) throw error;
    throw new UnsafeRestart(`${callee} may run again with a different input, and ${error.message}`);
  }
}

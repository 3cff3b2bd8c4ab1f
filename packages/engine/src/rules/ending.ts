/**
 * Makes a failed invocation cancel its calls and wait for them. The wait is over when no call is open. A call for which the
 * invocation must not wait is completed early (`release-call.ts`).
 */
import { type Failure } from "@holdfast/protocol";

import { must } from "../assert.ts";
import type { Ending, Invocation } from "../rows.ts";
import { markCancelled, pendingCalls } from "./call-ownership.ts";
import { completeInvocation } from "./completion.ts";
import { endingOf, isWaitingForCallees, scheduleProbe, suspendFailed, updateEnding } from "./ending-state.ts";
import { setExtras, type Fold } from "./fold.ts";
import { endWait } from "./journal.ts";
import { releaseSlot } from "./limit-turns.ts";
import { deferTasks } from "./tasks.ts";
import { probeTasks } from "./wait-probe.ts";

/** Cancels pending calls in slices, so that no callee starts with the lock or the slot that another one releases. */
export function cancelCalls(fold: Fold, row: Invocation, completionIds: readonly number[]): void {
  const tasks = completionIds.flatMap((id) =>
    row.open.get(id)?.mode === "cancelled" ? [] : (markCancelled(row, id) ?? []),
  );
  deferTasks(fold, tasks, { stopped: row.id });
}

export function beginEnding(
  fold: Fold,
  row: Invocation,
  then: Pick<Ending, "completionId" | "failure">,
): void {
  let calls = 0;
  for (const { kind } of row.open.values()) if (kind === "call") calls += 1;
  setExtras(row, { ending: { ...then, since: fold.at, calls, timer: "" } });
  cancelCalls(fold, row, pendingCalls(fold.tables, row));
  if (calls === 0) endWait(fold, row);
  else scheduleProbe(fold, row);
}

/** Fails an invocation whose handler will not run again. It keeps its lock until its callees have ended. */
export function failAfterCallees(fold: Fold, row: Invocation, failure: Failure): void {
  if (isWaitingForCallees(row)) updateEnding(row, { failure });
  else if (row.extras?.ending === undefined && [...row.open.values()].some(({ mode }) => mode !== undefined))
    beginEnding(fold, row, { failure });
  else return completeInvocation(fold, row, { kind: "failure", failure });
  releaseSlot(fold, row);
  suspendFailed(fold, row);
}

/** Fires an `ending` timer. */
export function continueEnding(fold: Fold, id: string): void {
  const row = fold.tables.invocations.edit(id);
  updateEnding(row, { timer: "" });
  const { calls, failure } = endingOf(row);
  fold.budget -= 1;
  if (calls === 0)
    return completeInvocation(fold, row, { kind: "failure", failure: must(failure, "failure") });
  deferTasks(fold, probeTasks(fold.tables, row));
  scheduleProbe(fold, row);
}

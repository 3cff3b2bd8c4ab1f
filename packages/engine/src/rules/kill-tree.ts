/** Propagates a kill to an invocation and to the callees that it is waiting for. */
import { KILLED } from "@holdfast/protocol";

import type { Invocation } from "../rows.ts";
import type { Task } from "../task-rows.ts";
import { calleesOf, fitsInRecord, visitCallTree } from "./call-tree.ts";
import { recordOutcome } from "./completion.ts";
import type { Fold } from "./fold.ts";
import { killTasks } from "./pending-stops.ts";
import { invokedBy, isCreatedBy, needsJournalTasks } from "./restate-kill.ts";
import { pushTasks, scheduleStack, type TaskStack } from "./tasks.ts";

/** Kills an in-flight invocation in this record. Its descendants are killed in slices if there are many. */
export function killCallTree(fold: Fold, id: string): void {
  const { tables } = fold;
  const fits = fitsInRecord(fold, id, (row) =>
    needsJournalTasks(row) ? undefined : calleesOf(tables, row).concat(invokedBy(tables, row)),
  );
  if (!fits) {
    const stack: TaskStack = { top: "" };
    killAndPush(fold, stack, tables.invocations.edit(id));
    scheduleStack(fold, stack);
    return;
  }
  visitCallTree(fold, id, (row) => {
    const created = invokedBy(tables, row).filter((each) =>
      isCreatedBy(tables.invocations.get(each), row.id),
    );
    const callees = calleesOf(tables, row).concat(created);
    kill(fold, row);
    return callees;
  });
}

/** Runs a `kill` or `kill-created` task. */
export function killCallee(fold: Fold, stack: TaskStack, { kind, subject, source }: Task): void {
  const { invocations } = fold.tables;
  const known = invocations.get(subject);
  if (known === undefined || known.status === "completed") return;
  if (kind === "kill-created" && !isCreatedBy(known, source)) return;
  killAndPush(fold, stack, invocations.edit(subject));
}

function killAndPush(fold: Fold, stack: TaskStack, row: Invocation): void {
  // Push first, so that no callee starts with the lock or the slot that the kill releases.
  pushTasks(fold, stack, killTasks(fold.tables, row), { stopped: row.id });
  kill(fold, row);
}

function kill(fold: Fold, row: Invocation): void {
  if (row.status === "running")
    fold.effects.push({ kind: "abort-attempt", id: row.id, attempt: row.attempt, reason: KILLED });
  recordOutcome(fold, row, { kind: "failure", failure: { code: 409, message: "killed" } });
}

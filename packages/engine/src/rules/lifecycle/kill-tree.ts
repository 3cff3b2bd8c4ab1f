/** Propagates a kill to an invocation and to the callees that it is waiting for. */
import { ABORT_REASON_KILLED } from "@holdfast/protocol";

import type { Task } from "../../deferred-task-rows.ts";
import type { Invocation } from "../../rows.ts";
import { listCallees, treeFitsBudget, visitCallTree } from "../calls/call-tree.ts";
import {
  CALL_ANCESTORS_MAX,
  killPropagationTasks,
  pendingCancel,
} from "../calls/pending-cancels-and-kills.ts";
import {
  journaledCallees,
  isCreatedByCall,
  needsKillJournalScan,
  unconfirmedCallees,
} from "../calls/restate-kill.ts";
import { activeCallWaiters } from "../calls/waiters.ts";
import type { ApplyContext } from "../core/apply-context.ts";
import { setCancelReason } from "../core/cancellation-fields.ts";
import { pushTasks, scheduleTaskSlice, type TaskStack } from "../core/deferred-tasks.ts";
import { recordOutcome } from "./completion.ts";

/** Kills an in-flight invocation in this record. Its descendants are killed in slices if there are many. */
export function killCallTree(context: ApplyContext, id: string): void {
  const { tables } = context;
  const fits = treeFitsBudget(context, id, (row, limit) =>
    needsKillJournalScan(row)
      ? undefined
      : listCallees(tables, row, limit).concat(
          journaledCallees(tables, row),
          unconfirmedCallees(tables, row),
        ),
  );
  if (!fits) {
    const stack: TaskStack = { top: "" };
    killAndPush(context, stack, tables.invocations.edit(id));
    scheduleTaskSlice(context, stack);
    return;
  }
  visitCallTree(context, id, (row) => {
    const created = journaledCallees(tables, row).filter((each) =>
      isCreatedByCall(tables.invocations.get(each), row.id),
    );
    const callees = listCallees(tables, row).concat(created);
    kill(context, row);
    return callees;
  });
}

/**
 * Kills an invocation before the slices of a kill reach it. The callers that those slices would reach are killed first.
 * Otherwise, their journals would record the failure of the call, and a restart would keep it instead of resuming the callee.
 *
 * All other descendants are left to the slices, because one of them may be the sender of the record that is being applied.
 */
export function killAheadOfPropagation(context: ApplyContext, start: Readonly<Invocation>): void {
  const { tables } = context;
  const rows = new Map([[start.id, start]]);
  for (const row of rows.values()) {
    for (const { kind, id } of activeCallWaiters(tables, row).slice(0, CALL_ANCESTORS_MAX)) {
      if (kind !== "call" || rows.has(id) || rows.size > CALL_ANCESTORS_MAX) continue;
      const caller = tables.invocations.get(id);
      if (caller !== undefined && pendingCancel(tables, caller) === "kill") rows.set(id, caller);
    }
  }
  const stack: TaskStack = { top: "" };
  for (const id of [...rows.keys()].toReversed())
    if (tables.inFlight(id) !== undefined) killAndPush(context, stack, tables.invocations.edit(id));
  scheduleTaskSlice(context, stack);
}

/** Runs a `kill` or `kill-created` task. */
export function killCallee(context: ApplyContext, stack: TaskStack, { kind, subject, source }: Task): void {
  const { invocations } = context.tables;
  const known = invocations.get(subject);
  if (known === undefined || known.status === "completed") return;
  if (kind === "kill-created" && !isCreatedByCall(known, source)) return;
  killAndPush(context, stack, invocations.edit(subject));
}

function killAndPush(context: ApplyContext, stack: TaskStack, row: Invocation): void {
  // Push first, so that no callee starts with the lock or the slot that the kill releases.
  pushTasks(context, stack, killPropagationTasks(context.tables, row), { stopped: row.id });
  kill(context, row);
}

function kill(context: ApplyContext, row: Invocation): void {
  if (row.status === "running")
    context.effects.push({
      kind: "abort-attempt",
      id: row.id,
      attempt: row.attempt,
      reason: ABORT_REASON_KILLED,
    });
  // The kill replaces a deadline as the cause of the failure.
  if (row.extras?.cancelReason === "timeout") setCancelReason(row, undefined);
  recordOutcome(context, row, { kind: "failure", failure: { code: 409, message: "killed" } }, "killed");
}

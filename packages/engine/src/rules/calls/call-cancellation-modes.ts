/** Decides which callees end with their caller. See docs/reference/stopping.md. */
import type { CallCommand } from "@holdfast/protocol";

import type { Task } from "../../deferred-task-rows.ts";
import type { CallOwnershipMode, Invocation, Waiter } from "../../rows.ts";
import type { Tables } from "../../tables/tables.ts";
import { isResultDeliveryTask, undeliveredResultIds } from "../core/deferred-tasks.ts";

export function getCallCancelMode(tables: Tables, command: CallCommand): CallOwnershipMode | undefined {
  if (command.cancellation === undefined || !tables.hasBehavior("callOwnership")) return undefined;
  return command.isCleanup === true ? "cleanup" : "owned";
}

/** Does nothing if the call has already completed. */
export function setCallOwnershipMode(
  row: Invocation,
  completionId: number,
  mode: CallOwnershipMode | undefined,
): void {
  const operation = row.open.get(completionId);
  if (mode !== undefined && operation !== undefined) row.open.set(completionId, { ...operation, mode });
}

/** Returns true if a callee continues although the call `number` of `source` is cancelled. */
export function calleeEscapesCancel(
  tables: Tables,
  callee: Readonly<Invocation>,
  { source, number }: Pick<Task, "source" | "number">,
): boolean {
  const isOther = ({ id, kind, completionId }: Waiter): boolean =>
    id !== source || (kind === "call" && completionId !== number);
  return (
    isDetachedInvocation(callee) ||
    callee.waiters.some((waiter) => isOther(waiter) && isWaiting(tables, waiter, callee.id))
  );
}

/** Returns true if something other than a call started the invocation, or the one that it was restarted from. */
export function isDetachedInvocation({ source, extras }: Readonly<Invocation>): boolean {
  return (source.kind !== "invocation" && source.kind !== "restart") || extras?.isSent === true;
}

function isWaiting(tables: Tables, waiter: Waiter, target: string): boolean {
  if (tables.partitions.remoteOwnerOf(waiter.id) !== undefined) return true;
  const row = tables.invocations.get(waiter.id);
  return row !== undefined && isWaiterStillOpen(row, waiter, target);
}

/** Returns true if a waiter of `target` is an open operation of `row`. A failed handler no longer waits for its attaches. */
export function isWaiterStillOpen(row: Readonly<Invocation>, waiter: Waiter, target: string): boolean {
  if (waiter.id !== row.id || (waiter.kind === "attach" && row.extras?.ending !== undefined)) return false;
  const operation = row.open.get(waiter.completionId);
  return operation?.kind === waiter.kind && operation.detail === target;
}

/** Marks an open call as cancelled, and returns the task that cancels its callee. */
export function markOpenCallCancelled(row: Invocation, number: number): Task | undefined {
  const operation = row.open.get(number);
  if (operation?.kind !== "call") return undefined;
  row.open.set(number, { ...operation, mode: "cancelled" });
  return { kind: "cancel", subject: operation.detail, source: row.id, number };
}

/** Returns the completion ids of the calls whose callee has not completed. */
export function pendingCallCompletionIds({ tasks }: Tables, row: Readonly<Invocation>): number[] {
  const settled = undeliveredResultIds(tasks, row.id);
  const ids: number[] = [];
  for (const [id, { kind }] of row.open) if (kind === "call" && !settled.has(id)) ids.push(id);
  return ids;
}

/** Returns true if the operation is a call whose callee has not completed. */
export function isPendingCall({ tasks }: Tables, row: Readonly<Invocation>, number: number): boolean {
  return (
    row.open.get(number)?.kind === "call" &&
    !tasks.of(row.id).some(({ task }) => isResultDeliveryTask(task) && task.number === number)
  );
}

/** Marks the calls that the cancellation of an invocation affects, and returns the tasks that cancel their callees. */
export function propagateCancel(tables: Tables, row: Invocation): Task[] {
  return pendingCallCompletionIds(tables, row).flatMap((number): Task | [] => {
    const { mode, detail = "" } = row.open.get(number) ?? {};
    if (mode === undefined) return { kind: "cancel", subject: detail, source: row.id, number: 0 };
    return mode === "cleanup" ? [] : (markOpenCallCancelled(row, number) ?? []);
  });
}

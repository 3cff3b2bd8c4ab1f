/**
 * Sends results, stops and the removal of waiters to the partition of their subject, and checks them on arrival.
 *
 * A subject's ID can be reused while a task is in an outbox. A stop therefore takes effect only if its source is still a
 * caller of the subject. A removal never overtakes a stop from the same source, because it would make the stop fail that check.
 */

import type { ImmediateTaskContext, Task } from "../../deferred-task-rows.ts";
import type { Invocation, OpenCommand } from "../../rows.ts";
import { idAliasKey } from "../../tables/partition-tables.ts";
import type { Tables } from "../../tables/tables.ts";
import { setExtras, type ApplyContext } from "../core/apply-context.ts";
import { isResultDeliveryTask, isCancelOrKillTask } from "../core/deferred-tasks.ts";
import { sendToPartition } from "./partition-outbox.ts";

/** Returns false if the subject belongs to this partition, in which case the caller must run the task. */
export function sendTaskToOwner(
  context: ApplyContext,
  task: Task,
  { by, reason, result, links }: ImmediateTaskContext,
): boolean {
  const owner = context.tables.partitions.remoteOwnerOf(task.subject);
  if (owner === undefined) return false;
  if (task.kind !== "leave" || mayLeave(context.tables, task))
    sendToPartition(context, owner, { kind: "task", task, by, reason, result, links });
  return true;
}

/** A waiter that is not removed is harmless, because its result is ignored. */
function mayLeave({ tasks, invocations }: Tables, { subject, source, number }: Task): boolean {
  if (tasks.of(subject).some(({ task }) => isCancelOrKillTask(task) && task.source === source)) return false;
  // An invocation with a reused ID has made the same call, and the receiver cannot tell the two waiters apart.
  return invocations.get(source)?.open.get(number)?.detail !== subject;
}

/** Sends the pending stops of a remote invocation now. Otherwise they would also reach a new call with the same ID. */
export function forwardRemoteCancelsAndKills(context: ApplyContext, id: string): void {
  const { tasks } = context.tables;
  for (const pending of tasks.of(id).filter(({ task }) => isCancelOrKillTask(task))) {
    tasks.withdraw(pending);
    sendTaskToOwner(context, pending.task, pending.page);
  }
}

/** Returns true for a call whose callee's partition has not replied yet. */
export function isUnackedRemoteCall({ kind, timer }: OpenCommand): boolean {
  return kind === "call" && timer !== "";
}

/** Returns the task to run for one that another partition has sent, or undefined if it no longer applies. */
export function resolveForwardedTask({ invocations, partitions }: Tables, task: Task): Task | undefined {
  if (isResultDeliveryTask(task)) {
    // The result of a call follows its reply. An earlier result is meant for a previous invocation with the same ID.
    const operation = invocations.get(task.subject)?.open.get(task.number);
    return operation === undefined || isUnackedRemoteCall(operation) ? undefined : task;
  }
  const subject = partitions.aliases.get(idAliasKey(task.subject)) ?? task.subject;
  const needsCaller = task.kind === "cancel" || task.kind === "kill";
  const isCaller = (): boolean | undefined =>
    invocations.get(subject)?.waiters.some(({ id, kind }) => id === task.source && kind === "call");
  return needsCaller && isCaller() !== true ? undefined : { ...task, subject };
}

/** Makes an in-flight invocation reachable under the ID that a sender chose, which is the only ID it knows until the reply. */
export function addInvocationAlias({ invocations, partitions }: Tables, alias: string, id: string): void {
  if (partitions.aliases.get(idAliasKey(alias)) !== undefined) return;
  partitions.aliases.insert(idAliasKey(alias), id);
  const row = invocations.edit(id);
  setExtras(row, { aliases: [...(row.extras?.aliases ?? []), alias] });
}

export function removeInvocationAliases({ partitions }: Tables, row: Invocation): void {
  for (const alias of row.extras?.aliases ?? []) partitions.aliases.delete(idAliasKey(alias));
  setExtras(row, { aliases: undefined });
}

/** Serves the calls, sends and lookups of handlers in other partitions. Each request gets exactly one reply. */
import { decodeMessage, MessageType, type InputCommand, type Result } from "@holdfast/protocol";

import { assert } from "../assert.ts";
import type { RemoteInvoke, RemoteLookupMessage, RemoteReplyTarget } from "../partition-rows.ts";
import type { Invocation } from "../rows.ts";
import { findCallConflict } from "../rules/calls/duplicate-call-conflicts.ts";
import { addCallWaiter } from "../rules/calls/waiters.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { isResultDeliveryTask } from "../rules/core/deferred-tasks.ts";
import { resultLinks } from "../rules/core/origins.ts";
import { latestWorkflowRun } from "../rules/journal/durable-promises.ts";
import { cancelLocalCallee, taskCancelReason } from "../rules/lifecycle/cancel-tree.ts";
import { submitInvocation, type SubmitInvocationResult } from "../rules/lifecycle/submit.ts";
import { sendToPartition } from "../rules/partitions/partition-outbox.ts";
import { addInvocationAlias } from "../rules/partitions/remote-tasks.ts";
import { markHandledAtCreation, markAttachedSend } from "../rules/restarts/unhandled-failures.ts";
import { invocationOutputResult, followRestarts } from "./attempt-messages/attach.ts";
import { runRescheduleCommand } from "./attempt-messages/reschedule.ts";

export function applyPartitionInvoke(
  context: ApplyContext,
  from: number,
  message: RemoteInvoke,
  reservedId?: string,
): void {
  const { tables } = context;
  const { requester } = message;
  if (requester === undefined) return void submitRemote(context, message, reservedId);
  const joined = message.joins === undefined ? undefined : tables.invocations.get(message.joins);
  const { kind, row } =
    joined === undefined ? submitRemote(context, message, reservedId) : { kind: "joined", row: joined };
  const failure =
    kind === "existed" && requester.kind === "call"
      ? findCallConflict(context, row, decodeParameter(message), message.originals ?? [])
      : undefined;
  const result: Result | undefined = failure === undefined ? row.result : { kind: "failure", failure };
  if (kind === "created" && requester.kind === "call") markHandledAtCreation(tables, row, requester.id);
  const waits = requester.kind === "call" && result === undefined;
  if (row.id !== message.id && result === undefined && (waits || kind === "created"))
    addInvocationAlias(tables, message.id, row.id);
  if (waits) addRemoteWaiter(context, row, requester);
  sendToPartition(context, from, {
    kind: "reply",
    requester,
    id: row.id,
    alias: row.id === message.id ? undefined : message.id,
    result: requester.kind === "call" ? result : undefined,
    links: resultLinks(row),
  });
  if (!waits || message.isCancelled !== true) return;
  const number = message.hasRule === true ? (requester.resultId ?? 0) : 0;
  const task = { kind: "cancel", subject: row.id, source: requester.id, number } as const;
  cancelLocalCallee(context, task, taskCancelReason(task));
}

function submitRemote(
  context: ApplyContext,
  message: RemoteInvoke,
  reservedId: string | undefined,
): Exclude<SubmitInvocationResult, { readonly kind: "refused" }> {
  const submitted = submitInvocation(context, {
    ...message,
    id: reservedId ?? message.id,
    input: message.bytes,
    idempotencyKey: message.idempotencyKey,
    // A callee that is cancelled in this record must not start. The sender's clock can be behind this partition's.
    startAt: message.isCancelled === true ? context.at + 1 : message.startAt,
    isAccepted: true,
  });
  assert(submitted.kind !== "refused", "an accepted call was rejected");
  return submitted;
}

function decodeParameter({ bytes }: RemoteInvoke): Uint8Array {
  return (decodeMessage(MessageType.Input, bytes) as InputCommand).value;
}

export function applyPartitionLookup(
  context: ApplyContext,
  from: number,
  message: RemoteLookupMessage,
): void {
  const { tables } = context;
  const { requester, workflow, startAt = 0 } = message;
  const found =
    workflow === undefined ? tables.invocations.get(message.id) : latestWorkflowRun(tables, workflow);
  const row = found && followRestarts(tables, found, message);
  const id = row?.id ?? message.id;
  const waits =
    (requester.kind === "attach" || requester.kind === "join") &&
    row !== undefined &&
    row.result === undefined;
  if (waits) addRemoteWaiter(context, row, requester);
  else if (requester.kind === "attach") markAttachedSend(tables, row, requester.id);
  const result = waits
    ? undefined
    : requester.kind === "reschedule"
      ? runRescheduleCommand(context, id, startAt)
      : invocationOutputResult(row);
  sendToPartition(context, from, { kind: "reply", requester, id, result, links: resultLinks(row) });
}

function addRemoteWaiter(
  { tables, watcher }: ApplyContext,
  row: Readonly<Invocation>,
  requester: RemoteReplyTarget,
): void {
  const { id, kind, resultId: completionId = requester.completionId } = requester;
  // A deferred result for this operation belongs to a previous invocation with the same ID, and must not follow the reply.
  for (const pending of tables.tasks
    .of(id)
    .filter(({ task }) => isResultDeliveryTask(task) && task.number === completionId))
    tables.tasks.withdraw(pending);
  addCallWaiter(tables, row.id, { id, completionId, kind: kind === "attach" ? kind : "call" });
  watcher?.awaited?.(row);
}

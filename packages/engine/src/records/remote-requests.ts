/** Serves the calls, sends and lookups of handlers in other partitions. Each request gets exactly one reply. */
import { decodeMessage, MessageType, type InputCommand, type Result } from "@holdfast/protocol";

import { assert } from "../assert.ts";
import type { InvokeMessage, LookupMessage, Requester } from "../partition-rows.ts";
import type { Invocation } from "../rows.ts";
import { conflictOf } from "../rules/call-conflicts.ts";
import { cancelLocalCallee, reasonOfTask } from "../rules/cancel-tree.ts";
import type { Fold } from "../rules/fold.ts";
import { sendMessage } from "../rules/partition-outbox.ts";
import { runOf } from "../rules/promises.ts";
import { addAlias } from "../rules/remote-tasks.ts";
import { submit, type Submitted } from "../rules/submit.ts";
import { isDelivery } from "../rules/tasks.ts";
import { addWaiter } from "../rules/waiters.ts";
import { outputOf } from "./attempt-messages/attach.ts";
import { rescheduleResult } from "./attempt-messages/reschedule.ts";

export function serveInvoke(fold: Fold, from: number, message: InvokeMessage, reservedId?: string): void {
  const { tables } = fold;
  const { requester } = message;
  if (requester === undefined) return void submitRemote(fold, message, reservedId);
  const joined = message.joins === undefined ? undefined : tables.invocations.get(message.joins);
  const { kind, row } =
    joined === undefined ? submitRemote(fold, message, reservedId) : { kind: "joined", row: joined };
  const failure =
    kind === "existed" && requester.kind === "call"
      ? conflictOf(fold, row, parameterOf(message), message.originals ?? [])
      : undefined;
  const result: Result | undefined = failure === undefined ? row.result : { kind: "failure", failure };
  const waits = requester.kind === "call" && result === undefined;
  if (row.id !== message.id && result === undefined && (waits || kind === "created"))
    addAlias(tables, message.id, row.id);
  if (waits) addRemoteWaiter(fold, row, requester);
  sendMessage(fold, from, {
    kind: "reply",
    requester,
    id: row.id,
    alias: row.id === message.id ? undefined : message.id,
    result: requester.kind === "call" ? result : undefined,
  });
  if (!waits || message.isCancelled !== true) return;
  const number = message.hasRule === true ? (requester.resultId ?? 0) : 0;
  const task = { kind: "cancel", subject: row.id, source: requester.id, number } as const;
  cancelLocalCallee(fold, task, reasonOfTask(task));
}

function submitRemote(
  fold: Fold,
  message: InvokeMessage,
  reservedId: string | undefined,
): Exclude<Submitted, { readonly kind: "refused" }> {
  const submitted = submit(fold, {
    ...message,
    id: reservedId ?? message.id,
    input: message.bytes,
    idempotencyKey: message.idempotencyKey,
    // A callee that is cancelled in this record must not start. The sender's clock can be behind this partition's.
    startAt: message.isCancelled === true ? fold.at + 1 : message.startAt,
    isAccepted: true,
  });
  assert(submitted.kind !== "refused", "an accepted call was rejected");
  return submitted;
}

function parameterOf({ bytes }: InvokeMessage): Uint8Array {
  return (decodeMessage(MessageType.Input, bytes) as InputCommand).value;
}

export function serveLookup(fold: Fold, from: number, message: LookupMessage): void {
  const { tables } = fold;
  const { requester, workflow, startAt = 0 } = message;
  const row = workflow === undefined ? tables.invocations.get(message.id) : runOf(tables, workflow);
  const id = row?.id ?? message.id;
  const waits =
    (requester.kind === "attach" || requester.kind === "join") &&
    row !== undefined &&
    row.result === undefined;
  if (waits) addRemoteWaiter(fold, row, requester);
  const result = waits
    ? undefined
    : requester.kind === "reschedule"
      ? rescheduleResult(fold, id, startAt)
      : outputOf(row);
  sendMessage(fold, from, { kind: "reply", requester, id, result });
}

function addRemoteWaiter({ tables, watcher }: Fold, row: Readonly<Invocation>, requester: Requester): void {
  const { id, kind, resultId: completionId = requester.completionId } = requester;
  // A deferred result for this operation belongs to a previous invocation with the same ID, and must not follow the reply.
  for (const pending of tables.tasks
    .of(id)
    .filter(({ task }) => isDelivery(task) && task.number === completionId))
    tables.tasks.withdraw(pending);
  addWaiter(tables, row.id, { id, completionId, kind: kind === "attach" ? kind : "call" });
  watcher?.awaited?.(row);
}

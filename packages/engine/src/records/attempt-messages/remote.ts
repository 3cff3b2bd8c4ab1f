/**
 * The commands whose target belongs to another partition. Such a command becomes a message, and stays an open operation until
 * the reply arrives. A handler therefore learns the ID of a remote callee only once that callee exists, so no signal can
 * arrive before it.
 */
import { MessageType, type CompletionType, type Result } from "@holdfast/protocol";

import { must } from "../../assert.ts";
import type { InvokeMessage, LookupMessage, ReplyMessage, Requester } from "../../partition-rows.ts";
import type { Invocation } from "../../rows.ts";
import { removeOperation } from "../../rules/deadlines.ts";
import type { Fold } from "../../rules/fold.ts";
import { notify } from "../../rules/journal.ts";
import { noteLateReply } from "../../rules/late-replies.ts";
import { sendMessage } from "../../rules/partition-outbox.ts";
import { forwardStopsOf, forwardTask } from "../../rules/remote-tasks.ts";
import type { CommandContext } from "./context.ts";
import { openOperation } from "./steps.ts";

const RESULT_TYPES: Readonly<Record<Exclude<Requester["kind"], "send">, CompletionType>> = {
  call: MessageType.CallCompletion,
  join: MessageType.CallCompletion,
  attach: MessageType.AttachInvocationCompletion,
  output: MessageType.GetInvocationOutputCompletion,
  reschedule: MessageType.RescheduleCompletion,
};

export type Request = Omit<InvokeMessage, "requester"> | Omit<LookupMessage, "requester">;

export function sendRequest(
  { fold, row }: Pick<CommandContext, "fold" | "row">,
  to: number,
  command: Omit<Requester, "id" | "request">,
  message: Request,
): void {
  const request = String(fold.tables.takeNumber());
  const operation = { detail: message.id, since: fold.at, timer: request };
  openOperation(row, command.completionId, { kind: "remote", ...operation });
  // The call is open from now on, so that a stop reaches the callee. The stop follows the request through the same outbox.
  if (command.resultId !== undefined) openOperation(row, command.resultId, { kind: "call", ...operation });
  forwardStopsOf(fold, message.id);
  const { service, key, handler } = row.target;
  const extras =
    message.kind === "invoke" ? { extras: { ...message.extras, caller: { service, key, handler } } } : {};
  sendMessage(fold, to, { ...message, ...extras, requester: { ...command, id: row.id, request } });
}

/** Makes a restart wait for the callee of a kept call. Returns false if the callee belongs to this partition. */
export function joinRemoteCallee(fold: Fold, row: Invocation, completionId: number, id: string): boolean {
  const to = fold.tables.partitions.remoteOwnerOf(id);
  if (to === undefined) return false;
  const command = { kind: "join", completionId, resultId: completionId } as const;
  sendRequest({ fold, row }, to, command, { kind: "lookup", id });
  return true;
}

export function applyReply(fold: Fold, { requester, id, alias, result }: ReplyMessage): void {
  // A pending stop names the alias, so a removal of the waiter that names the ID would not know that it must wait.
  if (alias !== undefined) forwardStopsOf(fold, alias);
  const { kind, completionId, resultId = completionId } = requester;
  if (kind !== "join") noteLateReply(fold, requester, id);
  if (isWaiting(fold, requester, completionId) && (kind === "call" || kind === "send")) {
    const row = takeOperation(fold, requester.id, completionId);
    const type = MessageType.CallInvocationIdCompletion;
    notify(fold, row, { type, completionId, result: { kind: "invocation-id", id } }, "");
  }
  if (kind === "send") return;
  if (isWaiting(fold, requester, resultId)) {
    if (result === undefined) confirm(fold.tables.invocations.edit(requester.id), resultId, kind, id);
    else complete(fold, takeOperation(fold, requester.id, resultId), RESULT_TYPES[kind], resultId, result);
  } else if (result === undefined)
    forwardTask(fold, { kind: "leave", subject: id, source: requester.id, number: resultId }, {});
}

/** Returns false if the requester has completed in the meantime. */
function isWaiting({ tables }: Fold, { id, request }: Requester, completionId: number): boolean {
  return tables.invocations.get(id)?.open.get(completionId)?.timer === request;
}

function takeOperation(fold: Fold, id: string, completionId: number): Invocation {
  const row = fold.tables.invocations.edit(id);
  removeOperation(fold, row, completionId);
  return row;
}

/** Turns an operation into one that waits for the invocation `id`. */
function confirm(row: Invocation, completionId: number, kind: Requester["kind"], id: string): void {
  const operation = must(row.open.get(completionId), "operation of a reply");
  row.open.set(completionId, {
    ...operation,
    kind: kind === "attach" ? kind : "call",
    detail: id,
    timer: "",
  });
}

function complete(
  fold: Fold,
  row: Invocation,
  type: CompletionType,
  completionId: number,
  result: Result,
): void {
  notify(fold, row, { type, completionId, result }, "");
}

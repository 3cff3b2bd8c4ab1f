/**
 * The commands whose target belongs to another partition. Such a command becomes a message, and stays an open operation until
 * the reply arrives. A handler therefore learns the ID of a remote callee only once that callee exists, so no signal can
 * arrive before it.
 */
import { type CompletionType, MessageType } from "@holdfast/protocol";

import { must } from "../../assert.ts";
import type {
  RemoteInvoke,
  RemoteLookupMessage,
  PartitionReplyMessage,
  RemoteReplyTarget,
} from "../../partition-rows.ts";
import type { Invocation, InvocationExtras } from "../../rows.ts";
import { removeOpenOperation } from "../../rules/calls/deadlines.ts";
import type { ApplyContext } from "../../rules/core/apply-context.ts";
import { addLinks } from "../../rules/core/origins.ts";
import { appendNotification, completeCommand } from "../../rules/journal/journal.ts";
import { recordLateRemoteReply } from "../../rules/journal/late-partition-replies.ts";
import { sendToPartition } from "../../rules/partitions/partition-outbox.ts";
import { forwardRemoteCancelsAndKills, sendTaskToOwner } from "../../rules/partitions/remote-tasks.ts";
import type { Tables } from "../../tables/tables.ts";
import type { CommandContext } from "./command-context.ts";
import { addOpenOperation } from "./run-sleep-output.ts";

const RESULT_TYPES: Readonly<Record<Exclude<RemoteReplyTarget["kind"], "send">, CompletionType>> = {
  call: MessageType.CallCompletion,
  join: MessageType.CallCompletion,
  attach: MessageType.AttachInvocationCompletion,
  output: MessageType.GetInvocationOutputCompletion,
  reschedule: MessageType.RescheduleCompletion,
};

export type CrossPartitionRequest = Omit<RemoteInvoke, "requester"> | Omit<RemoteLookupMessage, "requester">;

export function sendPartitionRequest(
  { context, row }: Pick<CommandContext, "context" | "row">,
  to: number,
  command: Omit<RemoteReplyTarget, "id" | "request">,
  message: CrossPartitionRequest,
): void {
  const request = String(context.tables.takeNumber());
  const operation = { detail: message.id, since: context.at, timer: request };
  addOpenOperation(row, command.completionId, { kind: "remote", ...operation });
  // The call is open from now on, so that a stop reaches the callee. The stop follows the request through the same outbox.
  if (command.resultId !== undefined) addOpenOperation(row, command.resultId, { kind: "call", ...operation });
  forwardRemoteCancelsAndKills(context, message.id);
  const { service, key, handler } = row.target;
  const extras =
    message.kind === "invoke" ? { extras: { ...message.extras, caller: { service, key, handler } } } : {};
  sendToPartition(context, to, { ...message, ...extras, requester: { ...command, id: row.id, request } });
}

/** Makes a restart wait for the callee of a kept call. Returns false if the callee belongs to this partition. */
export function joinCrossPartitionCallee(
  context: ApplyContext,
  row: Invocation,
  completionId: number,
  id: string,
): boolean {
  const to = context.tables.partitions.remoteOwnerOf(id);
  if (to === undefined) return false;
  const command = { kind: "join", completionId, resultId: completionId } as const;
  sendPartitionRequest({ context, row }, to, command, { kind: "lookup", id });
  return true;
}

export function applyPartitionReply(
  context: ApplyContext,
  { requester, id, alias, result, links }: PartitionReplyMessage,
): void {
  // A pending stop names the alias, so a removal of the waiter that names the ID would not know that it must wait.
  if (alias !== undefined) forwardRemoteCancelsAndKills(context, alias);
  const { kind, completionId, resultId = completionId } = requester;
  if (kind !== "join") recordLateRemoteReply(context, requester, id);
  if (isWaiting(context, requester, completionId) && (kind === "call" || kind === "send")) {
    const row = takeOperation(context, requester.id, completionId);
    const type = MessageType.CallInvocationIdCompletion;
    appendNotification(context, row, { type, completionId, result: { kind: "invocation-id", id } }, "");
  }
  if (kind === "send") return;
  if (isWaiting(context, requester, resultId)) {
    if (result === undefined)
      return confirm(context.tables.invocations.edit(requester.id), resultId, kind, id);
    const row = takeOperation(context, requester.id, resultId);
    addLinks(context.tables, row, links);
    completeCommand(context, row, RESULT_TYPES[kind], resultId, result);
  } else if (result === undefined)
    sendTaskToOwner(context, { kind: "leave", subject: id, source: requester.id, number: resultId }, {});
}

/** Returns false if the requester has completed in the meantime. */
function isWaiting(
  { tables }: ApplyContext,
  { id, request }: RemoteReplyTarget,
  completionId: number,
): boolean {
  return tables.invocations.get(id)?.open.get(completionId)?.timer === request;
}

function takeOperation(context: ApplyContext, id: string, completionId: number): Invocation {
  const row = context.tables.invocations.edit(id);
  removeOpenOperation(context, row, completionId);
  return row;
}

/** Turns an operation into one that waits for the invocation `id`. */
function confirm(row: Invocation, completionId: number, kind: RemoteReplyTarget["kind"], id: string): void {
  const operation = must(row.open.get(completionId), "operation of a reply");
  row.open.set(completionId, {
    ...operation,
    kind: kind === "attach" ? kind : "call",
    detail: id,
    timer: "",
  });
}

// Passes on what a remote callee cannot look up: the ingress principal, and the last event that its caller had seen.

/** The maximum number of restarts that are followed to their original. */
const RESTARTS_MAX = 100;

/** Every callee gets these extras if there are several partitions, so that no call has to follow the chain of its callers. */
export function inheritedExtras(
  tables: Tables,
  caller: Readonly<Invocation>,
  extras: InvocationExtras | undefined,
): InvocationExtras | undefined {
  if (tables.partitions.placement === undefined) return extras;
  const principal = findPrincipal(tables, caller);
  const eventsSeen = tables.events.log.position;
  return principal === undefined ? { ...extras, eventsSeen } : { ...extras, eventsSeen, principal };
}

function findPrincipal({ invocations }: Tables, caller: Readonly<Invocation>): string | undefined {
  let row: Readonly<Invocation> | undefined = caller;
  for (let count = 0; row?.source.kind === "restart" && count < RESTARTS_MAX; count++)
    row = invocations.get(row.source.id);
  return row?.source.kind === "ingress" ? row.source.id || undefined : row?.extras?.principal;
}

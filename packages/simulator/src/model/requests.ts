/**
 * Models the sender's side of a command whose target is in another partition (docs/internals/decisions/partitions.md). Rules:
 *
 * - The command stays open until its reply arrives. A handler learns the ID of a remote callee only from the reply.
 * - A cancellation or kill does not wait for the reply.
 * - If the sender has completed, the reply appends the callee's ID to its journal, and the sender stops waiting.
 * - A reply or a result for a previous invocation with the same ID has no effect on the current one.
 */

import { MessageType, type Result } from "@holdfast/protocol";

import { endHandlerWait, HANDLER_WAIT } from "./continuations.ts";
import { setCallDeadline } from "./deadlines.ts";
import { entryOf, pendingCommands } from "./journal.ts";
import { completeCommand } from "./lifecycle.ts";
import { requestOf, send } from "./links.ts";
import type { ModelInvocation, ModelState } from "./model-state.ts";
import { link } from "./origins.ts";
import type { MessageOf, Requester } from "./partition-state.ts";
import { forward, forwardStopsOf, type Task } from "./tasks.ts";

type Request = Omit<MessageOf<"invoke">, "requester"> | Omit<MessageOf<"lookup">, "requester">;

export function sendRequest(
  state: ModelState,
  sender: ModelInvocation,
  { to, ...command }: Omit<Requester, "id" | "request"> & { readonly to: number },
  message: Request,
): void {
  const requester = { ...command, id: sender.id, request: String(state.takeNumber()) };
  sender.requests.push({ ...requester, target: message.id });
  if (command.resultId !== undefined) sender.targets.set(command.resultId, message.id);
  forwardStopsOf(state, message.id);
  send(state, to, { ...message, requester });
  if (command.resultId !== undefined) setCallDeadline(state, sender, command.resultId);
}

export function applyReply(
  state: ModelState,
  { requester, id, alias, result, links }: MessageOf<"reply">,
): void {
  const { kind, completionId, resultId = completionId } = requester;
  if (completionId === HANDLER_WAIT) {
    if (result !== undefined) endHandlerWait(state, requester.id);
    return;
  }
  if (alias !== undefined) forwardStopsOf(state, alias);
  const sender = takeRequest(state, requester);
  if (sender !== undefined && (kind === "call" || kind === "send"))
    recordCallee(state, sender, completionId, id);
  if (kind === "send") return;
  if (sender !== undefined && sender.status !== "completed") {
    link(state, sender, links);
    if (result === undefined) sender.targets.set(resultId, id);
    else completeCommand(state, sender, resultId, result);
  } else if (result === undefined) {
    forward(state, { task: { kind: "leave", subject: id, source: requester.id, number: resultId } });
  }
}

/** Removes a request, and returns its sender. Returns undefined if the sender no longer exists. */
function takeRequest(state: ModelState, { id, request }: Requester): ModelInvocation | undefined {
  const sender = state.invocations.get(id);
  const index = sender?.requests.findIndex((each) => each.request === request) ?? -1;
  if (index < 0) return undefined;
  sender?.requests.splice(index, 1);
  return sender;
}

function recordCallee(state: ModelState, sender: ModelInvocation, completionId: number, id: string): void {
  const result = { kind: "invocation-id", id } as const;
  const type = MessageType.CallInvocationIdCompletion;
  if (sender.status !== "completed") completeCommand(state, sender, completionId, result);
  else if (sender.journal.length > 0)
    sender.journal.push(entryOf({ type, completionId, result }, sender.attempt));
}

/** Delivers the result of a remote invocation. A result always follows the reply to its request. */
export function applyResult(
  state: ModelState,
  { kind, subject, source, number }: Task,
  result: Result,
  links: readonly string[] | undefined,
): void {
  if (number === HANDLER_WAIT) return endHandlerWait(state, subject);
  const waiter = state.invocations.get(subject);
  if (waiter?.targets.get(number) !== source || requestOf(waiter, number) !== undefined) return;
  const isCall = pendingCommands(waiter).get(number)?.type === MessageType.Call;
  if (isCall !== (kind === "call")) return;
  link(state, waiter, links);
  completeCommand(state, waiter, number, result, source);
}

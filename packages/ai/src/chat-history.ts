/**
 * The history of a chat is an append-only list of messages. An entry with the ID of an earlier message replaces that message
 * and removes all later ones. This one rule covers edits, regenerated answers and answers that continue after an approval.
 * An entry can also name the message that it replaces in `replaces`, which removes a failed message.
 */
import { TerminalError } from "@holdfast/sdk";
import { isToolUIPart, type UIMessage } from "ai";

import {
  countMessageSteps,
  isStoredChatMessage,
  toStoredChatMessage,
  type ChatSubmission,
  type UserToolResponse,
  type UserToolResponses,
} from "./chat-protocol.ts";
import { checkChatMessageSize } from "./message-size.ts";
import { TOOL_UNKNOWN_TEXT } from "./provider-error.ts";
import { warnOnce } from "./warn.ts";

type Part = UIMessage["parts"][number];
type Entry = UIMessage & { readonly replaces?: string };
type PromptSubmission = Exclude<ChatSubmission, { readonly type: "respond" }>;

export function toUiMessages(entries: readonly Entry[]): UIMessage[] {
  const messages: UIMessage[] = [];
  const indexes = new Map<string, number>();
  for (const { replaces, ...entry } of entries) {
    const index = indexes.get(replaces ?? entry.id);
    if (index !== undefined) for (const { id } of messages.splice(index)) indexes.delete(id);
    indexes.set(entry.id, messages.push(entry) - 1);
  }
  return messages;
}

/**
 * Returns the entries that a submission adds. The last one is the message to answer or continue.
 *
 * @param isUnfinished True if the last answer has failed or was stopped.
 */
export function newChatEntries(
  submission: ChatSubmission,
  entries: readonly UIMessage[],
  isUnfinished: boolean,
): UIMessage[] {
  const last = entries.at(-1);
  if (submission.type === "respond") {
    if (
      last?.id !== submission.messageId ||
      countMessageSteps(last) !== submission.steps ||
      !last.parts.some(isPending)
    )
      throw conflictError("This answer is no longer waiting for a response");
    const parts = last.parts.map((part) =>
      isPending(part) ? applyToolResponse(part, submission.responses) : part,
    );
    checkChatMessageSize({ ...last, parts });
    return [{ ...last, parts }];
  }
  const { id } = submission.message;
  // A submission can fail after the server has accepted it.
  const unsent = (submission.unsent ?? []).filter(
    (each) => !entries.some((entry) => isStoredChatMessage(entry, each)),
  );
  const messages = [...unsent, submission.message].map(toStoredChatMessage);
  // The idempotency key catches a repeated message only until its retention ends.
  if (submission.type === "append" && entries.some((entry) => entry.id === id))
    throw conflictError("This message has already been submitted");
  const history = toUiMessages(entries);
  checkLaterMessages(submission, history);
  const added = afterRemovals(submission, history, isUnfinished, messages);
  // Providers reject a prompt that has a tool call without a result.
  if (last === undefined || !last.parts.some(isOpenToolCall)) return added;
  return [
    failOpenToolCalls(withResults(last, submission.results), "The user sent another message."),
    ...added,
  ];
}

/** An edit or a regenerated answer must not hide a message that its page has never seen. */
function checkLaterMessages(
  { message, isAttached, removedIds = [] }: PromptSubmission,
  history: readonly UIMessage[],
): void {
  if (isAttached !== true || !history.some(({ id }) => id === message.id)) return;
  const { id } = history.findLast(({ role }) => role === "user") ?? message;
  if (id !== message.id && !removedIds.includes(id)) throw conflictError("The chat has later messages");
}

/**
 * Returns the entries that add `added`, and that remove the failed messages which the page has removed. Only the messages after
 * the last complete answer or tool call can be removed, because a model that does not see a tool call can repeat it.
 */
function afterRemovals(
  { message, removedIds, hiddenIds = [] }: PromptSubmission,
  history: readonly UIMessage[],
  isUnfinished: boolean,
  added: readonly UIMessage[],
): Entry[] {
  const removed = new Set(removedIds);
  const edited = history.findIndex(({ id }) => id === message.id);
  const earlier = edited === -1 ? history : history.slice(0, edited);
  const isPermanent = (each: UIMessage): boolean =>
    each.role !== "user" && (each !== history.at(-1) || !isUnfinished || each.parts.some(isToolUIPart));
  const failed = earlier.slice(earlier.findLastIndex(isPermanent) + 1);
  // A partial answer is removed with its question.
  const isRemoved = ({ id, role }: UIMessage, index: number): boolean =>
    hiddenIds.includes(id) || removed.has(role === "user" ? id : (failed[index - 1]?.id ?? id));
  const start = failed.findIndex(isRemoved);
  const replaces = failed[start]?.id;
  if (replaces === undefined) return [...added];
  const retained = failed.filter((each, index) => index > start && !isRemoved(each, index));
  return [...retained, ...added].map((each, index) => (index === 0 ? { ...each, replaces } : each));
}

/**
 * Throws if the model would receive a message that the page has removed. The history keeps it, because a page also drops messages
 * when it replaces them with outdated data. `restored` is an answer that the page is about to receive again.
 */
export function rejectHiddenMessages(
  { hiddenIds }: ChatSubmission,
  entries: readonly UIMessage[],
  restored: UIMessage | undefined,
): void {
  const hidden = new Set(hiddenIds);
  if (hidden.size > 0 && toUiMessages(entries).some(({ id }) => hidden.has(id) && id !== restored?.id))
    throw conflictError(
      "Nothing was sent, because the chat still has a message that this page has removed. To replace that message, edit it or an earlier one",
    );
}

/** Warns if the model receives other messages than the page shows. `entries` includes the submission. */
export function warnOfChatMismatch(submission: ChatSubmission, entries: readonly UIMessage[]): void {
  if (submission.type === "respond") return;
  const { firstId, removedIds } = submission;
  if (firstId !== undefined && !entries.some(({ id }) => id === firstId))
    warnOnce(
      "A chat is ignoring the initial messages of a page, because its history does not have them. Pass them to the model in instructions or prepareStep instead.",
    );
  const removed = new Set(removedIds);
  if (removed.size > 0 && toUiMessages(entries).some(({ id }) => removed.has(id)))
    warnOnce(
      "A page does not show a message that it has loaded. The message stays in the chat's history. To replace it, edit it or an earlier message.",
    );
}

/** Adds the results of the tools that have run in the browser. */
function withResults(message: UIMessage, results: UserToolResponses | undefined): UIMessage {
  if (results?.messageId !== message.id || results.steps !== countMessageSteps(message)) return message;
  const { responses } = results;
  const hasResult = (part: Part): boolean =>
    isToolUIPart(part) &&
    isPending(part) &&
    part.state === "input-available" &&
    responses.some(({ toolCallId }) => toolCallId === part.toolCallId);
  const completed = {
    ...message,
    parts: message.parts.map((part) => (hasResult(part) ? applyToolResponse(part, responses) : part)),
  };
  checkChatMessageSize(completed);
  return completed;
}

/**
 * Returns the stored answer to a message that a page has submitted again. A page does so if it has not received the answer.
 * Throws if another tab has replaced the message.
 */
export function findStoredChatReply(
  submission: ChatSubmission,
  entries: readonly UIMessage[],
): UIMessage | undefined {
  if (submission.type !== "replace" && submission.type !== "regenerate") return undefined;
  const messages = toUiMessages(entries);
  const index = messages.findIndex((message) => isStoredChatMessage(message, submission.message));
  const isReplaced = index === -1 && entries.some((entry) => isStoredChatMessage(entry, submission.message));
  if (isReplaced && submission.isRetry === true) throw conflictError("This message was edited or removed");
  if (submission.type === "regenerate") return undefined;
  const [response, next] = index === -1 ? [] : messages.slice(index + 1);
  if (next !== undefined || response?.role === "user") throw conflictError("The chat has later messages");
  return response;
}

/** False if a submission has a user's message that the history lacks. */
export function isChatInputStored(submission: ChatSubmission, entries: readonly UIMessage[]): boolean {
  if (submission.type === "respond") return true;
  const { type, message } = submission;
  return entries.some((entry) =>
    type === "append" ? entry.id === message.id : isStoredChatMessage(entry, message),
  );
}

/** Fails the tool calls of a message that have no result. `cause` is a sentence that says why. */
export function failOpenToolCalls(message: UIMessage, cause: string): UIMessage {
  const close = (part: Part): Part => {
    if (!isToolUIPart(part) || !isOpenToolCall(part)) return part;
    const { approval, ...call } = part;
    // An approved call starts immediately, so a later message is never the reason that it has no result.
    const errorText =
      approval?.approved === true
        ? `The answer was interrupted. ${TOOL_UNKNOWN_TEXT}`
        : `${cause} ${approval === undefined ? TOOL_UNKNOWN_TEXT : "The tool call did not run."}`;
    return { ...call, state: "output-error", errorText } as Part;
  };
  return { ...message, parts: message.parts.map(close) };
}

export function isOpenToolCall(part: Part): boolean {
  return isToolUIPart(part) && !part.state.startsWith("output-");
}

/** True if a tool call is waiting for the user. */
function isPending(part: Part): boolean {
  if (!isToolUIPart(part)) return false;
  return (
    part.state === "approval-requested" ||
    (part.state === "input-available" && part.providerExecuted !== true)
  );
}

/** Takes only the decision or the result from the browser. The tool and its input come from the history. */
function applyToolResponse(part: Part, responses: readonly UserToolResponse[]): Part {
  if (!isToolUIPart(part)) return part;
  const response = responses.find(({ toolCallId }) => toolCallId === part.toolCallId);
  const needsDecision = part.state === "approval-requested";
  if (response === undefined || needsDecision !== (response.approved !== undefined))
    throw conflictError(
      `The tool call ${part.toolCallId} needs ${needsDecision ? "a decision" : "a result"}`,
    );
  const { approved, reason, output = null, errorText } = response;
  if (needsDecision) {
    const approval = { ...part.approval, approved, ...(reason === undefined ? {} : { reason }) };
    return { ...part, state: "approval-responded", approval } as Part;
  }
  const result =
    errorText === undefined ? { state: "output-available", output } : { state: "output-error", errorText };
  return { ...part, ...result } as Part;
}

function conflictError(problem: string): TerminalError {
  return new TerminalError(`${problem}. Reload the chat.`, { code: "chat-conflict", status: 409 });
}

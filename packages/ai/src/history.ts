/**
 * The history of a chat is an append-only list of messages. An entry with the ID of an earlier message replaces that message
 * and removes all later ones. This one rule covers edits, regenerated answers and answers that continue after an approval.
 */
import { TerminalError } from "@holdfast/sdk";
import { isToolUIPart, type UIMessage } from "ai";

import { checkSize } from "./message-size.ts";
import { UNKNOWN_OUTCOME } from "./provider-error.ts";
import {
  countSteps,
  isSame,
  storedForm,
  type Submission,
  type ToolResponse,
  type ToolResponses,
} from "./wire.ts";

type Part = UIMessage["parts"][number];

export function messagesOf(entries: readonly UIMessage[]): UIMessage[] {
  const messages: UIMessage[] = [];
  const indexes = new Map<string, number>();
  for (const entry of entries) {
    const index = indexes.get(entry.id);
    if (index !== undefined) for (const { id } of messages.splice(index)) indexes.delete(id);
    indexes.set(entry.id, messages.push(entry) - 1);
  }
  return messages;
}

/** Returns the entries that a submission adds. The last one is the message to answer or continue. */
export function entriesFor(submission: Submission, entries: readonly UIMessage[]): UIMessage[] {
  const last = entries.at(-1);
  if (submission.type === "respond") {
    if (
      last?.id !== submission.messageId ||
      countSteps(last) !== submission.steps ||
      !last.parts.some(isPending)
    )
      throw conflict("This answer is no longer waiting for a response");
    const parts = last.parts.map((part) => (isPending(part) ? responded(part, submission.responses) : part));
    checkSize({ ...last, parts });
    return [{ ...last, parts }];
  }
  const { id } = submission.message;
  // A submission can fail after the server has accepted it.
  const unsent = (submission.unsent ?? []).filter((each) => !entries.some((entry) => isSame(entry, each)));
  const messages = [...unsent, submission.message].map(storedForm);
  // The idempotency key catches a repeated message only until its retention ends.
  if (submission.type === "append" && entries.some((entry) => entry.id === id))
    throw conflict("This message has already been submitted");
  // Providers reject a prompt that has a tool call without a result.
  if (last === undefined || !last.parts.some(isOpen)) return messages;
  return [closeTools(withResults(last, submission.results), "The user sent another message."), ...messages];
}

/** Adds the results of the tools that have run in the browser. */
function withResults(message: UIMessage, results: ToolResponses | undefined): UIMessage {
  if (results?.messageId !== message.id || results.steps !== countSteps(message)) return message;
  const { responses } = results;
  const hasResult = (part: Part): boolean =>
    isToolUIPart(part) &&
    isPending(part) &&
    part.state === "input-available" &&
    responses.some(({ toolCallId }) => toolCallId === part.toolCallId);
  const completed = {
    ...message,
    parts: message.parts.map((part) => (hasResult(part) ? responded(part, responses) : part)),
  };
  checkSize(completed);
  return completed;
}

/**
 * Returns the stored answer to a message that a page has submitted again. A page does so if it has not received the answer.
 * Throws if another tab has replaced the message.
 */
export function storedAnswer(submission: Submission, entries: readonly UIMessage[]): UIMessage | undefined {
  if (submission.type !== "replace" && submission.type !== "regenerate") return undefined;
  const messages = messagesOf(entries);
  const index = messages.findIndex((message) => isSame(message, submission.message));
  const isReplaced = index === -1 && entries.some((entry) => isSame(entry, submission.message));
  if (isReplaced && submission.isRetry === true) throw conflict("This message was edited or removed");
  if (submission.type === "regenerate") return undefined;
  const [answer, next] = index === -1 ? [] : messages.slice(index + 1);
  if (next !== undefined || answer?.role === "user") throw conflict("The chat has later messages");
  return answer;
}

/** False if a submission has a user's message that the history lacks. */
export function isStored(submission: Submission, entries: readonly UIMessage[]): boolean {
  if (submission.type === "respond") return true;
  const { type, message } = submission;
  return entries.some((entry) => (type === "append" ? entry.id === message.id : isSame(entry, message)));
}

/** Fails the tool calls of a message that have no result. `cause` is a sentence that says why. */
export function closeTools(message: UIMessage, cause: string): UIMessage {
  const close = (part: Part): Part => {
    if (!isToolUIPart(part) || !isOpen(part)) return part;
    const { approval, ...call } = part;
    // An approved call starts immediately, so a later message is never the reason that it has no result.
    const errorText =
      approval?.approved === true
        ? `The answer was interrupted. ${UNKNOWN_OUTCOME}`
        : `${cause} ${approval === undefined ? UNKNOWN_OUTCOME : "The tool call did not run."}`;
    return { ...call, state: "output-error", errorText } as Part;
  };
  return { ...message, parts: message.parts.map(close) };
}

export function isOpen(part: Part): boolean {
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
function responded(part: Part, responses: readonly ToolResponse[]): Part {
  if (!isToolUIPart(part)) return part;
  const response = responses.find(({ toolCallId }) => toolCallId === part.toolCallId);
  const needsDecision = part.state === "approval-requested";
  if (response === undefined || needsDecision !== (response.approved !== undefined))
    throw conflict(`The tool call ${part.toolCallId} needs ${needsDecision ? "a decision" : "a result"}`);
  const { approved, reason, output = null, errorText } = response;
  if (needsDecision) {
    const approval = { ...part.approval, approved, ...(reason === undefined ? {} : { reason }) };
    return { ...part, state: "approval-responded", approval } as Part;
  }
  const result =
    errorText === undefined ? { state: "output-available", output } : { state: "output-error", errorText };
  return { ...part, ...result } as Part;
}

function conflict(problem: string): TerminalError {
  return new TerminalError(`${problem}. Reload the chat.`, { code: "chat-conflict", status: 409 });
}

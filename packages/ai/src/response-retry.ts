/** Continues an answer that is not waiting for the user after its completed tool calls, so that they do not run again. */
import { isToolUIPart, type UIMessage } from "ai";

import { isOpenToolCall } from "./chat-history.ts";
import {
  countMessageSteps,
  uiMessageTextLength,
  type ChatSubmission,
  type UserToolResponse,
} from "./chat-protocol.ts";

/** An answer that has failed or was stopped. It can be retried while the history has `version` entries. */
export type RetryableChatResponse = { readonly messageId: string; readonly version: number };

export interface ChatRetryStartPoint {
  /** The message to continue. */
  readonly message: UIMessage;
  /** True if the text of the last step was removed from the message. */
  readonly isShortened: boolean;
  /** True if the message differs from the stored one. */
  readonly isChanged: boolean;
}

/** Returns undefined unless the submission comes from a page that shows the last answer as it is stored. */
export function findChatResponseRetry(
  submission: ChatSubmission,
  entries: readonly UIMessage[],
  unfinished: RetryableChatResponse | undefined,
): ChatRetryStartPoint | undefined {
  if (submission.type !== "respond") return undefined;
  const { messageId: id, steps, responses } = submission;
  const last = entries.at(-1);
  const isFinished = !isChatResponseRetryable(id, entries, unfinished);
  if (isFinished && (last?.id !== id || last.role !== "assistant")) return undefined;
  // An answer without content is not stored.
  const message: UIMessage = last?.id === id ? last : { id, role: "assistant", parts: [] };
  const { parts } = message;
  const calls = parts.slice(lastStepStart(message)).filter(isToolUIPart);
  const isStored = ({ toolCallId, approved, output }: UserToolResponse): boolean =>
    approved === undefined &&
    calls.some(
      (call) =>
        call.toolCallId === toolCallId &&
        JSON.stringify(call.output ?? null) === JSON.stringify(output ?? null),
    );
  if (countMessageSteps(message) !== steps || parts.some(isOpenToolCall) || !responses.every(isStored))
    return undefined;
  if (!isFinished) return prepareChatRetry(message);
  // A page that has lost its connection has only a part of the answer, and its user has not asked for more.
  const results = calls.filter(({ state }) => state !== "output-denied");
  if (submission.textLength !== uiMessageTextLength(message) || responses.length !== results.length)
    return undefined;
  if (calls.length > 0) return { message, isShortened: false, isChanged: false };
  // The empty step marks the text as complete, so that a retry of the continuation keeps it.
  return {
    message: { ...message, parts: [...parts, { type: "step-start" }] },
    isShortened: false,
    isChanged: true,
  };
}

export function isChatResponseRetryable(
  id: string,
  entries: readonly UIMessage[],
  unfinished: RetryableChatResponse | undefined,
): boolean {
  return unfinished?.messageId === id && unfinished.version === entries.length;
}

/** Some providers reject a prompt that ends with the assistant's text, so the interrupted model call starts again. */
export function prepareChatRetry(message: UIMessage): ChatRetryStartPoint {
  const { parts } = message;
  const start = lastStepStart(message);
  const isShortened = start < parts.length && !parts.slice(start).some(isToolUIPart);
  return {
    message: isShortened ? { ...message, parts: parts.slice(0, start) } : message,
    isShortened,
    isChanged: isShortened,
  };
}

function lastStepStart({ parts }: UIMessage): number {
  return parts.findLastIndex(({ type }) => type === "step-start") + 1;
}

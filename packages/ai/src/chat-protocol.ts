/** The messages that the transport, the route and the handlers of a chat exchange. */
import type { UIMessage, UIMessageChunk } from "ai";

/** The user's response to a tool call: an approval decision, or the result of a tool that runs in the browser. */
export interface UserToolResponse {
  readonly toolCallId: string;
  readonly approved?: boolean | undefined;
  readonly reason?: string | undefined;
  readonly output?: unknown;
  readonly errorText?: string | undefined;
}

/** The responses to the tool calls in the last step of an answer. */
export interface UserToolResponses {
  readonly messageId: string;
  /** The `countMessageSteps` of the message that the user has seen. A provider may reuse a tool call ID in a later step. */
  readonly steps: number;
  readonly responses: readonly UserToolResponse[];
}

/** Starts an answer. Submissions with the same `id` share one invocation. */
export type ChatSubmission = {
  readonly id: string;
  /** The IDs of the messages of any role that the page has shown, and does not show now. They must not reach the model. */
  readonly hiddenIds?: readonly string[];
} & (
  | {
      /**
       * "regenerate" removes the stored message with the same ID and all later messages. "replace" does so only if the message
       * has changed. Otherwise, it is a retry.
       */
      readonly type: "append" | "replace" | "regenerate";
      readonly message: UIMessage;
      /** Earlier messages on the page whose submission has failed. */
      readonly unsent?: readonly UIMessage[];
      /** The tool results that the page shows in the previous answer. */
      readonly results?: UserToolResponses;
      /** True if the page has not changed the message since it loaded or submitted it. */
      readonly isRetry?: boolean;
      /**
       * The IDs of the user messages that the page has loaded, shown or submitted, and does not show now. Unlike `hiddenIds`,
       * they do not prove a removal, so they never cause an error.
       */
      readonly removedIds?: readonly string[];
      /** True if the page is attached, so that it has seen no later message that `removedIds` lacks. */
      readonly isAttached?: boolean;
      /** The ID of the first message on the page, unless that is `message`. */
      readonly firstId?: string;
    }
  | (UserToolResponses & {
      /** Continues the last answer. */
      readonly type: "respond";
      /** The `uiMessageTextLength` of the message that the user has seen. */
      readonly textLength?: number;
    })
);

/** A request to the route. */
export type ChatRouteRequest =
  | { readonly type: "messages" }
  | { readonly type: "latest" }
  | { readonly type: "submit"; readonly submission: ChatSubmission }
  /** Asks whether the history still lacks the message of a confirmed submission. */
  | { readonly type: "queued"; readonly submission: ChatSubmission }
  | { readonly type: "follow"; readonly invocationId: string; readonly after?: string | undefined }
  | { readonly type: "stop"; readonly id: string };

/** Reports a permanent error in the response to "follow", whose status has already been sent. */
export type ChatStreamError = { readonly type: "rejected"; readonly message: string };

export interface ChatTail {
  /** The invocation that is answering, if any. */
  readonly invocationId?: string | undefined;
  /** The last stored message. If an invocation is answering, this is the message that it answers or continues. */
  readonly message?: UIMessage | undefined;
  /** The user message that `message` is or answers. */
  readonly question?: UIMessage | undefined;
  /** The ID of the answer to that question, if the answer is stored or in flight. */
  readonly answerId?: string | undefined;
  /** True if the last answer has failed or was stopped. */
  readonly isUnfinished: boolean;
}

/**
 * An item in the stream of a chat. A string is a delta of the text part that started last, which keeps a token small. The
 * JSON of a chunk that could exceed the item size limit is split into fragments.
 */
export type ChatStreamItem =
  | string
  | UIMessageChunk
  | { readonly type: "fragment"; readonly json: string; readonly isLast: boolean };

/** Omits empty steps, because a page keeps the start of a failed model call and the history does not. */
export function countMessageSteps({ parts }: UIMessage): number {
  return parts.filter(({ type }, index) => type !== "step-start" && parts[index - 1]?.type === "step-start")
    .length;
}

export function uiMessageTextLength({ parts }: UIMessage): number {
  return parts.reduce((sum, part) => sum + (part.type === "text" ? part.text.length : 0), 0);
}

/** True if a stored entry is the given user message, without changes. */
export function isStoredChatMessage(entry: UIMessage | undefined, message: UIMessage): boolean {
  return (
    entry?.id === message.id &&
    JSON.stringify(toStoredChatMessage(entry)) === JSON.stringify(toStoredChatMessage(message))
  );
}

export function toStoredChatMessage({ id, role, parts, metadata }: UIMessage): UIMessage {
  return metadata === undefined ? { id, role, parts } : { id, role, parts, metadata };
}

export function chatStreamName(service: string, chatId: string): string {
  return `${service}/${chatId}`;
}

/**
 * The state of a chat.
 *
 * An invocation that is killed, or cancelled while its code fails, cannot store its answer. It therefore appends each tool call
 * and result to the list `CHAT_TOOL_CALLS_KEY` immediately. The next exclusive handler builds the answer from that list.
 */
import { type ListView, type ObjectContext, TerminalError } from "@holdfast/sdk";
import { readUIMessageStream, type UIMessage, type UIMessageChunk } from "ai";

import { failOpenToolCalls, isOpenToolCall } from "./chat-history.ts";
import { truncateChatMessageParts } from "./message-size.ts";
import type { RetryableChatResponse } from "./response-retry.ts";

export const CHAT_HISTORY_KEY = "messages";
export const CHAT_TOOL_CALLS_KEY = "calls";
export const IN_FLIGHT_CHAT_RESPONSE_KEY = "open";
export const RETRYABLE_CHAT_RESPONSE_KEY = "unfinished";

/** The answer that is in flight. Its stream starts after the entry at `index`. */
export type InFlightChatResponse = {
  readonly invocationId: string;
  readonly index: number;
  readonly messageId: string;
};

/** Returns the entries of the history, after storing an answer that is still open. Such an answer has no invocation. */
export async function recoverChatHistory(ctx: ObjectContext): Promise<UIMessage[]> {
  const entries = await readHistory(ctx.state.list<UIMessage>(CHAT_HISTORY_KEY));
  const open = await ctx.state.get<InFlightChatResponse>(IN_FLIGHT_CHAT_RESPONSE_KEY);
  if (open === undefined) return entries;
  const chunks = await readHistory(ctx.state.list<UIMessageChunk>(CHAT_TOOL_CALLS_KEY));
  const last = entries.at(-1);
  const base: UIMessage =
    last?.id === open.messageId ? last : { id: open.messageId, role: "assistant", parts: [] };
  const hasChanged = chunks.length > 0 || base.parts.some(isOpenToolCall);
  const message = failOpenToolCalls(await applyUiChunks(base, chunks), "The answer was interrupted.");
  storeChatResponse(ctx, entries, hasChanged ? message : undefined, base.id);
  return entries;
}

/** Appends an answer to the history and to `entries`. `unfinishedId` is the ID of an answer that can be retried. */
export function storeChatResponse(
  ctx: ObjectContext,
  entries: UIMessage[],
  message: UIMessage | undefined,
  unfinishedId?: string,
): void {
  if (message?.parts.some(({ type }) => type !== "step-start") === true)
    appendChatMessages(ctx, entries, [{ ...message, parts: truncateChatMessageParts(message.parts) }]);
  if (unfinishedId !== undefined)
    ctx.state.set(RETRYABLE_CHAT_RESPONSE_KEY, {
      messageId: unfinishedId,
      version: entries.length,
    } satisfies RetryableChatResponse);
  ctx.state.clear(IN_FLIGHT_CHAT_RESPONSE_KEY);
  ctx.state.list(CHAT_TOOL_CALLS_KEY).clear();
}

/** Appends each message separately, because the size limit applies to one append. */
export function appendChatMessages(
  ctx: ObjectContext,
  entries: UIMessage[],
  added: readonly UIMessage[],
): void {
  for (const message of added) ctx.state.list<UIMessage>(CHAT_HISTORY_KEY).append(message);
  entries.push(...added);
}

/** Inline files can make a history, or even a page of it, exceed the limit of one list read. */
const PAGE_ENTRIES = 100;

/** Attempts a single read first, because the list cache holds only one range of a list. */
async function readHistory<Entry>(history: ListView<Entry>): Promise<Entry[]> {
  const all = await history.read().catch(unlessTooLarge);
  if (all !== undefined) return all;
  const entries: Entry[] = [];
  for (;;) {
    const page = await readChatHistoryPage(history, entries.length);
    if (page.length === 0) return entries;
    entries.push(...page);
  }
}

/** Returns at least one entry, unless `from` is the end of the history. */
export async function readChatHistoryPage<Entry>(history: ListView<Entry>, from: number): Promise<Entry[]> {
  for (let limit = PAGE_ENTRIES; limit > 1; limit = Math.ceil(limit / 2)) {
    const page = await history.read({ from, limit }).catch(unlessTooLarge);
    if (page !== undefined) return page;
  }
  return history.read({ from, limit: 1 });
}

function unlessTooLarge(error: unknown): undefined {
  if (error instanceof TerminalError && error.code === "limit-exceeded") return undefined;
  throw error;
}

/** Builds a message from chunks, as `useChat` does. */
export async function applyUiChunks(base: UIMessage, chunks: readonly UIMessageChunk[]): Promise<UIMessage> {
  const start = (controller: ReadableStreamDefaultController<UIMessageChunk>): void => {
    for (const chunk of chunks) controller.enqueue(chunk);
    controller.close();
  };
  let message = structuredClone(base);
  const stream = new ReadableStream({ start });
  for await (message of readUIMessageStream({ message, stream, terminateOnError: true }));
  // The browser receives JSON, and the list cache shares only plain values.
  return JSON.parse(JSON.stringify(message)) as UIMessage;
}

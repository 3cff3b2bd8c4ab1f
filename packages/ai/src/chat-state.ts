/**
 * The state of a chat.
 *
 * An invocation that is killed, or cancelled while its code fails, cannot store its answer. It therefore appends each tool call
 * and result to the list `CALLS_KEY` immediately. The next exclusive handler builds the answer from that list.
 */
import type { ObjectContext } from "@holdfast/sdk";
import type { UIMessage, UIMessageChunk } from "ai";

import { applyChunks } from "./apply-chunks.ts";
import { failOpenToolCalls, isOpenToolCall } from "./history.ts";
import { shrinkToFit } from "./message-size.ts";
import { readHistory } from "./read-history.ts";
import type { UnfinishedResponse } from "./response-retry.ts";

export const HISTORY_KEY = "messages";
export const CALLS_KEY = "calls";
export const OPEN_RESPONSE_KEY = "open";
export const UNFINISHED_KEY = "unfinished";

/** The answer that is in flight. Its stream starts after the entry at `index`. */
export type OpenResponse = {
  readonly invocationId: string;
  readonly index: number;
  readonly messageId: string;
};

/** Returns the entries of the history, after storing an answer that is still open. Such an answer has no invocation. */
export async function recoverHistory(ctx: ObjectContext): Promise<UIMessage[]> {
  const entries = await readHistory(ctx.state.list<UIMessage>(HISTORY_KEY));
  const open = await ctx.state.get<OpenResponse>(OPEN_RESPONSE_KEY);
  if (open === undefined) return entries;
  const chunks = await readHistory(ctx.state.list<UIMessageChunk>(CALLS_KEY));
  const last = entries.at(-1);
  const base: UIMessage =
    last?.id === open.messageId ? last : { id: open.messageId, role: "assistant", parts: [] };
  const hasChanged = chunks.length > 0 || base.parts.some(isOpenToolCall);
  const message = failOpenToolCalls(await applyChunks(base, chunks), "The answer was interrupted.");
  closeResponse(ctx, entries, hasChanged ? message : undefined, base.id);
  return entries;
}

/** Appends an answer to the history and to `entries`. `unfinishedId` is the ID of an answer that can be retried. */
export function closeResponse(
  ctx: ObjectContext,
  entries: UIMessage[],
  message: UIMessage | undefined,
  unfinishedId?: string,
): void {
  if (message?.parts.some(({ type }) => type !== "step-start") === true)
    appendMessages(ctx, entries, [{ ...message, parts: shrinkToFit(message.parts) }]);
  if (unfinishedId !== undefined)
    ctx.state.set(UNFINISHED_KEY, {
      messageId: unfinishedId,
      version: entries.length,
    } satisfies UnfinishedResponse);
  ctx.state.clear(OPEN_RESPONSE_KEY);
  ctx.state.list(CALLS_KEY).clear();
}

/** Appends each message separately, because the size limit applies to one append. */
export function appendMessages(ctx: ObjectContext, entries: UIMessage[], added: readonly UIMessage[]): void {
  for (const message of added) ctx.state.list<UIMessage>(HISTORY_KEY).append(message);
  entries.push(...added);
}

/**
 * The state of a chat.
 *
 * An invocation that is killed, or cancelled while its code fails, cannot store its answer. It therefore appends each tool call
 * and result to the list `CALLS` immediately. The next exclusive handler builds the answer from that list.
 */
import type { ObjectContext } from "@holdfast/sdk";
import type { UIMessage, UIMessageChunk } from "ai";

import { applyChunks } from "./apply-chunks.ts";
import { closeTools, isOpen } from "./history.ts";
import { shrink } from "./message-size.ts";
import { readHistory } from "./read-history.ts";
import type { Unfinished } from "./retry.ts";

export const HISTORY = "messages";
export const CALLS = "calls";
export const OPEN = "open";
export const UNFINISHED = "unfinished";

/** The answer that is in flight. Its stream starts after the entry at `index`. */
export type Open = { readonly invocationId: string; readonly index: number; readonly messageId: string };

/** Returns the entries of the history, after storing an answer that is still open. Such an answer has no invocation. */
export async function recoverHistory(ctx: ObjectContext): Promise<UIMessage[]> {
  const entries = await readHistory(ctx.state.list<UIMessage>(HISTORY));
  const open = await ctx.state.get<Open>(OPEN);
  if (open === undefined) return entries;
  const chunks = await readHistory(ctx.state.list<UIMessageChunk>(CALLS));
  const last = entries.at(-1);
  const base: UIMessage =
    last?.id === open.messageId ? last : { id: open.messageId, role: "assistant", parts: [] };
  const hasChanged = chunks.length > 0 || base.parts.some(isOpen);
  const message = closeTools(await applyChunks(base, chunks), "The answer was interrupted.");
  closeAnswer(ctx, entries, hasChanged ? message : undefined, base.id);
  return entries;
}

/** Appends an answer to the history and to `entries`. `unfinishedId` is the ID of an answer that can be retried. */
export function closeAnswer(
  ctx: ObjectContext,
  entries: UIMessage[],
  message: UIMessage | undefined,
  unfinishedId?: string,
): void {
  if (message?.parts.some(({ type }) => type !== "step-start") === true)
    append(ctx, entries, [{ ...message, parts: shrink(message.parts) }]);
  if (unfinishedId !== undefined)
    ctx.state.set(UNFINISHED, { messageId: unfinishedId, version: entries.length } satisfies Unfinished);
  ctx.state.clear(OPEN);
  ctx.state.list(CALLS).clear();
}

/** Appends each message separately, because the size limit applies to one append. */
export function append(ctx: ObjectContext, entries: UIMessage[], added: readonly UIMessage[]): void {
  for (const message of added) ctx.state.list<UIMessage>(HISTORY).append(message);
  entries.push(...added);
}

/** Defines the virtual object of a chat. Its key is the ID of the chat. */
import {
  object,
  shared,
  TerminalError,
  type ExecutionOptions,
  type HandlerRef,
  type ObjectContext,
  type Servable,
  type SharedContext,
} from "@holdfast/sdk";
import { convertToModelMessages, type UIMessage } from "ai";

import { Answer } from "./answer.ts";
import { DurableCall, type Settings, type StepsOptions } from "./durable.ts";
import { closeTools, entriesFor, isOpen, messagesOf, missingEntries } from "./history.ts";
import { libraryError } from "./provider-error.ts";
import { readHistory, readPage } from "./read-history.ts";
import { retryOf, type Unfinished } from "./retry.ts";
import { readSubmission } from "./validate.ts";
import { streamName, type Latest, type Submission } from "./wire.ts";

/** The settings of `streamText`, without the prompt, and the options of the steps. */
export type ChatSettings = Omit<Settings, "prompt" | "messages"> & StepsOptions;

/** Returns the settings for one answer. The function is handler code, so it must be deterministic. */
export type ChatSettingsFunction = (
  ctx: ObjectContext,
  messages: readonly UIMessage[],
) => ChatSettings | Promise<ChatSettings>;

/** The return type of `chat`. Pass it to an endpoint or an embedded server, and to `chatRoute`. */
export interface ChatDefinition extends Servable {
  readonly answer: HandlerRef<[chatId: string, submission: Submission], void>;
  /** Stores the user's message without answering it, unless the history already has that message. */
  readonly store: HandlerRef<[chatId: string, submission: Submission], void>;
  /** Closes an answer whose invocation was killed. Otherwise, it does nothing. */
  readonly recover: HandlerRef<[chatId: string, input?: undefined], void>;
  /** Returns a page of the history's entries, starting at the given index. An empty page marks the end. */
  readonly entries: HandlerRef<[chatId: string, from: number], UIMessage[]>;
  readonly latest: HandlerRef<[chatId: string, input?: undefined], Latest>;
  /** Cancels the given invocation, or by default the answer that is in flight. */
  readonly stop: HandlerRef<[chatId: string, invocationId?: string | undefined], void>;
}

/** The answer that is in flight, and the index of the entry that it answers or continues. */
type Open = { readonly invocationId: string; readonly index: number };

const HISTORY = "messages";
const OPEN = "open";
const UNFINISHED = "unfinished";
/** A retained journal would keep a copy of the messages for every page load. */
const READ = { journalRetention: "0s" } as const;

/**
 * Defines a chat that stores its history and streams its answers.
 *
 * @example export const support = chat("support", { model, tools, stopWhen: stepCountIs(10) });
 */
export function chat(
  name: string,
  settings: ChatSettings | ChatSettingsFunction,
  options: ExecutionOptions = {},
): ChatDefinition {
  const settingsOf = typeof settings === "function" ? settings : () => settings;
  return object(name, options, {
    answer: (ctx: ObjectContext, submission: Submission) => answer(ctx, name, settingsOf, submission),
    store: async (ctx: ObjectContext, input: Submission) => {
      const submission = readSubmission(input);
      const history = ctx.state.list<UIMessage>(HISTORY);
      history.append(...missingEntries(submission, await readHistory(history)));
    },
    recover: async (ctx: ObjectContext) => {
      // This handler is exclusive, so an answer that is still open has no invocation.
      if ((await ctx.state.get<Open>(OPEN)) === undefined) return;
      const history = ctx.state.list<UIMessage>(HISTORY);
      const [last] = await history.read({ last: 1 });
      if (last?.parts.some(isOpen) === true) history.append(closeTools(last, "The answer was interrupted."));
      ctx.state.clear(OPEN);
    },
    entries: shared(READ, (ctx: SharedContext, from: number) =>
      readPage(ctx.state.list<UIMessage>(HISTORY), from),
    ),
    latest: shared(READ, async (ctx: SharedContext): Promise<Latest> => {
      const history = ctx.state.list<UIMessage>(HISTORY);
      const version = await history.length();
      const open = await ctx.state.get<Open>(OPEN);
      const [message] = await history.read({ from: open?.index ?? Math.max(0, version - 1), limit: 1 });
      const isUnfinished = (await ctx.state.get<Unfinished>(UNFINISHED))?.version === version;
      return { invocationId: open?.invocationId, message, version, isUnfinished };
    }),
    stop: shared({}, async (ctx: SharedContext, invocationId?: string) => {
      const id = invocationId ?? (await ctx.state.get<Open>(OPEN))?.invocationId;
      if (id !== undefined) ctx.cancel(id);
    }),
  });
}

async function answer(
  ctx: ObjectContext,
  name: string,
  settingsOf: ChatSettingsFunction,
  input: Submission,
): Promise<void> {
  const submission = readSubmission(input);
  const stream = streamName(name, ctx.key);
  const history = ctx.state.list<UIMessage>(HISTORY);
  const entries = await readHistory(history);
  const retry = retryOf(submission, entries, await ctx.state.get<Unfinished>(UNFINISHED));
  let added: UIMessage[];
  try {
    if (retry === undefined) added = entriesFor(submission, entries);
    else added = retry.isShortened ? [retry.message] : [];
  } catch (error) {
    if (error instanceof TerminalError) ctx.stream(stream).write({ type: "error", errorText: error.message });
    throw error;
  }
  history.append(...added);
  ctx.state.clear(UNFINISHED);
  if (retry?.isShortened === true) ctx.stream(stream).write({ type: "reset-step" });
  ctx.state.set(OPEN, { invocationId: ctx.invocationId, index: entries.push(...added) - 1 } satisfies Open);
  const messages = messagesOf(entries);
  const continued = submission.type === "respond" ? (retry?.message ?? messages.at(-1)) : undefined;
  const base: UIMessage = continued ?? { id: ctx.uuid(), role: "assistant", parts: [] };
  const store = (message: UIMessage | undefined): void => {
    if (message?.parts.some(({ type }) => type !== "step-start") === true) {
      history.append(message);
      entries.push(message);
    }
    ctx.state.clear(OPEN);
  };
  let writer: Answer | undefined;
  try {
    const { modelStep = {}, toolSteps = {}, ...settings } = await settingsOf(ctx, messages);
    const { tools = {} } = settings;
    writer = new Answer(ctx, stream, tools, base);
    const prompt = await convertToModelMessages(messages, { tools });
    const result = new DurableCall(ctx, { modelStep, toolSteps }, writer).streamText({
      ...settings,
      messages: prompt,
    });
    await result.stream.pipeTo(new WritableStream());
    store(await writer.finish());
  } catch (thrown) {
    const error = libraryError(thrown);
    // Other errors fail only the attempt, so they must leave nothing in the journal.
    if (error instanceof TerminalError) {
      store(await writer?.interrupt(error));
      ctx.state.set(UNFINISHED, { messageId: base.id, version: entries.length } satisfies Unfinished);
    }
    throw error;
  }
}

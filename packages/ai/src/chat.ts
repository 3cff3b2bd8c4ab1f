/** Defines the virtual object of a chat. Its key is the ID of the chat. */
import {
  CancelledError,
  event,
  object,
  shared,
  TerminalError,
  type ExecutionOptions,
  type HandlerRef,
  type ObjectContext,
  type Servable,
  type SharedContext,
} from "@holdfast/sdk";
import { hasStrictCancellation } from "@holdfast/sdk/internals";
import { object as v1Object } from "@holdfast/sdk/v1";
import { convertToModelMessages, type UIMessage } from "ai";

import {
  newChatEntries,
  toUiMessages,
  findStoredChatReply,
  warnOfChatMismatch,
  rejectHiddenMessages,
} from "./chat-history.ts";
import { chatStreamName, type ChatTail, type ChatSubmission } from "./chat-protocol.ts";
import {
  appendChatMessages,
  storeChatResponse,
  CHAT_HISTORY_KEY,
  IN_FLIGHT_CHAT_RESPONSE_KEY,
  type InFlightChatResponse,
  readChatHistoryPage,
  recoverChatHistory,
  RETRYABLE_CHAT_RESPONSE_KEY,
} from "./chat-state.ts";
import { DurableLlmCall, type StreamTextSettings, type StepsOptions } from "./durable-call.ts";
import { messageToChunks } from "./message-chunks.ts";
import { checkChatMessageSize, CHAT_TOO_LARGE_CODE } from "./message-size.ts";
import { mapAiSdkError } from "./provider-error.ts";
import {
  isChatResponseRetryable,
  prepareChatRetry,
  findChatResponseRetry,
  type ChatRetryStartPoint,
  type RetryableChatResponse,
} from "./response-retry.ts";
import { ChatResponseWriter, writeUiChunk } from "./response-writer.ts";
import { checkChatSettings } from "./unsupported-settings.ts";
import { parseChatSubmission } from "./validate-request.ts";

/** The settings of `streamText`, without the prompt, and the options of the steps. */
export type ChatSettings = Omit<StreamTextSettings, "prompt" | "messages"> & StepsOptions;

/** Returns the settings for one answer. The function is handler code, so it must be deterministic. */
export type ChatSettingsFunction = (
  ctx: ObjectContext,
  messages: readonly UIMessage[],
) => ChatSettings | Promise<ChatSettings>;

/** The options of a chat's virtual object. */
export interface ChatOptions extends ExecutionOptions {
  /** With "v1", the chat has the rules of `holdfast/v1`. By default, it has those of `holdfast`. */
  readonly rules?: "v1";
}

/** The return type of `chat`. Pass it to an endpoint or an embedded server, and to `chatRoute`. */
export interface ChatDefinition extends Servable {
  readonly answer: HandlerRef<[chatId: string, submission: ChatSubmission], void>;
  /** Stores an answer whose invocation has ended without storing it. Otherwise, it does nothing. */
  readonly recover: HandlerRef<[chatId: string, input?: undefined], void>;
  /** Returns a page of the history's entries, starting at the given index. An empty page marks the end. */
  readonly entries: HandlerRef<[chatId: string, from: number], UIMessage[]>;
  readonly latest: HandlerRef<[chatId: string, input?: undefined], ChatTail>;
  /** Ends the answer that is in flight, and those that are queued behind it. */
  readonly stop: HandlerRef<[chatId: string, input?: undefined], void>;
  /** Cancels only the answer that is in flight. */
  readonly cancel: HandlerRef<[chatId: string, input?: undefined], void>;
}

/** A retained journal would keep a copy of the messages for every page load. */
const READ = { journalRetention: "0s" } as const;

/**
 * Tells the queued answers of a chat that they were stopped. Its payload and its key are the name of the chat's stream. A wait
 * sees only the events since its invocation was created, so later answers are not affected.
 */
const STOPPED = event<string>("holdfast-ai/stopped", { key: (stream) => stream });

/**
 * Defines a chat that stores its history and streams its answers.
 *
 * @example export const support = chat("support", { model, tools, stopWhen: stepCountIs(10) }, { rules: "v1" });
 */
export function chat(
  name: string,
  settings: ChatSettings | ChatSettingsFunction,
  { rules, ...options }: ChatOptions = {},
): ChatDefinition {
  if (rules !== undefined && rules !== "v1")
    throw new TypeError(
      `The option rules of the chat "${name}" must be "v1", but is ${JSON.stringify(rules)}.`,
    );
  const define = rules === "v1" ? v1Object : object;
  const settingsOf = typeof settings === "function" ? settings : () => settings;
  const definition: ChatDefinition = define(name, options, {
    answer: (ctx: ObjectContext, submission: ChatSubmission) =>
      generateResponse(ctx, name, settingsOf, submission),
    recover: async (ctx: ObjectContext) => {
      if ((await ctx.state.get<InFlightChatResponse>(IN_FLIGHT_CHAT_RESPONSE_KEY)) !== undefined)
        await recoverChatHistory(ctx);
    },
    entries: shared(READ, (ctx: SharedContext, from: number) =>
      readChatHistoryPage(ctx.state.list<UIMessage>(CHAT_HISTORY_KEY), from),
    ),
    latest: shared(READ, async (ctx: SharedContext): Promise<ChatTail> => {
      const history = ctx.state.list<UIMessage>(CHAT_HISTORY_KEY);
      // An answer can complete between two reads. In the other order, a page would get neither its invocation nor its result.
      const open = await ctx.state.get<InFlightChatResponse>(IN_FLIGHT_CHAT_RESPONSE_KEY);
      const version = await history.length();
      let index = open?.index ?? Math.max(0, version - 1);
      const [message] = await history.read({ from: index, limit: 1 });
      let question = message;
      while (question?.role === "assistant" && index > 0)
        [question] = await history.read({ from: --index, limit: 1 });
      const unfinished = await ctx.state.get<RetryableChatResponse>(RETRYABLE_CHAT_RESPONSE_KEY);
      return {
        invocationId: open?.invocationId,
        message,
        question,
        answerId: open?.messageId ?? (message?.role === "assistant" ? message.id : undefined),
        isUnfinished: unfinished?.version === version,
      };
    }),
    // An answer sets `IN_FLIGHT_CHAT_RESPONSE_KEY` before it checks for the event, and `cancel` reads it after the event. One of them sees the other.
    stop: shared({}, async (ctx: SharedContext) => {
      ctx.emit(STOPPED, chatStreamName(name, ctx.key));
      // A cancelled answer cannot store its tool calls if its code is failing.
      void ctx.send(definition.recover, ctx.key);
      await ctx.call(definition.cancel, ctx.key);
    }),
    cancel: shared({}, async (ctx: SharedContext) => {
      const open = await ctx.state.get<InFlightChatResponse>(IN_FLIGHT_CHAT_RESPONSE_KEY);
      if (open !== undefined) ctx.cancel(open.invocationId);
    }),
  });
  return definition;
}

function writeStoredMessage(ctx: ObjectContext, stream: string, message: UIMessage): void {
  for (const chunk of messageToChunks(message)) writeUiChunk(ctx.stream(stream), chunk);
}

async function generateResponse(
  ctx: ObjectContext,
  name: string,
  settingsOf: ChatSettingsFunction,
  input: ChatSubmission,
): Promise<void> {
  const submission = parseChatSubmission(input);
  const stream = chatStreamName(name, ctx.key);
  const entries = await recoverChatHistory(ctx);
  const unfinished = await ctx.state.get<RetryableChatResponse>(RETRYABLE_CHAT_RESPONSE_KEY);
  const show = (message: UIMessage): void => writeStoredMessage(ctx, stream, message);
  let stored: UIMessage | undefined;
  let retry: ChatRetryStartPoint | undefined;
  try {
    stored = findStoredChatReply(submission, entries);
    if (stored !== undefined && !isChatResponseRetryable(stored.id, entries, unfinished)) return show(stored);
    retry =
      stored === undefined
        ? findChatResponseRetry(submission, entries, unfinished)
        : prepareChatRetry(stored);
    const changed = retry?.isChanged === true ? [retry.message] : [];
    const isLastUnfinished = unfinished?.version === entries.length;
    const added = retry ? changed : newChatEntries(submission, entries, isLastUnfinished);
    rejectHiddenMessages(submission, [...entries, ...added], stored);
    appendChatMessages(ctx, entries, added);
  } catch (error) {
    if (error instanceof TerminalError) ctx.stream(stream).write({ type: "error", errorText: error.message });
    throw error;
  }
  warnOfChatMismatch(submission, entries);
  ctx.state.clear(RETRYABLE_CHAT_RESPONSE_KEY);
  const messages = toUiMessages(entries);
  const continued = retry?.message ?? (submission.type === "respond" ? messages.at(-1) : undefined);
  const base: UIMessage = continued ?? { id: ctx.uuid(), role: "assistant", parts: [] };
  // A page that has submitted the user's message again does not have the stored answer, so the stream starts with it.
  if (stored !== undefined) show(base);
  else if (retry?.isShortened === true) ctx.stream(stream).write({ type: "reset-step" });
  const index =
    stored === undefined ? entries.length - 1 : entries.findLastIndex(({ role }) => role === "user");
  const open: InFlightChatResponse = { invocationId: ctx.invocationId, index, messageId: base.id };
  ctx.state.set(IN_FLIGHT_CHAT_RESPONSE_KEY, open);
  let writer: ChatResponseWriter | undefined;
  try {
    if ((await ctx.waitFor(STOPPED, stream, { timeout: "0s" })).ok) throw new CancelledError();
    const { modelStep = {}, toolSteps = {}, ...settings } = await settingsOf(ctx, messages);
    checkChatSettings(settings);
    const { tools = {} } = settings;
    writer = new ChatResponseWriter(ctx, stream, tools, base);
    const prompt = await convertToModelMessages(messages, { tools });
    const call = new DurableLlmCall(ctx, { modelStep, toolSteps }, writer);
    await call.streamText({ ...settings, messages: prompt }).stream.pipeTo(new WritableStream());
    const message = await writer.finish();
    checkChatMessageSize(message);
    storeChatResponse(ctx, entries, message);
  } catch (thrown) {
    const error = mapAiSdkError(thrown);
    // Other errors fail only the attempt, so they must leave nothing in the journal.
    if (!(error instanceof TerminalError)) throw error;
    const close = async (c: ObjectContext): Promise<void> => {
      storeChatResponse(c, entries, await writer?.interrupt(c, error), base.id);
      if (error.code === CHAT_TOO_LARGE_CODE)
        c.stream(stream).write({ type: "error", errorText: error.message });
    };
    // In a handler that is not strict, `ctx.cleanup` would log a warning.
    await (hasStrictCancellation(ctx) ? ctx.cleanup(close) : close(ctx));
    throw error;
  }
}

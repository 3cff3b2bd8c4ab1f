/** The entry point for browsers: a transport that connects `useChat` to a `chatRoute`. It imports only types from the AI SDK. */
import type { StreamEvent } from "@holdfast/protocol";
import type { ChatRequestOptions, ChatTransport, UIMessage, UIMessageChunk } from "ai";

import { chunksOf } from "./message-chunks.ts";
import {
  countSteps,
  type Action,
  type Item,
  type Latest,
  type Rejected,
  type Submission,
  type ToolResponse,
  type ToolResponses,
} from "./wire.ts";

/** Options of `HoldfastChatTransport`. */
export interface ChatTransportOptions {
  /** The URL of the route. Defaults to "/api/chat". */
  readonly api?: string;
  /** Sends the requests. Use it to add credentials. Defaults to the global `fetch`. */
  readonly fetch?: typeof fetch;
}

type Caller = Pick<ChatRequestOptions, "headers"> & {
  readonly chatId: string;
  readonly abortSignal?: AbortSignal | undefined;
};
type SendOptions<Message extends UIMessage> = Parameters<ChatTransport<Message>["sendMessages"]>[0];

const RETRY_MS_MIN = 100;
const RETRY_MS_MAX = 3_000;
/** About a minute. */
const FAILURES_MAX = 24;
/** In characters of JSON. Large results of the server's own tools must not make a message exceed the request limit. */
const RESULTS_LENGTH_MAX = 500_000;

/** A response that a retry would not change. */
class RejectedError extends Error {}

/**
 * The `stop` function of `useChat` only disconnects, because `useChat` also calls it when the component unmounts. To stop an
 * answer, call `stop` on the transport.
 *
 * @example useChat({ id, messages: await transport.messages(id), transport, resume: true });
 */
export class HoldfastChatTransport<Message extends UIMessage = UIMessage> implements ChatTransport<Message> {
  readonly resumeStreamIsReplay = true;
  readonly #options: ChatTransportOptions;
  /** The version of the history that `messages` returned, by chat. A submission removes it. */
  readonly #versions = new Map<string, number>();
  /** The ID of the page's last user message at the time of its last submission, by chat. */
  readonly #questionIds = new Map<string, string | undefined>();
  /** The submission that is being answered, by chat. */
  readonly #submissions = new Map<string, Submission>();
  /** The IDs of the user messages whose submission the route has not confirmed. */
  readonly #unsent = new Set<string>();
  /**
   * By chat, the JSON of the last submitted user message, and of the last one in each history that was loaded since. The page
   * may show any of them. They distinguish a retry from an edit.
   */
  readonly #lastMessages = new Map<string, Set<string>>();

  constructor(options: ChatTransportOptions = {}) {
    this.#options = options;
  }

  /** Returns the stored messages. An answer that is in flight arrives when `useChat` resumes. */
  async messages(chatId: string): Promise<Message[]> {
    const stored = await this.#json<{ messages: Message[]; version: number }>(
      { chatId },
      { type: "messages" },
    );
    this.#versions.set(chatId, stored.version);
    const last = stored.messages.findLast(({ role }) => role === "user");
    const known = this.#lastMessages.get(chatId) ?? new Set();
    if (last !== undefined) this.#lastMessages.set(chatId, known.add(JSON.stringify(last)));
    return stored.messages;
  }

  /** Cancels the answer that is in flight. Its stream ends when the partial answer is stored. */
  async stop(chatId: string): Promise<void> {
    await this.#json({ chatId }, { type: "stop", submission: this.#submissions.get(chatId) });
  }

  async sendMessages(options: SendOptions<Message>): Promise<ReadableStream<UIMessageChunk>> {
    const submission = submissionOf(options, this.#unsent, this.#lastMessages.get(options.chatId));
    const messages = submission.type === "respond" ? [] : [...(submission.unsent ?? []), submission.message];
    for (const { id } of messages) this.#unsent.add(id);
    // A submission can be accepted although its response is lost.
    if (submission.type !== "respond")
      this.#lastMessages.set(options.chatId, new Set([JSON.stringify(submission.message)]));
    this.#versions.delete(options.chatId);
    this.#questionIds.set(options.chatId, options.messages.findLast(({ role }) => role === "user")?.id);
    this.#submissions.set(options.chatId, submission);
    const { invocationId } = await this.#json<{ invocationId: string }>(options, {
      type: "submit",
      submission,
    });
    for (const { id } of messages) this.#unsent.delete(id);
    return this.#stream(options, [], invocationId, () => {
      if (this.#submissions.get(options.chatId) === submission) this.#submissions.delete(options.chatId);
    });
  }

  async reconnectToStream(caller: Caller): Promise<ReadableStream<UIMessageChunk> | null> {
    this.#submissions.delete(caller.chatId);
    const { invocationId, message, version, isUnfinished } = await this.#json<Latest>(caller, {
      type: "latest",
      version: this.#versions.get(caller.chatId),
      questionId: this.#questionIds.get(caller.chatId),
    });
    const stored = message?.role === "assistant" ? chunksOf(message) : [];
    // This reason keeps `useChat` from retrying the answer automatically.
    if (isUnfinished && stored.length > 0) stored.push({ type: "finish", finishReason: "interrupted" });
    // An answer can complete between `messages` and this request. It then comes from the history.
    const hasNews = stored.length > 0 && version !== this.#versions.get(caller.chatId);
    return invocationId !== undefined || hasNews ? this.#stream(caller, stored, invocationId) : null;
  }

  #stream(
    caller: Caller,
    first: readonly UIMessageChunk[],
    invocationId: string | undefined,
    onEnd?: () => void,
  ): ReadableStream<UIMessageChunk> {
    const closed = new AbortController();
    const abortSignal = AbortSignal.any([closed.signal, caller.abortSignal ?? closed.signal]);
    const run = async (controller: ReadableStreamDefaultController<UIMessageChunk>): Promise<void> => {
      for (const chunk of first) controller.enqueue(chunk);
      if (invocationId !== undefined)
        await this.#follow(
          { ...caller, abortSignal },
          invocationId,
          decoder((chunk) => controller.enqueue(chunk)),
        );
      onEnd?.();
      controller.close();
    };
    return new ReadableStream({
      start: (controller) => void run(controller).catch((error: unknown) => controller.error(error)),
      cancel: () => closed.abort(),
    });
  }

  /** Reads the events of an invocation until it ends. After a lost connection, resumes after the last event. */
  async #follow(
    caller: Caller,
    invocationId: string,
    onEvent: (event: StreamEvent<Item>) => void,
  ): Promise<void> {
    let after: string | undefined;
    await retry(caller.abortSignal, async (progress) => {
      const response = await this.#post(caller, { type: "follow", invocationId, after });
      for await (const line of linesOf(response)) {
        progress();
        if (!line.startsWith("data: ")) continue;
        const event = JSON.parse(line.slice("data: ".length)) as StreamEvent<Item> | Rejected;
        if (event.type === "rejected") throw new RejectedError(event.message);
        onEvent(event);
        if (event.type === "end" || event.type === "trimmed") return;
        after = event.id;
      }
      throw new Error("The connection to the chat was lost.");
    });
  }

  /** Every action is idempotent, so a request without a response can be retried. */
  #json<Result>(caller: Caller, action: Action): Promise<Result> {
    return retry(caller.abortSignal, async () => (await (await this.#post(caller, action)).json()) as Result);
  }

  async #post({ chatId, headers: given, abortSignal }: Caller, action: Action): Promise<Response> {
    const { api = "/api/chat", fetch: send = fetch } = this.#options;
    const headers = new Headers(given);
    headers.set("content-type", "application/json");
    const body = JSON.stringify({ chatId, ...action });
    const response = await send(api, { method: "POST", headers, body, signal: abortSignal ?? null });
    if (response.ok) return response;
    const message = (await response.text()) || `The chat route responded with status ${response.status}.`;
    throw response.status >= 500 || response.status === 429 ? new Error(message) : new RejectedError(message);
  }
}

/** Sends only what is new. The server has the history. */
function submissionOf(
  { trigger, messageId, messages }: SendOptions<UIMessage>,
  unsentIds: ReadonlySet<string>,
  lastMessages: ReadonlySet<string> | undefined,
): Submission {
  const message = messages.at(-1);
  if (message === undefined) throw new Error("The chat has no message to submit.");
  if (message.role !== "assistant") {
    const unsent = messages.slice(0, -1).filter(({ id }) => unsentIds.has(id));
    const content = { message, ...(unsent.length === 0 ? {} : { unsent }), ...resultsIn(messages) };
    if (trigger === "submit-message" && messageId === undefined)
      return { id: `append:${message.id}`, type: "append", ...content };
    // An edit and a retry both pass a message ID. The server compares the message, but another tab may have edited its copy.
    const isRetry = lastMessages?.has(JSON.stringify(message)) === true;
    const type = trigger === "submit-message" ? "replace" : "regenerate";
    return { id: `${type}:${randomId()}`, type, isRetry, ...content };
  }
  // The history rejects a second response. With a fixed ID, a rejected or stopped response would block the next one.
  return { id: `respond:${randomId()}`, type: "respond", ...responsesIn(message) };
}

/** Returns the tool results in the last step of the previous answer. The page may have added them without submitting them. */
function resultsIn(messages: readonly UIMessage[]): { readonly results?: ToolResponses } {
  const answer = messages.findLast(({ role }) => role === "assistant");
  if (answer === undefined) return {};
  const all = responsesIn(answer);
  const responses = all.responses.filter(({ approved }) => approved === undefined);
  const isSent = responses.length > 0 && JSON.stringify(responses).length <= RESULTS_LENGTH_MAX;
  return isSent ? { results: { ...all, responses } } : {};
}

function responsesIn(message: UIMessage): ToolResponses {
  const stepStart = message.parts.findLastIndex(({ type }) => type === "step-start");
  const responses = message.parts.slice(stepStart + 1).flatMap((part): ToolResponse[] => {
    if (!("toolCallId" in part)) return [];
    const { toolCallId, state, approval, output, errorText } = part;
    if (state === "approval-responded")
      return [{ toolCallId, approved: approval.approved, reason: approval.reason }];
    return state === "output-available" || state === "output-error"
      ? [{ toolCallId, output, errorText }]
      : [];
  });
  return { messageId: message.id, steps: countSteps(message), responses };
}

/** Browsers provide `crypto.randomUUID` only in secure contexts. */
function randomId(): string {
  return crypto.getRandomValues(new Uint32Array(4)).join("-");
}

/** Returns a function that converts the events of one invocation to chunks. */
function decoder(emit: (chunk: UIMessageChunk) => void): (event: StreamEvent<Item>) => void {
  let [textId, json] = ["", ""];
  const decode = (item: Item): void => {
    if (typeof item === "string") emit({ type: "text-delta", id: textId, delta: item });
    else if (item.type === "fragment") {
      json += item.json;
      if (!item.isLast) return;
      decode(JSON.parse(json) as UIMessageChunk);
      json = "";
    } else {
      if (item.type === "text-start") textId = item.id;
      emit(item);
    }
  };
  return (event) => {
    if (event.type === "item") decode(event.value);
    else if (event.type === "withdrawn") {
      json = "";
      emit({ type: "reset-step" });
    } else if (event.type === "trimmed")
      emit({ type: "error", errorText: "The stream of this answer has expired." });
    else if (event.type === "end" && event.outcome === "cancelled")
      // This reason keeps `useChat` from submitting the message again automatically.
      emit({ type: "finish", finishReason: "interrupted" });
    else if (event.type === "end" && event.outcome === "failed")
      emit({ type: "error", errorText: "The answer failed." });
  };
}

async function* linesOf({ body }: Response): AsyncGenerator<string> {
  if (body === null) return;
  // Not all browsers can iterate over a ReadableStream.
  const reader = body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  try {
    for (let next = await reader.read(); !next.done; next = await reader.read()) {
      const lines = (rest + next.value).split("\n");
      rest = lines.pop() ?? "";
      yield* lines;
    }
  } finally {
    await reader.cancel();
  }
}

/** Retries `attempt` with a backoff. A call of `progress` resets the count of failures. */
async function retry<Result>(
  signal: AbortSignal | undefined,
  attempt: (progress: () => void) => Promise<Result>,
): Promise<Result> {
  let failures = 0;
  const progress = (): void => void (failures = 0);
  for (;;) {
    try {
      return await attempt(progress);
    } catch (error) {
      signal?.throwIfAborted();
      if (error instanceof RejectedError || ++failures === FAILURES_MAX) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, Math.min(RETRY_MS_MIN * 2 ** failures, RETRY_MS_MAX)));
  }
}

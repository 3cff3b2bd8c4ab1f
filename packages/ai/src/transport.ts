/** The entry point for browsers: a transport that connects `useChat` to a `chatRoute`. It imports only types from the AI SDK. */
import type { StreamEvent } from "@holdfast/protocol";
import type { ChatRequestOptions, ChatTransport, UIMessage, UIMessageChunk } from "ai";

import {
  isStoredChatMessage,
  type ChatRouteRequest,
  type ChatStreamItem,
  type ChatTail,
  type ChatStreamError,
  type ChatSubmission,
  countMessageSteps,
  uiMessageTextLength,
  type UserToolResponse,
  type UserToolResponses,
} from "./chat-protocol.ts";
import { messageToChunks } from "./message-chunks.ts";
import { warnOnce } from "./warn.ts";

/** Options of `HoldfastChatTransport`. */
export interface ChatTransportOptions {
  /** The URL of the route. Defaults to "/api/chat". */
  readonly api?: string;
  /** Sends the requests. Use it to add credentials. Defaults to the global `fetch`. */
  readonly fetch?: typeof fetch;
}

/** The result of `useChat`, or a `Chat` instance. */
export interface ChatPage {
  readonly id: string;
  readonly messages: readonly UIMessage[];
  /** Never called. It identifies the `Chat` instance, because `useChat` returns a new object for each render. */
  readonly clearError?: unknown;
}

/** The last answer that a page has requested or resumed. */
type PendingResponse = {
  /** Undefined if the page has resumed the answer. */
  readonly submission?: ChatSubmission;
  /** Set once the route has confirmed the submission. */
  invocationId?: string | undefined;
  /** Aborts when the page stops receiving the answer. */
  connection: AbortSignal;
};

type ChatState = {
  page?: ChatPage;
  pending?: PendingResponse;
  /** Settles when the chat's submissions and stops so far have their responses. */
  writes: Promise<unknown>;
  /** The number of those requests that have no response yet. */
  writeCount: number;
  /**
   * The versions of each user message that the page may have shown before an edit, by ID. They identify a retry. A submitted
   * version is the page's own object, and the others are copies.
   */
  readonly known: Map<string, readonly UIMessage[]>;
  /** The IDs of the submitted user messages that the history may lack. The next submission includes them. */
  readonly unsent: Set<string>;
  /**
   * The messages that the current page has shown, by ID, each in the first version seen since its submission, if any.
   * Content counts as removed only if the same page has shown it and no longer does.
   */
  shown: Map<string, UIMessage | undefined>;
};

type Caller = ChatRequestOptions & {
  readonly chatId: string;
  readonly abortSignal?: AbortSignal | undefined;
};
type SendOptions<Message extends UIMessage> = Parameters<ChatTransport<Message>["sendMessages"]>[0];

const RETRY_MS_MIN = 100;
const RETRY_MS_MAX = 3_000;
/** About a minute, if the requests fail immediately. */
const FAILURES_MAX = 24;
/** The time after which a request without a response is sent again. */
const REQUEST_MS = 60_000;
/** The timeout doubles each time it expires, up to this factor. Slower transfers fail. */
const REQUEST_FACTOR_MAX = 4;
/** The time without data after which the transport reconnects to an answer. It spans three heartbeats of the route. */
const IDLE_MS = 45_000;

const CONNECTION_LOST = "The connection to the chat was lost.";

/** A response that a retry would not change. */
class RejectedError extends Error {}

/**
 * The `stop` function of `useChat` only disconnects, because `useChat` also calls it when the component unmounts. To stop an
 * answer, call `stop` on the transport.
 *
 * @example
 * const chat = useChat({ id, messages: stored, transport, resume: true });
 * useEffect(() => transport.attach(chat));
 */
export class HoldfastChatTransport<Message extends UIMessage = UIMessage> implements ChatTransport<Message> {
  readonly resumeStreamIsReplay = true;
  readonly #options: ChatTransportOptions;
  readonly #chats = new Map<string, ChatState>();

  constructor(options: ChatTransportOptions = {}) {
    for (const name of Object.keys(options))
      if (name !== "api" && name !== "fetch")
        warnOnce(`HoldfastChatTransport: ignoring the unknown option "${name}". Valid options: api, fetch.`);
    this.#options = options;
  }

  /** Returns the stored messages. An answer that is in flight arrives when `useChat` resumes. */
  async messages(chatId: string): Promise<Message[]> {
    const { messages } = await this.#json<{ messages: Message[] }>({ chatId }, { type: "messages" });
    const { known } = this.#chatState(chatId);
    for (const message of messages) {
      const versions = known.get(message.id) ?? [];
      if (message.role === "user" && !versions.some((each) => isStoredChatMessage(each, message)))
        known.set(message.id, [...versions, { ...message }]);
    }
    return messages;
  }

  /**
   * Lets the transport see which messages a page shows, because the AI SDK does not pass them when it resumes. In React,
   * pass the result of `useChat` after every render. Elsewhere, pass the `Chat` instance when you create it, and after you
   * replace its messages.
   */
  attach(page: ChatPage): void {
    const state = this.#chatState(page.id);
    if (state.page?.clearError !== page.clearError) state.shown = new Map();
    state.page = page;
    recordShown(state, page.messages);
    for (const message of page.messages) {
      if (message.role !== "user") continue;
      const versions = state.known.get(message.id);
      // Keep only the loaded version that the page shows. Any other version can be an edit that is about to be submitted.
      if (
        versions === undefined ||
        (versions.length > 1 && versions.some((each) => isStoredChatMessage(each, message)))
      )
        state.known.set(message.id, [{ ...message }]);
    }
  }

  /** Ends the chat's answer that is in flight, and those that are queued. A stream ends when its partial answer is stored. */
  async stop(chatId: string): Promise<void> {
    const state = this.#chatState(chatId);
    // A slow submission must not keep the current answer running. The second request stops that submission too.
    if (state.writeCount > 0)
      state.writes = Promise.allSettled([
        state.writes,
        this.#json({ chatId }, { type: "stop", id: randomId() }),
      ]);
    await this.#write({ chatId }, { type: "stop", id: randomId() });
  }

  async sendMessages(options: SendOptions<Message>): Promise<ReadableStream<UIMessageChunk>> {
    const state = this.#chatState(options.chatId);
    if (!isSamePage(state, options.messages)) state.shown = new Map();
    recordShown(state, options.messages);
    const submission = {
      ...toSubmission(options, state.unsent, state.known, state.page !== undefined),
      ...hiddenMessages(state, options.messages),
    };
    const messages = submittedMessages(submission);
    // The chat checks `hiddenIds` after the route's confirmation, so new messages stay unsent until the answer starts.
    // A rejected edit is not resent, because it could replace the messages of another tab.
    const sentOnConfirmation = messages.filter(
      ({ id }) =>
        submission.hiddenIds === undefined || (submission.type !== "append" && !state.unsent.has(id)),
    );
    for (const message of messages) {
      state.unsent.add(message.id);
      // A submission can be accepted although its response is lost.
      state.known.set(message.id, [message]);
      // A wrapper of the transport can submit content that the page has never shown.
      state.shown.set(
        message.id,
        state.page?.messages.find(({ id }) => id === message.id),
      );
    }
    // The new message is already marked as unsent, so the next submission includes it if this one is rejected.
    rejectRemovedParts(state, options.messages);
    const submitting = new AbortController();
    const pending: PendingResponse = { submission, connection: signalOf(submitting, options) };
    state.pending = pending;
    // The submission continues if the page disconnects, because the page already shows the message.
    const { abortSignal, ...caller } = options;
    const confirmed = this.#write<{ invocationId: string }>(caller, { type: "submit", submission }).then(
      ({ invocationId }) => {
        pending.invocationId = invocationId;
        for (const { id } of sentOnConfirmation) state.unsent.delete(id);
      },
    );
    await unlessAborted(confirmed, abortSignal).finally(() => submitting.abort());
    return this.#stream(options, [], pending);
  }

  async reconnectToStream(caller: Caller): Promise<ReadableStream<UIMessageChunk> | null> {
    const state = this.#chatState(caller.chatId);
    const own = state.pending;
    // A second stream of the same answer would run the browser's tools twice.
    if (own?.connection.aborted === false) return null;
    await state.writes;
    // The history lacks a message while it is queued behind another answer.
    const isQueued =
      own?.submission !== undefined &&
      own.invocationId !== undefined &&
      (await this.#json<boolean>(caller, { type: "queued", submission: own.submission }));
    const { invocationId, message, question, answerId, isUnfinished } = await this.#json<ChatTail>(caller, {
      type: "latest",
    });
    // The page is already following the answer to a message that it has sent in the meantime.
    if (state.pending !== own) return null;
    caller.abortSignal?.throwIfAborted();
    // The page attaches itself in an effect, which runs after the effect that has called this method.
    if (state.page === undefined) throw new Error("To resume a chat, pass it to transport.attach.");
    const { messages } = state.page;
    const visible = messages.findLast(({ role }) => role === "user");
    if (isQueued && own.submission.type !== "respond" && isSameUserMessage(visible, own.submission.message))
      return this.#stream(caller, [], own);
    if (question === undefined) return null;
    const last = messages.at(-1);
    const showsOtherAnswer = last?.role === "assistant" && answerId !== undefined && last.id !== answerId;
    if (showsOtherAnswer || !isSameUserMessage(visible, question))
      throw new Error("This page does not show the chat's last message. Reload the chat.");
    const stored = message?.role === "assistant" ? messageToChunks(message) : [];
    // This reason keeps `useChat` from retrying the answer automatically.
    if (isUnfinished && stored.length > 0) stored.push({ type: "finish", finishReason: "interrupted" });
    // An answer can complete after the page has loaded. It then comes from the history.
    const hasUpdates = message?.role === "assistant" && !showsFullResponse(last, message);
    if (invocationId === undefined && !hasUpdates) return null;
    state.pending = { invocationId, connection: AbortSignal.abort() };
    return this.#stream(caller, stored, state.pending);
  }

  /** Sends a request after the chat's earlier ones, so that messages and stops take effect in the page's order. */
  #write<Result>(caller: Caller, action: ChatRouteRequest): Promise<Result> {
    const state = this.#chatState(caller.chatId);
    state.writeCount++;
    const response = state.writes
      .then(() => this.#json<Result>(caller, action))
      .finally(() => state.writeCount--);
    state.writes = response.catch(() => undefined);
    return response;
  }

  #chatState(chatId: string): ChatState {
    const state = this.#chats.get(chatId) ?? {
      known: new Map(),
      unsent: new Set(),
      shown: new Map(),
      writes: Promise.resolve(),
      writeCount: 0,
    };
    this.#chats.set(chatId, state);
    return state;
  }

  /** Returns the chunks in `first`, followed by those of the answer's invocation, if it has one. */
  #stream(
    caller: Caller,
    first: readonly UIMessageChunk[],
    response: PendingResponse,
  ): ReadableStream<UIMessageChunk> {
    const { invocationId, submission } = response;
    const { shown, unsent } = this.#chatState(caller.chatId);
    const closed = new AbortController();
    const abortSignal = (response.connection = signalOf(closed, caller));
    const run = async (controller: ReadableStreamDefaultController<UIMessageChunk>): Promise<void> => {
      const emit = (chunk: UIMessageChunk): void => {
        controller.enqueue(chunk);
        if (chunk.type !== "start") return;
        if (chunk.messageId !== undefined) shown.set(chunk.messageId, undefined);
        // A later submission may have marked an edit of the same message as unsent.
        if (this.#chatState(caller.chatId).pending === response)
          for (const { id } of submittedMessages(submission)) unsent.delete(id);
      };
      for (const chunk of first) emit(chunk);
      if (invocationId !== undefined)
        await this.#follow({ ...caller, abortSignal }, invocationId, decoder(emit));
      closed.abort();
      controller.close();
    };
    return new ReadableStream({
      start: (controller) =>
        void run(controller).catch((error: unknown) => {
          closed.abort();
          controller.error(error);
        }),
      cancel: () => closed.abort(),
    });
  }

  /** Reads the events of an invocation until it ends. After a lost connection, resumes after the last event. */
  async #follow(
    caller: Caller,
    invocationId: string,
    onEvent: (event: StreamEvent<ChatStreamItem>) => void,
  ): Promise<void> {
    let after: string | undefined;
    await retry(caller.abortSignal, async (progress) => {
      const idle = new AbortController();
      let timer: ReturnType<typeof setTimeout> | undefined;
      const restartTimer = (): void => {
        clearTimeout(timer);
        timer = setTimeout(() => idle.abort(new Error(CONNECTION_LOST)), IDLE_MS);
      };
      restartTimer();
      try {
        const abortSignal = signalOf(idle, caller);
        const response = await this.#post(
          { ...caller, abortSignal },
          { type: "follow", invocationId, after },
        );
        for await (const line of readLines(response, restartTimer)) {
          progress();
          if (!line.startsWith("data: ")) continue;
          const event = JSON.parse(line.slice("data: ".length)) as
            | StreamEvent<ChatStreamItem>
            | ChatStreamError;
          if (event.type === "rejected") throw new RejectedError(event.message);
          onEvent(event);
          if (event.type === "end" || event.type === "trimmed") return;
          after = event.id;
        }
      } finally {
        clearTimeout(timer);
      }
      throw new Error(CONNECTION_LOST);
    });
  }

  /** Every action is idempotent, so a request without a response can be retried. */
  #json<Result>(caller: Caller, action: ChatRouteRequest): Promise<Result> {
    let timeout: AbortSignal | undefined;
    let factor = 1;
    return retry(caller.abortSignal, async () => {
      if (timeout?.aborted === true) factor = Math.min(2 * factor, REQUEST_FACTOR_MAX);
      timeout = AbortSignal.timeout(factor * REQUEST_MS);
      const abortSignal = signalOf({ signal: timeout }, caller);
      return (await (await this.#post({ ...caller, abortSignal }, action)).json()) as Result;
    });
  }

  async #post(caller: Caller, action: ChatRouteRequest): Promise<Response> {
    const { chatId, headers: provided, abortSignal } = caller;
    for (const name of ["body", "metadata"] as const)
      if (caller[name] !== undefined)
        warnOnce(
          `HoldfastChatTransport: ignoring the request option "${name}". Put the data in the metadata of the message instead.`,
        );
    const { api = "/api/chat", fetch: send = fetch } = this.#options;
    const headers = new Headers(provided);
    headers.set("content-type", "application/json");
    const body = JSON.stringify({ chatId, ...action });
    const response = await send(api, { method: "POST", headers, body, signal: abortSignal ?? null });
    if (response.ok) return response;
    const message = (await response.text()) || `The chat route responded with status ${response.status}.`;
    throw response.status >= 500 || response.status === 429 ? new Error(message) : new RejectedError(message);
  }
}

/** Settles like `work`, but rejects as soon as the signal aborts. */
async function unlessAborted(work: Promise<void>, signal: AbortSignal | undefined): Promise<void> {
  await new Promise<void>((resolve, reject) => {
    work.then(resolve, reject);
    signal?.addEventListener("abort", () => resolve(), { once: true });
    if (signal?.aborted === true) resolve();
  });
  signal?.throwIfAborted();
}

function signalOf(
  { signal }: { readonly signal: AbortSignal },
  { abortSignal = signal }: Caller,
): AbortSignal {
  return AbortSignal.any([signal, abortSignal]);
}

/** Returns a function that converts the events of one invocation to chunks. */
function decoder(emit: (chunk: UIMessageChunk) => void): (event: StreamEvent<ChatStreamItem>) => void {
  let [textId, json] = ["", ""];
  const decode = (item: ChatStreamItem): void => {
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

async function* readLines({ body }: Response, onData: () => void): AsyncGenerator<string> {
  if (body === null) return;
  // Not all browsers can iterate over a ReadableStream.
  const reader = body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  try {
    for (let next = await reader.read(); !next.done; next = await reader.read()) {
      onData();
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

// Compares the messages that a page shows with stored ones. It runs in browsers, so it imports only types from the AI SDK.

/** Ignores metadata, which a page may add for its own use. */
function isSameUserMessage(visible: UIMessage | undefined, other: UIMessage | undefined): boolean {
  return (
    visible !== undefined &&
    visible.id === other?.id &&
    JSON.stringify(visible.parts) === JSON.stringify(other.parts)
  );
}

/**
 * True if a page shows everything that a stored answer has. The page can be ahead, because it adds decisions and tool results
 * before it submits them. Showing such an answer again would discard them, and would run the browser's tools again.
 */
function showsFullResponse(visible: UIMessage | undefined, stored: UIMessage): boolean {
  if (visible?.id !== stored.id || countMessageSteps(visible) !== countMessageSteps(stored)) return false;
  // The stream delivers sources, files and custom parts after their step is recorded, so their positions differ on the page.
  const contentOf = ({ parts }: UIMessage): UIMessage["parts"] => {
    const groupOf = (part: UIMessage["parts"][number]): string =>
      "text" in part || "toolCallId" in part ? "" : part.type;
    return parts
      .filter(({ type }) => type !== "step-start")
      .toSorted((a, b) => groupOf(a).localeCompare(groupOf(b)));
  };
  const [own, parts] = [contentOf(visible), contentOf(stored)];
  const shows = (part: UIMessage["parts"][number], index: number): boolean => {
    const other = own[index];
    if (other?.type !== part.type) return false;
    if ("text" in part && "text" in other) return other.text === part.text;
    if (!("toolCallId" in part && "toolCallId" in other) || other.state === part.state) return true;
    if (part.state === "approval-requested") return other.state === "approval-responded";
    return part.state === "input-available" && other.state.startsWith("output-");
  };
  return own.length === parts.length && parts.every(shows);
}

// Converts the messages of a page to a submission. It runs in browsers, so it imports only types from the AI SDK.

/** In characters of JSON. Large results of the server's own tools must not make a message exceed the request limit. */
const RESULTS_LENGTH_MAX = 500_000;
/** Bounds the size of a request. The server needs only the newest IDs. */
const REMOVED_MAX = 1_000;

/** Sends only what is new. The server has the history. */
function toSubmission(
  { trigger, messageId, messages }: Parameters<ChatTransport<UIMessage>["sendMessages"]>[0],
  unsentIds: ReadonlySet<string>,
  known: ReadonlyMap<string, readonly UIMessage[]>,
  isAttached: boolean,
): ChatSubmission {
  const message = messages.at(-1);
  if (message === undefined) throw new Error("The chat has no message to submit.");
  if (message.role !== "assistant") {
    const unsent = messages.slice(0, -1).filter(({ id }) => unsentIds.has(id));
    const visibleIds = new Set(messages.map(({ id }) => id));
    const removedIds = [...known.keys()].filter((id) => !visibleIds.has(id)).slice(-REMOVED_MAX);
    const [first = message] = messages;
    const content = {
      message,
      ...(unsent.length === 0 ? {} : { unsent }),
      ...(removedIds.length === 0 ? {} : { removedIds }),
      ...(first === message ? {} : { firstId: first.id }),
      ...lastToolResults(messages),
    };
    if (trigger === "submit-message" && messageId === undefined)
      return { id: `append:${message.id}`, type: "append", ...content };
    // An edit and a retry both pass a message ID. The server compares the message, but another tab may have edited its copy.
    const isRetry = known.get(message.id)?.some((each) => isStoredChatMessage(each, message)) === true;
    const type = trigger === "submit-message" ? "replace" : "regenerate";
    return { id: `${type}:${randomId()}`, type, isRetry, isAttached, ...content };
  }
  // The history rejects a second response. With a fixed ID, a rejected or stopped response would block the next one.
  return {
    id: `respond:${randomId()}`,
    type: "respond",
    textLength: uiMessageTextLength(message),
    ...toolResponses(message),
  };
}

function submittedMessages(submission: ChatSubmission | undefined): UIMessage[] {
  if (submission === undefined || submission.type === "respond") return [];
  return [...(submission.unsent ?? []), submission.message];
}

/** False if another page may have mounted. Without a `Chat` instance, only a message object that it has submitted identifies a page. */
function isSamePage({ page, known }: ChatState, messages: readonly UIMessage[]): boolean {
  return (
    page?.clearError !== undefined || messages.some((each) => known.get(each.id)?.includes(each) === true)
  );
}

function recordShown({ shown }: ChatState, messages: readonly UIMessage[]): void {
  for (const message of messages) shown.set(message.id, shown.get(message.id) ?? message);
}

/** The server has its own copy of each earlier message, so a text or a file that the page has removed would reach the model. */
function rejectRemovedParts({ known, shown, unsent }: ChatState, messages: readonly UIMessage[]): void {
  const texts = ({ parts }: UIMessage): string[] =>
    parts.flatMap((part) => (part.type === "text" ? part.text : []));
  // A page may replace a file's URL for display.
  const fileCount = ({ parts }: UIMessage): number => parts.filter(({ type }) => type === "file").length;
  for (const message of messages.slice(0, -1)) {
    const isShown = (stored: UIMessage): boolean =>
      fileCount(stored) <= fileCount(message) && texts(stored).every((text) => texts(message).includes(text));
    const versions = known.get(message.id)?.concat(shown.get(message.id) ?? []);
    if (!unsent.has(message.id) && versions?.some(isShown) === false)
      throw new Error(
        "Nothing was sent, because this page has changed an earlier message without submitting it. Edit that message, or reload the chat.",
      );
  }
}

function hiddenMessages(
  { shown }: ChatState,
  messages: readonly UIMessage[],
): Pick<ChatSubmission, "hiddenIds"> {
  const hidden = new Set(shown.keys());
  for (const { id } of messages) hidden.delete(id);
  return hidden.size === 0 ? {} : { hiddenIds: [...hidden].slice(-REMOVED_MAX) };
}

/** Returns the tool results in the last step of the previous answer. The page may have added them without submitting them. */
function lastToolResults(messages: readonly UIMessage[]): { readonly results?: UserToolResponses } {
  const response = messages.findLast(({ role }) => role === "assistant");
  if (response === undefined) return {};
  const all = toolResponses(response);
  const responses = all.responses.filter(({ approved }) => approved === undefined);
  const isSent = responses.length > 0 && JSON.stringify(responses).length <= RESULTS_LENGTH_MAX;
  return isSent ? { results: { ...all, responses } } : {};
}

function toolResponses(message: UIMessage): UserToolResponses {
  const stepStart = message.parts.findLastIndex(({ type }) => type === "step-start");
  const responses = message.parts.slice(stepStart + 1).flatMap((part): UserToolResponse[] => {
    if (!("toolCallId" in part)) return [];
    const { toolCallId, state, approval, output, errorText } = part;
    if (state === "approval-responded")
      return [{ toolCallId, approved: approval.approved, reason: approval.reason }];
    return state === "output-available" || state === "output-error"
      ? [{ toolCallId, output, errorText }]
      : [];
  });
  return { messageId: message.id, steps: countMessageSteps(message), responses };
}

/** Browsers provide `crypto.randomUUID` only in secure contexts. */
function randomId(): string {
  return crypto.getRandomValues(new Uint32Array(4)).join("-");
}

/** Serves a chat to browsers, which therefore need no credentials for the ingress. */
import { readLimitOption, warnOfUnknownOptions, type HandlerRef, type StreamEvent } from "@holdfast/protocol";
import { TerminalError } from "@holdfast/sdk";
import type { UIMessage } from "ai";

import { isChatInputStored, toUiMessages } from "./chat-history.ts";
import {
  isStoredChatMessage,
  chatStreamName,
  type ChatRouteRequest,
  type ChatStreamError,
  type ChatSubmission,
} from "./chat-protocol.ts";
import type { ChatDefinition } from "./chat.ts";
import { parseChatRouteRequest } from "./validate-request.ts";

/** The methods that the route uses. The result of `connect`, the embedded engine and the test engine all have them. */
export interface ChatClient {
  call<Args extends readonly unknown[], Output>(
    handler: HandlerRef<Args, Output>,
    ...args: never
  ): Promise<unknown>;
  send(
    handler: ChatDefinition["answer" | "recover"],
    ...args: never
  ): Promise<{ readonly invocationId: string }>;
  stream(
    name: string,
    options: { readonly invocationId: string; readonly after?: string; readonly signal: AbortSignal },
  ): AsyncIterable<StreamEvent>;
}

/** Options of `chatRoute`. */
export interface ChatRouteOptions {
  readonly client: ChatClient;
  readonly chat: ChatDefinition;
  /** Returns true if the sender may read, write and stop this chat. It is called for every request. */
  readonly authorize: (request: Request, chatId: string) => boolean | Promise<boolean>;
  /** The maximum size of a request. Defaults to 4 MiB. */
  readonly bodyBytesMax?: number;
}

const BODY_BYTES_MAX = 4 * 1024 * 1024;
/** Proxies commonly close a connection after 60 idle seconds, and the transport does so after 45. */
const HEARTBEAT_MS = 15_000;
const COMMENT = ":\n\n";
const NO_STORE = { "cache-control": "no-store, no-transform" };

/**
 * Returns a fetch handler for the POST requests of `HoldfastChatTransport`.
 *
 * @example export const POST = chatRoute({ client, chat: support, authorize: (request, id) => ownsChat(request, id) });
 */
export function chatRoute(options: ChatRouteOptions): (request: Request) => Promise<Response> {
  warnOfUnknownOptions(
    options,
    { client: true, chat: true, authorize: true, bodyBytesMax: true },
    "chatRoute",
  );
  const { authorize } = options;
  const bodyBytesMax =
    readLimitOption(options.bodyBytesMax, "chatRoute: bodyBytesMax", "bytes") ?? BODY_BYTES_MAX;
  if (typeof authorize !== "function") throw new TypeError("chatRoute requires an authorize function.");
  return async (request) => {
    try {
      const action = parseChatRouteRequest(await readBody(request, bodyBytesMax));
      const isAllowed: unknown = await authorize(request, action.chatId);
      if (isAllowed !== true) throw rejection(403, "You do not have access to this chat.");
      return await perform(options, action.chatId, action).catch((error: unknown) =>
        Promise.reject(permanentRejection(error)),
      );
    } catch (error) {
      if (error instanceof TerminalError) return new Response(error.message, { status: error.status });
      throw error;
    }
  };
}

/** Returns the current messages of a chat, for example to render them on the server. */
export async function chatMessages(
  client: ChatClient,
  chat: ChatDefinition,
  chatId: string,
): Promise<UIMessage[]> {
  return toUiMessages(await readEntries(client, chat, chatId));
}

async function perform(
  { client, chat }: ChatRouteOptions,
  chatId: string,
  action: ChatRouteRequest,
): Promise<Response> {
  const submit = async (submission: ChatSubmission): Promise<string> => {
    if (submission.type === "replace") {
      // A retry follows the answer that is in flight, so that the page can show it and stop it.
      const { invocationId, message } = await call(client, chat.latest, chatId);
      if (invocationId !== undefined && isStoredChatMessage(message, submission.message)) return invocationId;
    }
    const args = [chatId, submission, { idempotencyKey: submission.id }];
    return (await client.send(chat.answer, ...(args as never))).invocationId;
  };
  switch (action.type) {
    case "messages":
      return Response.json({ messages: await chatMessages(client, chat, chatId) });
    case "latest":
      return Response.json(await call(client, chat.latest, chatId));
    case "queued":
      return Response.json(!isChatInputStored(action.submission, await readEntries(client, chat, chatId)));
    case "submit":
      return Response.json({ invocationId: await submit(action.submission) });
    case "stop":
      // Without the key, a retry could stop an answer that has started since.
      await client.call(chat.stop, ...([chatId, undefined, { idempotencyKey: action.id }] as never));
      return Response.json({});
    default:
      return follow({ client, chat }, chatId, action);
  }
}

function call<Args extends readonly unknown[], Output>(
  client: ChatClient,
  handler: HandlerRef<Args, Output>,
  ...args: NoInfer<Args>
): Promise<Output> {
  return client.call(handler, ...(args as never)) as Promise<Output>;
}

async function readEntries(client: ChatClient, chat: ChatDefinition, chatId: string): Promise<UIMessage[]> {
  const entries: UIMessage[] = [];
  for (;;) {
    const page = await call(client, chat.entries, chatId, entries.length);
    if (page.length === 0) return entries;
    entries.push(...page);
  }
}

/** Responds with the stream events of one invocation. Closing the response does not affect the invocation. */
function follow(
  { client, chat }: Pick<ChatRouteOptions, "client" | "chat">,
  chatId: string,
  { invocationId, after }: ChatRouteRequest & { type: "follow" },
): Response {
  const name = chatStreamName(chat.answer.service, chatId);
  const closed = new AbortController();
  const options = { invocationId, signal: closed.signal, ...(after === undefined ? {} : { after }) };
  const events = client.stream(name, options)[Symbol.asyncIterator]();
  const encoder = new TextEncoder();
  const read = async (): Promise<object | undefined> => {
    const next = await events.next().catch((error: unknown) => {
      if (errorCode(error) !== "stream-trimmed" && errorCode(error) !== "invocation-not-found") throw error;
      return { done: false, value: { type: "trimmed" } };
    });
    if (next.done === true) return undefined;
    const { invocationId: _known, ...event } = next.value as {
      readonly invocationId?: string;
      readonly type: string;
      readonly outcome?: string;
    };
    // A killed invocation cannot close its answer.
    if (event.type === "trimmed" || (event.type === "end" && event.outcome !== "succeeded"))
      await client.send(chat.recover, ...([chatId] as never));
    return event;
  };
  let heartbeat: ReturnType<typeof setInterval> | undefined;
  const body = new ReadableStream<Uint8Array>({
    // The comment makes servers send the headers before the first event.
    start: (controller) => controller.enqueue(encoder.encode(COMMENT)),
    async pull(controller) {
      heartbeat = setInterval(() => controller.enqueue(encoder.encode(COMMENT)), HEARTBEAT_MS);
      const event = await read()
        .finally(() => clearInterval(heartbeat))
        .catch((error: unknown): ChatStreamError => ({
          type: "rejected",
          message: permanentRejection(error).message,
        }));
      if (event === undefined) controller.close();
      else controller.enqueue(encoder.encode(`data: ${JSON.stringify(event)}\n\n`));
    },
    cancel() {
      clearInterval(heartbeat);
      closed.abort();
    },
  });
  return new Response(body, {
    headers: { ...NO_STORE, "content-type": "text/event-stream", "x-accel-buffering": "no" },
  });
}

async function readBody(request: Request, bytesMax: number): Promise<unknown> {
  // A page on another origin cannot send this content type without the permission of a preflight request.
  if (
    request.method !== "POST" ||
    !/^application\/json\s*(;|$)/i.test(request.headers.get("content-type") ?? "")
  )
    throw rejection(415, "Send a POST request with the content type application/json.");
  const decoder = new TextDecoder();
  let [text, bytes] = ["", 0];
  for await (const chunk of request.body ?? []) {
    bytes += chunk.length;
    if (bytes > bytesMax)
      throw rejection(413, `The request exceeds ${bytesMax} bytes. Send a smaller message.`);
    text += decoder.decode(chunk, { stream: true });
  }
  try {
    return JSON.parse(text);
  } catch {
    throw rejection(400, "The request is not valid JSON.");
  }
}

/**
 * Converts an error that a retry would repeat to a rejection with a 4xx status, which the transport does not retry. Only the
 * error's code reaches the page. Rethrows any other error.
 */
function permanentRejection(error: unknown): TerminalError {
  const code = errorCode(error);
  if (code === "idempotency-conflict")
    return rejection(409, "A different version of this request was already submitted. Reload the chat.");
  const { status = 500, errorName } = Object(error) as {
    readonly status?: number;
    readonly errorName?: string;
  };
  const hasHandlerFailed = errorName !== undefined;
  if (hasHandlerFailed || (status >= 400 && status < 500 && status !== 408 && status !== 429))
    return rejection(424, `The chat request failed with the error code ${String(code)}.`);
  throw error;
}

function rejection(status: number, message: string): TerminalError {
  return new TerminalError(message, { status });
}

function errorCode(error: unknown): unknown {
  return error instanceof Error && "code" in error ? error.code : undefined;
}

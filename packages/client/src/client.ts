/** Calls handlers over HTTP from any program. Runs wherever `fetch` is available. */
import {
  type AnyHandlerRef,
  type AnyWorkflowRef,
  type HandlerArgsOf,
  CANCEL_STREAM_OPTION_KEYS,
  type CancelStreamOptions,
  type Duration,
  durationOptionToString,
  type EmitResponse,
  type EmitResult,
  EVENT_OPTION_KEYS,
  type EventList,
  type EventRef,
  FLOW_CONTROL_OPTION_KEYS,
  type FlowControl,
  readHeadersOption,
  readIdempotencyKeyOption,
  IngressHeader,
  type IngressHealth,
  readLimitOption,
  type OptionNames,
  type HandlerOutputOf,
  type PayloadOf,
  type PromiseNames,
  type WebhookQueuedResponse,
  type QueueOptions,
  READ_STREAM_OPTION_KEYS,
  type ReadStreamOptions,
  reasonText,
  type SendEventOptions,
  type SendResponse,
  STREAM_TOKEN_OPTION_KEYS,
  type StreamEvent,
  type StreamTokenOptions,
  warnOfUnknownOptions,
  warnOfWorkflowSingleton,
  encodeBase64,
  type EncodedEvent,
  encodeEvent,
  type EventToSend,
  requireEventListLength,
  rethrowWithEventIndex,
  validateEventPayload,
} from "@holdfast/protocol";

import { defaultFetch } from "#default-fetch";

import { AdminClient } from "./admin/admin-client.ts";
import {
  splitHandlerCallArgs,
  ingressPath,
  flowControlHeaders,
  scopeUrlPath,
} from "./call-paths-and-headers.ts";
import { webhookQueuedError, validateOrThrowClientError, throwAsClientError } from "./errors.ts";
import { ClientServerSelector } from "./failover-server-selector.ts";
import { InvocationHandle, WorkflowHandle } from "./invocation-handle.ts";
import { PromiseHandle, promiseUrlPath } from "./promise-handle.ts";
import { cancelStream, requestStreamToken, readStream } from "./streams.ts";
import {
  bearerHeader,
  encodeCallBody,
  ClientTransport,
  toUtf8Header,
  type RequestOptions,
} from "./transport.ts";
import { DEFAULT_VALUE_CODEC, EXACT_NUMBER_JSON_CODEC } from "./value-codec.ts";

/** Options for `connect`. */
export interface ConnectOptions {
  /**
   * The ingress URL. Default: "http://localhost:8080".
   *
   * For a cluster, pass the URLs of several servers. If one server does not respond, the request goes to the next. A call is
   * retried only if it has an idempotency key, or if it is certain that the call never reached the server. If a machine
   * fails without closing its connections, the client detects the failure within ten seconds. In a browser, the browser's
   * own timeouts apply instead.
   */
  readonly url?: string | readonly string[];
  /** The admin API URL, or the URLs of several servers. Default: "http://localhost:9070". */
  readonly adminUrl?: string | readonly string[];
  /** Headers to send with every request, for example to authenticate with a proxy. */
  readonly headers?: Readonly<Record<string, string>>;
  /** The token for `url`. It is not sent to `adminUrl`. */
  readonly token?: string;
  /** The token for `adminUrl`. It is not sent to `url`. */
  readonly adminToken?: string;
  /**
   * The reason for all changes made through `admin`. The server records it in the audit log with the token's name. To give a
   * reason for a single change, use `admin.because`.
   */
  readonly reason?: string;
  /**
   * The function that sends requests. In browsers, the default is the global `fetch`. On Node, the default is a built-in
   * implementation that has no timeout and does not follow redirects.
   */
  readonly fetch?: typeof fetch;
  /**
   * How many times to retry a request that the ingress rejects with `overloaded`. Each retry waits for at least the time in
   * `Retry-After`. Default: 2.
   */
  readonly overloadRetries?: number;
  /**
   * Takes and returns values as the JSON that is stored, for tools that display or edit them. Tags such as `$date` are not
   * decoded, and a number that JavaScript would change is a `JSON.rawJSON` object. Default: false.
   */
  readonly exactValues?: boolean;
}

/** Options for `call`. */
export interface CallOptions extends FlowControl, QueueOptions {
  /**
   * Deduplicates calls. Calls to the same handler and key with the same idempotency key share one invocation, so such a call
   * is safe to retry.
   */
  readonly idempotencyKey?: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** Stops waiting for the outcome when aborted. The invocation continues. */
  readonly signal?: AbortSignal;
}

/** Options for `send`. */
export interface SendOptions extends CallOptions {
  /** The delay before the invocation starts. By default, it starts immediately. */
  readonly delay?: Duration;
}

const CONNECT_OPTIONS: OptionNames<ConnectOptions> = {
  url: true,
  adminUrl: true,
  headers: true,
  token: true,
  adminToken: true,
  reason: true,
  fetch: true,
  overloadRetries: true,
  exactValues: true,
};

const CALL_OPTIONS: OptionNames<CallOptions> = {
  ...FLOW_CONTROL_OPTION_KEYS,
  idempotencyKey: true,
  headers: true,
  signal: true,
};

const SEND_OPTIONS: OptionNames<SendOptions> = { ...CALL_OPTIONS, delay: true };

const URL_DEFAULT = "http://localhost:8080";
const ADMIN_URL_DEFAULT = "http://localhost:9070";

/**
 * Creates a client for a Holdfast server. The client does not connect until the first request. It does not need to be
 * closed.
 *
 * @example
 * const holdfast = connect({ url: "http://localhost:8080" });
 * const receipt = await holdfast.call(payments.charge, { order: "4711", cents: 1999 });
 */
export function connect(options: ConnectOptions = {}): Client {
  const provided: unknown = options;
  // JavaScript callers may pass just the URL.
  if (typeof provided === "string" || provided instanceof URL) return new Client({ url: String(provided) });
  if (typeof provided === "object") return new Client(options ?? {});
  throw new TypeError('connect requires an options object, e.g. { url: "http://localhost:8080" }.');
}

/** Calls the handlers of a Holdfast server. Create one with `connect`. */
export class Client {
  /** The admin API, for managing deployments, invocations and state. */
  readonly admin: AdminClient;
  readonly #transport: ClientTransport;

  constructor(options: ConnectOptions) {
    this.#transport = createTransport(options.url ?? URL_DEFAULT, options.token, options);
    this.admin = connectAdmin(options);
  }

  /**
   * Calls a handler and waits for its outcome.
   *
   * @throws InvocationFailedError if the handler failed, or HoldfastClientError if the call was rejected or got no response.
   * @example await holdfast.call(counter.add, "visits", 1, { idempotencyKey: "request-17" });
   */
  async call<Ref extends AnyHandlerRef>(
    handler: Ref,
    ...args: [...HandlerArgsOf<Ref>, options?: CallOptions]
  ): Promise<HandlerOutputOf<Ref>> {
    const { segments, input, options } = splitHandlerCallArgs<CallOptions>(handler, args);
    warnOfUnknownOptions(options, CALL_OPTIONS, "call");
    warnOfWorkflowSingleton(handler, options);
    const value = await this.#transport.value(
      ingressPath("call", segments, options),
      buildRequest(this.#transport, handler, input, options),
    );
    return value as HandlerOutputOf<Ref>;
  }

  /**
   * Submits a call without waiting for its outcome. The invocation starts immediately or after `delay`. Resolves when the
   * call is durable.
   *
   * @example const handle = await holdfast.send(deploy, { app: "shop", rev: "42" }, { delay: "10m" });
   */
  async send<Ref extends AnyHandlerRef>(
    handler: Ref,
    ...args: [...HandlerArgsOf<Ref>, options?: SendOptions]
  ): Promise<InvocationHandle<HandlerOutputOf<Ref>>> {
    const { segments, input, options } = splitHandlerCallArgs<SendOptions>(handler, args);
    warnOfUnknownOptions(options, SEND_OPTIONS, "send");
    warnOfWorkflowSingleton(handler, options);
    const response = await this.#transport.json<SendResponse | WebhookQueuedResponse>(
      ingressPath("send", segments, options),
      {
        ...buildRequest(this.#transport, handler, input, options),
        query: { delay: durationOptionToString(options?.delay) },
      },
    );
    if (response.status === "Queued") throw webhookQueuedError(response);
    return new InvocationHandle(this.#transport, this.admin, response);
  }

  /** Returns a handle to the invocation with this id. */
  invocation<Output = unknown>(invocationId: string): InvocationHandle<Output> {
    return new InvocationHandle(this.#transport, this.admin, { invocationId, status: "PreviouslyAccepted" });
  }

  /**
   * Returns a handle to the workflow run with this key.
   *
   * @param flow The scope of the key, if any. The limit key and the queue options are used only by `submit`.
   * @example
   * const run = holdfast.workflow(deploy, "shop@42");
   * await run.promise("approval").resolve({ ok: true });
   * await run.attach();
   */
  workflow<Ref extends AnyWorkflowRef>(
    workflow: Ref,
    key: string,
    flow: FlowControl & QueueOptions = {},
  ): WorkflowHandle<Ref> {
    warnOfUnknownOptions(flow, FLOW_CONTROL_OPTION_KEYS, "workflow");
    warnOfWorkflowSingleton(workflow, flow);
    return new WorkflowHandle(this.#transport, workflow, key, flow);
  }

  /** Returns a handle to a durable promise of a workflow run. */
  promise<Ref extends AnyWorkflowRef, Name extends PromiseNames<Ref>>(
    workflow: Ref,
    key: string,
    name: Name,
    scope: Pick<FlowControl, "scope"> = {},
  ): PromiseHandle<PayloadOf<Ref, Name>["input"], PayloadOf<Ref, Name>["output"]> {
    warnOfUnknownOptions(scope, { scope: true }, "promise");
    return new PromiseHandle(this.#transport, promiseUrlPath(workflow.service, key, name, scope));
  }

  /**
   * Resolves an awakeable with a value. Returns false if the call had no effect. That happens if the awakeable was already
   * settled, or if its invocation has completed or does not exist.
   */
  async resolveAwakeable(id: string, value?: unknown): Promise<boolean> {
    const request = { method: "POST", body: this.#transport.values.encode(value, "value of the awakeable") };
    return wasAccepted(await this.#transport.send(["restate", "awakeables", id, "resolve"], request));
  }

  /** Rejects an awakeable with a failure. Returns false if this had no effect. */
  async rejectAwakeable(id: string, reason: string): Promise<boolean> {
    const request = {
      method: "POST",
      body: this.#transport.values.encode({ message: reasonText(reason) }, "reason"),
    };
    return wasAccepted(await this.#transport.send(["restate", "awakeables", id, "reject"], request));
  }

  /**
   * Yields the events of a stream, which does not have to exist yet. If the connection breaks, the iteration reconnects
   * and resumes after the last event.
   *
   * @example for await (const event of holdfast.stream("build/42", { invocationId })) console.log(event);
   */
  stream<Item = unknown>(
    name: string,
    options: ReadStreamOptions = {},
  ): AsyncGenerator<StreamEvent<Item>, void> {
    warnOfUnknownOptions(options, READ_STREAM_OPTION_KEYS, "stream");
    return readStream(this.#transport, name, options);
  }

  /** Returns a short-lived token with which a browser can read one stream, and optionally cancel its writers. */
  async streamToken(name: string, options: StreamTokenOptions = {}): Promise<string> {
    warnOfUnknownOptions(options, STREAM_TOKEN_OPTION_KEYS, "streamToken");
    return await requestStreamToken(this.#transport, name, options);
  }

  /** Cancels the in-flight invocations that have written to a stream, or only the given one. Returns their number. */
  cancelStream(name: string, options: CancelStreamOptions = {}): Promise<number> {
    warnOfUnknownOptions(options, CANCEL_STREAM_OPTION_KEYS, "cancelStream");
    return cancelStream(this.#transport, name, options);
  }

  /**
   * Sends an event, and resolves once it is durable.
   *
   * @example await holdfast.emit(paid, { orderId: "4711" }, { id: "payment-17" });
   */
  async emit<Input>(
    event: EventRef<Input, unknown>,
    payload: NoInfer<Input>,
    options: SendEventOptions = {},
  ): Promise<EmitResponse> {
    warnOfUnknownOptions(options, EVENT_OPTION_KEYS, "emit");
    return await emitEvent(this.#transport, { ...options, event, payload });
  }

  /**
   * Sends up to 100 events in order, and returns a result for each. If an event is invalid, this throws and sends nothing.
   * Otherwise, each event is accepted or rejected independently, so check every `status`.
   *
   * @example await holdfast.emitAll(payments.map((payload) => ({ event: paid, payload, id: payload.id })));
   */
  async emitAll<Inputs extends readonly unknown[]>(
    events: readonly [...EventList<Inputs>],
  ): Promise<EmitResult[]> {
    for (const event of events) warnOfUnknownOptions(event, EVENT_OPTION_KEYS, "emitAll");
    return await emitEvents(this.#transport, events);
  }

  /** Returns the names of the services that can be called. */
  async services(): Promise<readonly string[]> {
    const health = await this.#transport.json<IngressHealth>(["restate", "health"]);
    return health.services;
  }
}

/** Builds the request options that calls and sends share. */
function buildRequest(
  transport: ClientTransport,
  handler: AnyHandlerRef,
  input: unknown,
  raw: CallOptions | undefined,
): RequestOptions {
  const options = raw ?? {};
  const idempotencyKey = validateOrThrowClientError(() => readIdempotencyKeyOption(options.idempotencyKey));
  const isRepeatable = idempotencyKey !== undefined;
  return {
    method: "POST",
    ...encodeCallBody(transport, handler, input),
    headers: {
      ...readHeadersOption(options.headers),
      ...(isRepeatable ? { [IngressHeader.idempotencyKey]: toUtf8Header(idempotencyKey) } : {}),
      ...flowControlHeaders(options),
    },
    signal: options.signal,
    isRepeatable,
  };
}

async function wasAccepted(response: Response): Promise<boolean> {
  const text = await response.text();
  if (text === "") return true;
  const { status } = JSON.parse(text) as { readonly status?: string };
  return status !== "ignored";
}

/** Returns the same client as `connect(options).admin`. A bundle that uses only this function omits the ingress client. */
export function connectAdmin(options: Omit<ConnectOptions, "url" | "token"> = {}): AdminClient {
  warnOfUnknownOptions(options, CONNECT_OPTIONS, "connect");
  const admin = new AdminClient(
    createTransport(options.adminUrl ?? ADMIN_URL_DEFAULT, options.adminToken, options),
  );
  return options.reason === undefined || options.reason === null ? admin : admin.because(options.reason);
}

function createTransport(
  urls: string | readonly string[],
  token: string | undefined,
  options: ConnectOptions,
): ClientTransport {
  const send = options.fetch ?? defaultFetch;
  if (typeof send !== "function") throw new TypeError("connect: fetch must be a function.");
  return new ClientTransport({
    servers: new ClientServerSelector(urls, send),
    headers: { ...readHeadersOption(options.headers), ...bearerHeader(token) },
    overloadRetries: readLimitOption(options.overloadRetries, "connect: overloadRetries", "count", 0),
    values: options.exactValues === true ? EXACT_NUMBER_JSON_CODEC : DEFAULT_VALUE_CODEC,
  });
}

// Sends events over HTTP. As with calls, a request is retried on another server only if IDs make that safe.

async function emitEvent(transport: ClientTransport, event: EventToSend): Promise<EmitResponse> {
  const { name, key, id, scope, value } = await encode(transport, event).catch(throwAsClientError);
  return transport.json([...scopeUrlPath(scope === undefined ? {} : { scope }), "events", name], {
    method: "POST",
    query: { key: key || undefined, id },
    body: value,
    contentType: event.codec === undefined ? "application/json" : "application/octet-stream",
    isRepeatable: id !== undefined,
  });
}

async function emitEvents(transport: ClientTransport, list: readonly EventToSend[]): Promise<EmitResult[]> {
  const encoded = await encodeAll(transport, list).catch(throwAsClientError);
  // Base64 preserves the exact bytes, which the server would otherwise parse and serialize again.
  const events = encoded.map(({ value, ...address }) => ({ ...address, base64: encodeBase64(value) }));
  const { results } = await transport.json<{ results: EmitResult[] }>(["restate", "events"], {
    method: "POST",
    body: new TextEncoder().encode(JSON.stringify({ events })),
    isRepeatable: events.every(({ id }) => id !== undefined),
  });
  return results;
}

async function encode({ values }: ClientTransport, event: EventToSend): Promise<EncodedEvent> {
  const validated = validateEventPayload(event);
  return encodeEvent(
    { ...event, codec: event.codec ?? values },
    "then" in validated ? await validated : validated,
  );
}

async function encodeAll(transport: ClientTransport, list: readonly EventToSend[]): Promise<EncodedEvent[]> {
  requireEventListLength(list.length);
  return await Promise.all(
    list.map((event, index) =>
      encode(transport, event).catch((error: unknown) => rethrowWithEventIndex(error, index)),
    ),
  );
}

/** Calls handlers over HTTP, from any program. Runs wherever there is `fetch`. */
import {
  IngressHeader,
  reasonText,
  type AnyHandlerRef,
  type ArgsOf,
  type Duration,
  type FlowControl,
  type QueueOptions,
  type IngressHealth,
  type OutputOfRef,
  type SendResponse,
} from "@holdfast/protocol";

import { defaultFetch } from "#default-fetch";

import { addressOf, callPath, limitHeader } from "./address.ts";
import { AdminClient } from "./admin/admin-client.ts";
import { InvocationHandle, WorkflowHandle } from "./invocation-handle.ts";
import {
  promisePath,
  PromiseHandle,
  type AnyWorkflowRef,
  type PromiseNames,
  type PayloadOf,
} from "./promise-handle.ts";
import { Servers } from "./servers.ts";
import { bodyOf, Transport, utf8Header, type RequestOptions } from "./transport.ts";

/** Options of `connect`. */
export interface ConnectOptions {
  /**
   * Address for callers. Default "http://localhost:8080". For a cluster, those of several servers: when one does not answer, the next
   * gets the request. A call is repeated only if it has an idempotency key, or cannot have arrived. When a machine dies without a word,
   * the client notices within ten seconds; in a browser, that is up to the browser.
   */
  readonly url?: string | readonly string[];
  /** Address for operators, or several. Default "http://localhost:9070". */
  readonly adminUrl?: string | readonly string[];
  /** Headers of every request, e.g. for the authentication at a proxy. */
  readonly headers?: Readonly<Record<string, string>>;
  /** Token for `url`. It is not sent to `adminUrl`. */
  readonly token?: string;
  /** Token for `adminUrl`. It is not sent to `url`. */
  readonly adminToken?: string;
  /** Why something is changed through `admin`: the server keeps it with the name of the token. `admin.because` gives it for single changes. */
  readonly reason?: string;
  /**
   * Function that sends the requests. Default: in browsers the global `fetch`; on Node one that has no time limit and follows no
   * redirects.
   */
  readonly fetch?: typeof fetch;
}

/** Options of `call`. */
export interface CallOptions extends FlowControl, QueueOptions {
  /**
   * Calls of the same handler and key with the same idempotency key are one invocation. So a call with a key can safely be
   * repeated.
   */
  readonly idempotencyKey?: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** Stops waiting for the outcome. The invocation continues. */
  readonly signal?: AbortSignal;
}

/** Options of `send`. */
export interface SendOptions extends CallOptions {
  /** Start after this time. Default: at once. */
  readonly delay?: Duration;
}

const URL_DEFAULT = "http://localhost:8080";
const ADMIN_URL_DEFAULT = "http://localhost:9070";

/**
 * Makes a client of a Holdfast server. It opens no connection before the first request, and needs no closing.
 *
 * @example
 * const holdfast = connect({ url: "http://localhost:8080" });
 * const receipt = await holdfast.call(payments.charge, { order: "4711", cents: 1999 });
 */
export function connect(options: ConnectOptions = {}): Client {
  const given: unknown = options;
  // JavaScript programs may pass the address alone.
  if (typeof given === "string" || given instanceof URL) return new Client({ url: String(given) });
  if (typeof given === "object") return new Client(options ?? {});
  throw new TypeError('connect takes an object of options, e.g. { url: "http://localhost:8080" }.');
}

/** Calls handlers of one Holdfast server. Made by `connect`. */
export class Client {
  /** The operators' API: deployments, invocations, state. */
  readonly admin: AdminClient;
  readonly #transport: Transport;

  constructor(options: ConnectOptions) {
    const send = options.fetch ?? defaultFetch;
    if (typeof send !== "function") throw new TypeError("connect: fetch takes a function.");
    const headers = options.headers ?? {};
    const transport = (urls: string | readonly string[], token: string | undefined): Transport => {
      const authorization: Readonly<Record<string, string>> =
        token === undefined ? {} : { authorization: `Bearer ${token.trim()}` };
      return new Transport({ servers: new Servers(urls, send), headers: { ...headers, ...authorization } });
    };
    this.#transport = transport(options.url ?? URL_DEFAULT, options.token);
    const admin = new AdminClient(transport(options.adminUrl ?? ADMIN_URL_DEFAULT, options.adminToken));
    this.admin = options.reason === undefined ? admin : admin.because(options.reason);
  }

  /**
   * Calls a handler and waits for its outcome.
   *
   * @throws InvocationFailedError with the handler's failure; HoldfastClientError if the call was refused or not answered.
   * @example await holdfast.call(counter.add, "visits", 1, { idempotencyKey: "request-17" });
   */
  async call<Ref extends AnyHandlerRef>(
    handler: Ref,
    ...args: [...ArgsOf<Ref>, options?: CallOptions]
  ): Promise<OutputOfRef<Ref>> {
    const { segments, input, options } = addressOf<CallOptions>(handler, args);
    const value = await this.#transport.value(callPath("call", segments, options), requestOf(input, options));
    return value as OutputOfRef<Ref>;
  }

  /**
   * Calls a handler without waiting for its outcome, now or after `delay`. Resolves when the call is durable.
   *
   * @example const handle = await holdfast.send(deploy, { app: "shop", rev: "42" }, { delay: "10m" });
   */
  async send<Ref extends AnyHandlerRef>(
    handler: Ref,
    ...args: [...ArgsOf<Ref>, options?: SendOptions]
  ): Promise<InvocationHandle<OutputOfRef<Ref>>> {
    const { segments, input, options } = addressOf<SendOptions>(handler, args);
    const response = await this.#transport.json<SendResponse>(callPath("send", segments, options), {
      ...requestOf(input, options),
      query: { delay: delayOf(options) },
    });
    return new InvocationHandle(this.#transport, this.admin, response);
  }

  /** An invocation, by its id. */
  invocation<Output = unknown>(invocationId: string): InvocationHandle<Output> {
    return new InvocationHandle(this.#transport, this.admin, { invocationId, status: "PreviouslyAccepted" });
  }

  /**
   * One run of a workflow, by its key.
   *
   * @param flow Scope of the key, if it has one. The limit key and the options for the wait are used by `submit` only.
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
    return new WorkflowHandle(this.#transport, workflow, key, flow);
  }

  /** One durable promise of a workflow. */
  promise<Ref extends AnyWorkflowRef, Name extends PromiseNames<Ref>>(
    workflow: Ref,
    key: string,
    name: Name,
    scope: Pick<FlowControl, "scope"> = {},
  ): PromiseHandle<PayloadOf<Ref, Name>["input"], PayloadOf<Ref, Name>["output"]> {
    return new PromiseHandle(this.#transport, promisePath(workflow.service, key, name, scope));
  }

  /**
   * Settles an awakeable with a value. Resolves with false if that changed nothing: it was settled before, or its invocation has
   * ended or is unknown.
   */
  async resolveAwakeable(id: string, value?: unknown): Promise<boolean> {
    const request = { method: "POST", body: bodyOf(value, "value of the awakeable") };
    return accepted(await this.#transport.send(["restate", "awakeables", id, "resolve"], request));
  }

  /** Settles an awakeable with a failure. Resolves with false if that changed nothing. */
  async rejectAwakeable(id: string, reason: string): Promise<boolean> {
    const request = { method: "POST", body: bodyOf({ message: reasonText(reason) }, "reason") };
    return accepted(await this.#transport.send(["restate", "awakeables", id, "reject"], request));
  }

  /** Names of the services that can be called. */
  async services(): Promise<readonly string[]> {
    const health = await this.#transport.json<IngressHealth>(["restate", "health"]);
    return health.services;
  }
}

/** A bare number is milliseconds, like in a handler. */
function delayOf(options: SendOptions | undefined): string | undefined {
  const delay: unknown = options?.delay ?? undefined;
  return typeof delay === "number" ? `${Math.ceil(delay)}ms` : (delay as string | undefined);
}

/** What calls and sends have in common. */
function requestOf(input: unknown, options: CallOptions = {}): RequestOptions {
  const { headers, signal } = options;
  const idempotencyKey = options.idempotencyKey ?? undefined;
  const isRepeatable = idempotencyKey !== undefined;
  return {
    method: "POST",
    body: bodyOf(input, "input"),
    headers: {
      ...headers,
      ...(isRepeatable ? { [IngressHeader.idempotencyKey]: utf8Header(idempotencyKey) } : {}),
      ...limitHeader(options),
    },
    signal,
    isRepeatable,
  };
}

async function accepted(response: Response): Promise<boolean> {
  const text = await response.text();
  if (text === "") return true;
  const { status } = JSON.parse(text) as { readonly status?: string };
  return status !== "ignored";
}

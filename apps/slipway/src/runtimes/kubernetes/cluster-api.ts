import type { ClientRequest, IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";

import { parseRetryAfterMs } from "@holdfast/primitives/retry-after";
import { WebSocket, type ClientOptions } from "ws";

import type { Leadership } from "../../model/interfaces/leadership.ts";
import { outboundRequest, withOutboundAgent } from "../../network/outbound-request.ts";
import type { K8sConfigLoader } from "./connection-config.ts";
import { FIELD_MANAGER, K8S_LABELS, type K8sObject } from "./resource-kinds.ts";

/** The idle timeout while waiting for a response from the API server, in milliseconds. */
const IDLE_MS = 20_000;
const MESSAGE_LETTERS = 600;
const DETAILS_LETTERS = 4_000;
const PAGE_ITEMS = 500;
/**
 * The longest `Retry-After` delay that a request waits for, in milliseconds. If the server asks for a longer delay, the
 * request fails so that users see the reason.
 */
const RETRY_WAIT_MS_MAX = 10_000;
const RETRY_AFTER_MS_MAX = 600_000;
const ATTEMPTS_MAX = 4;
/** The attempts of a conditional write. Controllers update the status of a new object several times in quick succession. */
const CONDITIONAL_ATTEMPTS_MAX = 10;
const TAKEOVER_CONCURRENCY = 8;
/** No object has this resource version. A server-side apply with it can create an object, but cannot change one. */
const CREATE_ONLY_VERSION = "1";

/** An error response from the API server. Any other error means that the server did not respond. */
export class ApiError extends Error {
  override readonly name = "ApiError";
  readonly status: number;
  /** The message, truncated at a higher limit than `message`, so that long lists of validation errors are preserved. */
  readonly details: string;
  /** Set if the API server asks for a delay before the next request. */
  readonly retryAfterMs: number | undefined;

  constructor(status: number, message: string, retryAfterMs?: number) {
    super(shorten(message, MESSAGE_LETTERS));
    this.status = status;
    this.details = shorten(message, DETAILS_LETTERS);
    this.retryAfterMs = retryAfterMs;
  }
}

export function isK8sApiError(error: unknown, ...statuses: readonly number[]): error is ApiError {
  return error instanceof ApiError && statuses.includes(error.status);
}

export interface K8sApiRequest {
  readonly method?: "GET" | "POST" | "PATCH" | "DELETE";
  readonly query?: Readonly<Record<string, string | number | boolean>>;
  readonly body?: object;
  readonly headers?: Readonly<Record<string, string>>;
  /** If true, the body of a PATCH is a merge patch instead of a server-side apply. */
  readonly isMerge?: boolean;
  /** True if the API server only forwards the request to a pod, which must reject a former leader itself. */
  readonly isProxied?: boolean;
  /** The idle timeout in milliseconds, or 0 for none. */
  readonly idleMs?: number;
  readonly signal?: AbortSignal;
  readonly onWarning?: (text: string) => void;
}

export interface K8sObjectList {
  readonly metadata: { readonly resourceVersion: string; readonly continue?: string };
  readonly items: readonly K8sObject[];
}

type Preconditions = Pick<K8sObject["metadata"], "uid" | "resourceVersion">;

/**
 * A client for a cluster's API server. Its error messages are user-facing and omit the final period.
 *
 * With `leadership`, every write reads the object, then confirms leadership, and then requires the resource version that it
 * read. That version predates any successor's `takeOver`, so a delayed write either precedes the takeover or fails. Epochs
 * are never compared, so a restored installation can take over objects with a higher one. For creation, see `asInactive`.
 */
export class K8sApiClient {
  readonly leadership: Leadership | undefined;
  /** The collections for which `takeOver` has completed. */
  readonly #takenOver = new Set<string>();
  readonly #source: K8sConfigLoader;
  readonly #closing: AbortSignal;
  /** The latest response with `Retry-After`. No request is sent before `until`, a `performance.now()` time. */
  #throttle: { readonly until: number; readonly error: ApiError } | undefined = undefined;

  constructor(source: K8sConfigLoader, closing: AbortSignal, leadership?: Leadership) {
    this.leadership = leadership;
    this.#source = source;
    this.#closing = closing;
  }

  async call<Answer>(path: string, call: K8sApiRequest = {}): Promise<Answer> {
    return JSON.parse(await text(await this.stream(path, call))) as Answer;
  }

  /**
   * Reads all pages of a list. The pages form one snapshot. If the snapshot expires between pages, this fails with status
   * 410.
   */
  async list(path: string, labelSelector: string, fieldSelector?: string): Promise<K8sObjectList> {
    const items: K8sObject[] = [];
    for (let token = ""; ;) {
      const query = {
        labelSelector,
        ...(fieldSelector && { fieldSelector }),
        limit: PAGE_ITEMS,
        ...(token !== "" && { continue: token }),
      };
      const page = await this.call<K8sObjectList>(path, { query });
      for (const item of page.items) items.push(item);
      token = page.metadata.continue ?? "";
      if (token === "") return { metadata: page.metadata, items };
    }
  }

  /** Performs a server-side apply without forcing. A conflict with another field manager fails with status 409. */
  apply<Answer>(path: string, body: object): Promise<Answer> {
    const query = { fieldManager: FIELD_MANAGER, fieldValidation: "Strict" };
    return this.call(path, { method: "PATCH", query, body });
  }

  async stream(path: string, call: K8sApiRequest = {}): Promise<IncomingMessage> {
    const { method = "GET", query, isProxied = false } = call;
    const isWrite = method !== "GET" && query?.["dryRun"] === undefined && !isProxied;
    const leadership = isWrite ? this.leadership : undefined;
    return (await (leadership ? this.#sendFenced(path, call, leadership) : this.#send(path, call))).response;
  }

  /**
   * Changes the resource version of each selected object, so that a predecessor's delayed writes fail. Must complete before
   * the caller relies on the state of those objects. Does nothing without `leadership`, or after it has succeeded once.
   */
  async takeOver(path: string, labelSelector: string, onWarning?: (message: string) => void): Promise<void> {
    const key = `${path}?${labelSelector}`;
    if (this.leadership === undefined || this.#takenOver.has(key)) return;
    const epoch = String(this.leadership.epoch);
    const { items } = await this.list(path, `${labelSelector},${K8S_LABELS.epoch}!=${epoch}`);
    // Slipway writes to a controller's pod only to complete a deletion that is overdue.
    const isControlledPod = ({ metadata }: K8sObject): boolean =>
      path.endsWith("/pods") && metadata.ownerReferences !== undefined;
    const queue = items.filter((object) => !isControlledPod(object)).values();
    const body = { metadata: { labels: { [K8S_LABELS.epoch]: epoch } } };
    const labelObjects = async (): Promise<void> => {
      for (const { metadata } of queue)
        await this.call(`${path}/${metadata.name}`, { method: "PATCH", isMerge: true, body }).catch(
          (error: unknown) => {
            // A policy that rejects updates of one old object must not block the deployment that would replace it.
            if (onWarning === undefined || !isK8sApiError(error, 400, 403, 422))
              return ignoreK8sNotFound(error);
            onWarning(
              `the cluster rejected the label ${K8S_LABELS.epoch} on ${metadata.name}, so a delayed request of the previous leader could still change that object: ${error.message}`,
            );
          },
        );
    };
    await Promise.all(Array.from({ length: TAKEOVER_CONCURRENCY }, labelObjects));
    this.#takenOver.add(key);
  }

  async upgrade(path: string, call: K8sApiRequest, protocol: string): Promise<WebSocket> {
    const { response, socket } = await this.#send(path, call, protocol);
    if (socket !== undefined) return socket;
    response.destroy();
    throw new Error("the API server did not accept the WebSocket upgrade");
  }

  async #sendFenced(path: string, call: K8sApiRequest, leadership: Leadership): Promise<Exchange> {
    const field = call.method === "DELETE" ? "preconditions" : "metadata";
    const given = (call.body as Partial<Record<typeof field, Preconditions>> | undefined)?.[field];
    if (call.method === "POST" || given?.resourceVersion !== undefined) {
      await leadership.confirm();
      return this.#send(path, call);
    }
    const slash = path.lastIndexOf("/");
    const name = decodeURIComponent(path.slice(slash + 1));
    // A region's Role allows `list`, but not `get`.
    const read = async (): Promise<Preconditions | undefined> =>
      (await this.list(path.slice(0, slash), "", `metadata.name=${name}`)).items[0]?.metadata;
    const isApply = call.method === "PATCH" && call.isMerge !== true;
    let current = await read();
    for (let attempt = 0; attempt < CONDITIONAL_ATTEMPTS_MAX; attempt++) {
      if (current === undefined && !isApply) throw new ApiError(404, `${name} does not exist`);
      if (given?.uid !== undefined && given.uid !== current?.uid)
        throw new ApiError(409, `${name} has been deleted or replaced`);
      await leadership.confirm();
      // The UID keeps a server-side apply from recreating a deleted object.
      const { uid, resourceVersion = CREATE_ONLY_VERSION } = current ?? {};
      try {
        return await this.#send(path, {
          ...call,
          body: { ...call.body, [field]: { ...given, uid, resourceVersion } },
        });
      } catch (error) {
        if (!isK8sApiError(error, 409)) throw error;
        const previous = current;
        current = await read();
        // If the object is unchanged, the conflict is with another field manager.
        if (current?.resourceVersion === previous?.resourceVersion) throw error;
      }
    }
    throw new Error(`${name} changed during each attempt to write it`);
  }

  /** Retries a request that the API server rejects with `Retry-After`. With `protocol`, the request opens a WebSocket. */
  async #send(path: string, call: K8sApiRequest, protocol?: string) {
    const signal = AbortSignal.any([this.#closing, ...(call.signal === undefined ? [] : [call.signal])]);
    for (let attempts = 1; ; attempts++) {
      while (this.#throttle !== undefined && performance.now() < this.#throttle.until) {
        const waitMs = this.#throttle.until - performance.now();
        if (waitMs > RETRY_WAIT_MS_MAX) throw this.#throttle.error;
        await sleep(waitMs, undefined, { signal });
      }
      try {
        return await this.#sendOnce(path, { ...call, signal }, protocol);
      } catch (error) {
        if (!(error instanceof ApiError) || error.retryAfterMs === undefined) throw error;
        const until = performance.now() + error.retryAfterMs;
        if (until > (this.#throttle?.until ?? 0)) this.#throttle = { until, error };
        if (attempts === ATTEMPTS_MAX) throw error;
      }
    }
  }

  async #sendOnce(path: string, call: K8sApiRequest, protocol?: string) {
    const { method = "GET", query = {}, body, idleMs = IDLE_MS } = call;
    const patchType = call.isMerge === true ? "application/merge-patch+json" : "application/apply-patch+yaml";
    const access = await this.#source.get();
    const { server, token } = access;
    const url = new URL(`${server.origin}${server.pathname.replace(/\/$/, "")}${path}`);
    for (const [name, value] of Object.entries(query)) url.searchParams.set(name, String(value));
    const options = {
      method,
      signal: call.signal ?? this.#closing,
      timeout: IDLE_MS,
      headers: {
        ...access.headers,
        ...call.headers,
        "user-agent": FIELD_MANAGER,
        ...(token !== undefined && { authorization: `Bearer ${token}` }),
        ...(body && {
          "content-type": method === "PATCH" ? patchType : "application/json",
          "content-length": Buffer.byteLength(JSON.stringify(body)),
        }),
      },
    };
    const pending =
      protocol === undefined
        ? awaitResponse(
            outboundRequest(url, access, options).end(body && Buffer.from(JSON.stringify(body))),
            idleMs,
          )
        : openWebSocket(url, protocol, withOutboundAgent(url, access, options) as ClientOptions);
    const response = await pending.catch((error: NodeJS.ErrnoException) => {
      throw new Error(`the API server at ${server.host} is unreachable (${error.code ?? error.message})`);
    });
    const { statusCode: status = 0 } = response.response;
    for (const [, quoted = ""] of (response.response.headers.warning ?? "").matchAll(
      /\d{3} \S+ "((?:[^"\\]|\\.)*)"/g,
    ))
      call.onWarning?.(quoted.replaceAll(/\\(.)/g, "$1").replace(/[. ]+$/, ""));
    if (status < 300) return response;
    const reported = await text(response.response).catch(() => "");
    const message = parseErrorMessage(reported) ?? `the API server returned status ${status}`;
    // Replace the server's permission error with a generic message, because the original names a different resource for each
    // request.
    const [, who, where] = /User (".*") cannot \w+ resource .* in the namespace (".*")/.exec(message) ?? [];
    if (status === 403 && who !== undefined)
      throw new ApiError(
        status,
        `${who} lacks permissions in the namespace ${where}, or the namespace does not exist. Run "slipway doctor" to list the missing permissions`,
      );
    if (status !== 401) throw new ApiError(status, message, parseRetryAfter(response.response));
    this.#source.refused();
    throw new ApiError(
      status,
      `the API server at ${server.host} rejected Slipway's credentials, which may have expired`,
    );
  }
}

interface Exchange {
  readonly response: IncomingMessage;
  readonly socket?: WebSocket;
}

function awaitResponse(request: ClientRequest, idleMs: number): Promise<Exchange> {
  return new Promise((resolve, reject) => {
    request.on("error", reject);
    request.on("timeout", () => request.destroy(new Error("timed out")));
    request.once("response", (response) => {
      request.setTimeout(idleMs);
      resolve({ response });
    });
  });
}

/** Resolves without a socket if the server declines the upgrade. The caller then reads or destroys the response. */
function openWebSocket(url: URL, protocol: string, options: ClientOptions): Promise<Exchange> {
  return new Promise((resolve, reject) => {
    const socket = new WebSocket(url, protocol, {
      ...options,
      handshakeTimeout: IDLE_MS,
      perMessageDeflate: false,
    });
    socket.on("error", reject);
    socket.once("unexpected-response", (_, response) => resolve({ response }));
    // `ws` validates the handshake between these two events.
    socket.once("upgrade", (response) => socket.once("open", () => resolve({ response, socket })));
  });
}

/** Parses `Retry-After`. The API server sends seconds, but a proxy in front of it may send a date. */
function parseRetryAfter({ statusCode = 0, headers }: IncomingMessage): number | undefined {
  if (statusCode !== 429 && statusCode < 500) return undefined;
  const ms = parseRetryAfterMs(headers["retry-after"], Date.now());
  return ms === undefined ? undefined : Math.min(Math.max(0, ms), RETRY_AFTER_MS_MAX);
}

function parseErrorMessage(body: string): string | undefined {
  try {
    const { message } = JSON.parse(body) as { readonly message?: unknown };
    return typeof message === "string" ? message : undefined;
  } catch {
    return undefined; // Probably a proxy's error page.
  }
}

/**
 * Yields the complete lines of a response, including their line breaks. A final unterminated line is yielded only if the
 * response is complete. If a line is much longer than `bytesMax`, its middle is omitted.
 */
export async function* readResponseLines(
  response: AsyncIterable<Buffer>,
  bytesMax = Number.POSITIVE_INFINITY,
): AsyncGenerator<Buffer> {
  let buffered: Buffer[] = [];
  for await (const chunk of response) {
    let from = 0;
    for (let end = chunk.indexOf("\n"); end >= 0; end = chunk.indexOf("\n", from)) {
      yield Buffer.concat([...buffered, chunk.subarray(from, end + 1)]);
      buffered = [];
      from = end + 1;
    }
    if (from < chunk.length && buffered.reduce((sum, { length }) => sum + length, 0) < bytesMax)
      buffered.push(chunk.subarray(from));
  }
  if (buffered.length > 0) yield Buffer.concat(buffered);
}

export function ignoreK8sNotFound(error: unknown): undefined {
  if (isK8sApiError(error, 404)) return undefined;
  throw error;
}

function shorten(message: string, letters: number): string {
  const line = message.replaceAll(/\s+/g, " ");
  return line.slice(0, letters).replace(/[. ]+$/, "");
}

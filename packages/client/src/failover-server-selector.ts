/**
 * Selects the server for each request, from a single server or a cluster. All requests go to the same server until it stops
 * responding.
 */
import { IngressHeader, explainTlsError } from "@holdfast/protocol";

import { canClientProbeServer } from "#default-fetch";

import { HoldfastClientError, parseErrorBody } from "./errors.ts";

/** The interval between liveness probes while requests are waiting for a server, in milliseconds. */
const PROBE_INTERVAL_MS = 5_000;
/** The timeout of a liveness probe, in milliseconds. */
const PROBE_TIMEOUT_MS = 5_000;
/** The HTTP status codes that indicate an unavailable server. A proxy also returns them when its upstream does not respond. */
const UNAVAILABLE = new Set([502, 503, 504]);
/** Error codes that mean the server rejected the request before starting anything. */
const NOT_ACCEPTED_CODES = new Set(["not-ready", "shutting-down"]);

export interface FailoverHttpRequest {
  /** Everything that follows the server's base URL, including the query string. */
  readonly path: string;
  readonly init: RequestInit;
  /** True if the request is idempotent. */
  readonly isRepeatable: boolean;
}

/** The state of the liveness probes for a server that has pending requests. */
type Watch = { readonly death: AbortController; waiting: number; stop: () => void };

export class ClientServerSelector {
  readonly #urls: readonly string[];
  readonly #fetch: typeof fetch;
  #current = 0;
  readonly #watches = new Map<string, Watch>();

  constructor(urls: string | readonly string[], send: typeof fetch) {
    this.#urls = [...new Set([urls].flat().map(parseAddress))];
    if (this.#urls.length === 0) throw new TypeError("connect: the list of URLs is empty.");
    this.#fetch = send;
  }

  /**
   * Sends a request and returns the response, regardless of its status. If a server does not respond or is not accepting
   * work, tries the next one, unless that could execute the request twice. Throws HoldfastClientError if there is no
   * response.
   */
  async send(request: FailoverHttpRequest, urls: readonly string[] = this.#inOrder()): Promise<Response> {
    const [url = "", ...others] = urls;
    try {
      const response = await this.#sendToServer(url, request);
      if (others.length === 0 || !UNAVAILABLE.has(response.status)) return response;
      // The request may have taken effect, and its key no longer prevents another server from repeating the effect.
      if (response.headers.has(IngressHeader.final)) return response;
      const problem = parseErrorBody(await response.clone().text());
      // Do not fail over after a handler failure or a pause. A handler can fail with any status and error code, and a pause
      // applies to all servers.
      if (problem?.source === "invocation" || problem?.error === "paused") return response;
      this.#skipServer(url);
      if (!request.isRepeatable && !NOT_ACCEPTED_CODES.has(problem?.error ?? "")) return response;
    } catch (cause) {
      // Switch servers even if the caller aborted. Otherwise, calls with short timeouts would stay on a dead machine
      // forever.
      this.#skipServer(url);
      if (request.init.signal?.aborted === true) throw cause;
      if (others.length === 0 || (!request.isRepeatable && mayHaveArrived(cause)))
        throw noResponseError(others.length === 0 ? this.#urls : [url], cause);
    }
    return this.send(request, others);
  }

  #inOrder(): readonly string[] {
    return [...this.#urls.slice(this.#current), ...this.#urls.slice(0, this.#current)];
  }

  /**
   * Makes later requests start with the server after `url`. Does nothing if another failed request has already switched
   * servers.
   */
  #skipServer(url: string): void {
    if (this.#urls[this.#current] === url) this.#current = (this.#current + 1) % this.#urls.length;
  }

  /**
   * Sends a request to one server. A machine that fails does not close its connections, so the server is probed periodically
   * if there is another server to fail over to. All pending requests share one probe.
   */
  async #sendToServer(url: string, { path, init }: FailoverHttpRequest): Promise<Response> {
    // Browsers throw if `fetch` is called as a method of another object.
    const send = this.#fetch;
    if (this.#urls.length === 1 || !canClientProbeServer) return send(url + path, init);
    const watch = this.#watches.get(url) ?? this.#watch(url);
    const signals = [watch.death.signal, init.signal].filter((signal) => signal instanceof AbortSignal);
    watch.waiting += 1;
    try {
      return await send(url + path, { ...init, signal: AbortSignal.any(signals) });
    } finally {
      watch.waiting -= 1;
      if (watch.waiting === 0) this.#end(url, watch);
    }
  }

  #watch(url: string): Watch {
    const send = this.#fetch;
    const watch: Watch = { death: new AbortController(), waiting: 0, stop: () => {} };
    const poll = async (): Promise<void> => {
      try {
        // Any response counts as a successful probe, even a response from a proxy.
        const { body } = await send(`${url}/livez`, { signal: AbortSignal.timeout(PROBE_TIMEOUT_MS) });
        await body?.cancel();
        if (watch.waiting > 0) schedulePoll();
      } catch {
        this.#end(url, watch);
        // Omit the cause. A connection error would suggest that the pending requests never reached the server, but they may
        // have.
        watch.death.abort(new Error("The server has stopped responding"));
      }
    };
    const schedulePoll = (): void => {
      const timer = setTimeout(() => void poll(), PROBE_INTERVAL_MS);
      watch.stop = () => clearTimeout(timer);
    };
    schedulePoll();
    this.#watches.set(url, watch);
    return watch;
  }

  #end(url: string, watch: Watch): void {
    watch.stop();
    if (this.#watches.get(url) === watch) this.#watches.delete(url);
  }
}

/** Removes a trailing slash, and adds "http://" to a bare host and port. */
function parseAddress(url: string): string {
  const address = String(url).replace(/\/+$/, "");
  return /^[\w.-]+:\d+(?:\/|$)/.test(address) ? `http://${address}` : address;
}

/**
 * Returns false if the connection was never established, so the server cannot have received the request. In browsers, the
 * result is always true, because they do not expose this information.
 */
function mayHaveArrived(error: unknown): boolean {
  if (!(error instanceof Error)) return true;
  const { syscall, code } = error as { readonly syscall?: unknown; readonly code?: unknown };
  if (syscall === "connect" || syscall === "getaddrinfo" || code === "UND_ERR_CONNECT_TIMEOUT") return false;
  // A name such as "localhost" can have several addresses, each of which was tried.
  if (error instanceof AggregateError) return error.errors.some(mayHaveArrived);
  return error.cause === undefined || mayHaveArrived(error.cause);
}

function noResponseError(urls: readonly string[], cause: unknown): HoldfastClientError {
  // Node's global `fetch` wraps the connection error as the `cause` of its own error.
  const codes = [cause, cause instanceof Error ? cause.cause : undefined].map(errorCode);
  const fault = codes.map(explainTlsError).find((found) => found !== undefined);
  return new HoldfastClientError(`No response from ${urls.join(", ")}`, {
    code: "unreachable",
    status: 0,
    hint:
      fault?.hint ??
      "Check the URL, and that the server is running. To start a local server, run `holdfast dev`.",
    source: "client",
    cause,
  });
}

function errorCode(error: unknown): unknown {
  return error instanceof Error && "code" in error ? error.code : undefined;
}

/** The servers that a client may ask: one, or those of a cluster. All requests go to the same one until it does not answer. */
import { tlsFault } from "@holdfast/protocol";

import { maySpareConnection } from "#default-fetch";

import { HoldfastClientError, problemIn } from "./errors.ts";

/** Between two questions whether a server lives, while requests wait for it, ms. */
const LOOK_MS = 5_000;
/** Time for the answer to such a question, ms. */
const ANSWER_MS_MAX = 5_000;
/** Also what a proxy answers whose server does not. */
const UNAVAILABLE = new Set([502, 503, 504]);
/** Errors with which a server refuses a request before it starts anything. */
const TAKES_NOTHING = new Set(["not-ready", "shutting-down"]);

export interface ServerRequest {
  /** With everything that follows the address of the server. */
  readonly path: string;
  readonly init: RequestInit;
  /** Asking twice does the same as asking once. */
  readonly isRepeatable: boolean;
}

/** A server, while requests wait for its answers. */
type Watch = { readonly death: AbortController; waiting: number; stop: () => void };

export class Servers {
  readonly #urls: readonly string[];
  readonly #fetch: typeof fetch;
  #current = 0;
  readonly #watches = new Map<string, Watch>();

  constructor(urls: string | readonly string[], send: typeof fetch) {
    this.#urls = [...new Set([urls].flat().map(addressFrom))];
    if (this.#urls.length === 0) throw new TypeError("connect: the list of addresses is empty.");
    this.#fetch = send;
  }

  /**
   * Sends a request, and returns the response whatever its status. If a server does not answer or takes no work, the next one is
   * asked, unless the work could be done twice. Throws HoldfastClientError if there is no answer.
   */
  async ask(request: ServerRequest, urls: readonly string[] = this.#inOrder()): Promise<Response> {
    const [url = "", ...others] = urls;
    try {
      const response = await this.#answerOf(url, request);
      if (others.length === 0 || !UNAVAILABLE.has(response.status)) return response;
      const problem = problemIn(await response.clone().text());
      // A handler may fail with any status and any error, and a pause holds on all servers.
      if (problem?.source === "invocation" || problem?.error === "paused") return response;
      this.#leave(url);
      if (!request.isRepeatable && !TAKES_NOTHING.has(problem?.error ?? "")) return response;
    } catch (cause) {
      // Also when the caller gave up: calls with short time limits would otherwise never leave a dead machine.
      this.#leave(url);
      if (request.init.signal?.aborted === true) throw cause;
      if (others.length === 0 || (!request.isRepeatable && mayHaveArrived(cause)))
        throw unanswered(others.length === 0 ? this.#urls : [url], cause);
    }
    return this.ask(request, others);
  }

  #inOrder(): readonly string[] {
    return [...this.#urls.slice(this.#current), ...this.#urls.slice(0, this.#current)];
  }

  /** Makes later requests begin with the next server. A request that failed at the same time may have done that already. */
  #leave(url: string): void {
    if (this.#urls[this.#current] === url) this.#current = (this.#current + 1) % this.#urls.length;
  }

  /**
   * When a machine dies, nothing closes its connections. So if there are other servers, this one is asked from time to time whether it
   * lives, once for all requests that wait for it.
   */
  async #answerOf(url: string, { path, init }: ServerRequest): Promise<Response> {
    // Browsers refuse to run their `fetch` as a method of another object.
    const send = this.#fetch;
    if (this.#urls.length === 1 || !maySpareConnection) return send(url + path, init);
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
    const look = async (): Promise<void> => {
      try {
        // Any answer will do, also that of a proxy.
        const { body } = await send(`${url}/livez`, { signal: AbortSignal.timeout(ANSWER_MS_MAX) });
        await body?.cancel();
        if (watch.waiting > 0) lookLater();
      } catch {
        this.#end(url, watch);
        // Without the cause: that no connection was possible now says nothing about the requests that wait.
        watch.death.abort(new Error("The server has stopped answering"));
      }
    };
    const lookLater = (): void => {
      const timer = setTimeout(() => void look(), LOOK_MS);
      watch.stop = () => clearTimeout(timer);
    };
    lookLater();
    this.#watches.set(url, watch);
    return watch;
  }

  #end(url: string, watch: Watch): void {
    watch.stop();
    if (this.#watches.get(url) === watch) this.#watches.delete(url);
  }
}

/** Removes a trailing slash, and adds "http://" to a bare host and port. */
function addressFrom(url: string): string {
  const address = String(url).replace(/\/+$/, "");
  return /^[\w.-]+:\d+(?:\/|$)/.test(address) ? `http://${address}` : address;
}

/** False if the connection was never made, so that the server cannot have the request. Browsers do not tell, so there it is true. */
function mayHaveArrived(error: unknown): boolean {
  if (!(error instanceof Error)) return true;
  const { syscall, code } = error as { readonly syscall?: unknown; readonly code?: unknown };
  if (syscall === "connect" || syscall === "getaddrinfo" || code === "UND_ERR_CONNECT_TIMEOUT") return false;
  // A name such as "localhost" can have several addresses, each of which was tried.
  if (error instanceof AggregateError) return error.errors.some(mayHaveArrived);
  return error.cause === undefined || mayHaveArrived(error.cause);
}

function unanswered(urls: readonly string[], cause: unknown): HoldfastClientError {
  // The global `fetch` of Node has the error of the connection as the cause of its own.
  const codes = [cause, cause instanceof Error ? cause.cause : undefined].map(codeOf);
  const fault = codes.map(tlsFault).find((found) => found !== undefined);
  return new HoldfastClientError(`No answer from ${urls.join(", ")}`, {
    code: "unreachable",
    status: 0,
    hint: fault?.hint ?? "Check the address, and that a server is running there: `holdfast dev` starts one.",
    source: "client",
    cause,
  });
}

function codeOf(error: unknown): unknown {
  return error instanceof Error && "code" in error ? error.code : undefined;
}

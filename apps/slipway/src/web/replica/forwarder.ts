/**
 * The listener on a replica's API port. It forwards every request to the leader's API server, which may be in this process, and
 * holds requests while there is no leader. If the leader changes before it responds, a repeatable request is sent to its
 * successor. The API server requires a token from every caller, so a forwarded request gains nothing from its source address.
 */

import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer, request as httpRequest } from "node:http";
import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from "node:http";
import { buffer } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { setTimeout as sleep } from "node:timers/promises";

import { passiveText } from "../../model/passive-status.ts";
import { extractToken, PID_HEADER, rejectOtherProcess } from "../api/access.ts";
import { API_REQUEST_MS } from "../api/api-server.ts";
import { ApiError, toProblemDetails } from "../api/problem-details.ts";
import { isRepeatableWithKey } from "../api/repeatable-requests.ts";
import { FORWARDED_HEADER, ROLE_HEADER } from "../api/replica-headers.ts";

const HOLD_MS = 30_000;
const RETRY_MS = 100;
const CONNECT_MS = 5_000;
/** The largest body that is kept for a repetition, and the total for all requests. Other bodies are streamed and sent once. */
const BODY_BYTES_MAX = 1024 ** 2;
const BUFFERED_BYTES_MAX = 64 * 1024 ** 2;
const HOP_BY_HOP: ReadonlySet<string> = new Set(["connection", "keep-alive", "upgrade", "expect"]);

export interface ForwardTarget {
  readonly url: string;
  readonly isLocal: boolean;
  /** Replaces this replica's local token. It is valid for one term. */
  readonly token: string;
  /** Aborts when the term has ended. A frozen or lost leader never closes its connections. */
  readonly signal: AbortSignal;
}

export interface ForwarderOptions {
  readonly localToken: string;
  readonly target: () => ForwardTarget | undefined;
  readonly isReady: (ignoresDatabase: boolean) => boolean;
  readonly isPassive?: () => boolean;
  /** Aborts when the replica begins to shut down. */
  readonly stopping: AbortSignal;
  readonly holdMs?: number;
}

export class ApiForwarder {
  readonly server = createServer({ requestTimeout: API_REQUEST_MS }, (request, response) => {
    this.#handle(request, response).catch((error: unknown) => reject(response, error));
  });
  readonly #options: ForwarderOptions;
  /** The unfinished requests, and whether each can still be sent again. Omits event streams, which clients resume. */
  readonly #open = new Map<ServerResponse, boolean>();
  #bufferedBytes = 0;

  constructor(options: ForwarderOptions) {
    this.#options = options;
  }

  /** Waits until the requests of this kind have finished, or for at most `timeoutMs`. */
  async drain(kind: "all" | "unrepeatable", timeoutMs: number): Promise<void> {
    const deadline = performance.now() + timeoutMs;
    const isAwaited = (isRepeatable: boolean): boolean => kind === "all" || !isRepeatable;
    while (performance.now() < deadline && [...this.#open.values()].some(isAwaited)) await sleep(RETRY_MS);
  }

  async #handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method = "GET", url = "/", headers } = request;
    const [path = "", query] = url.split("?");
    const isRead = method === "GET" || method === "HEAD";
    this.#setOwnHeaders(response);
    if (isRead && (path === "/healthz" || path === "/readyz")) {
      const [status, text] =
        path === "/healthz" ? [200, "ok"] : this.#readiness(query === "exclude=database");
      response.writeHead(status, { "Content-Type": "text/plain", "Cache-Control": "no-store" });
      response.end(`${text}\n`);
      return;
    }
    rejectOtherProcess(headers[PID_HEADER]?.toString() ?? null);
    const bytes = "transfer-encoding" in headers ? Infinity : Number(headers["content-length"] ?? 0);
    const fits = bytes <= Math.min(BODY_BYTES_MAX, BUFFERED_BYTES_MAX - this.#bufferedBytes);
    const isRepeatable = fits && (isRead || isRepeatableWithKey(method, path));
    if (isRepeatable && !isRead) headers["idempotency-key"] ??= randomUUID();
    this.#open.set(response, isRepeatable);
    if (isRepeatable) this.#bufferedBytes += bytes;
    try {
      const reply = await this.#forward(request, response, isRepeatable ? await buffer(request) : undefined);
      if (isRead && reply.headers["content-type"] === "text/event-stream") this.#open.delete(response);
      else this.#open.set(response, false);
      this.#setOwnHeaders(response);
      response.writeHead(
        reply.statusCode ?? 502,
        endToEndHeaders(reply.headers, ROLE_HEADER, "transfer-encoding"),
      );
      await pipeline(reply, response);
    } finally {
      // The leader can respond before it has read the body, but some clients read nothing until they have sent it.
      request.unpipe().resume();
      this.#open.delete(response);
      if (isRepeatable) this.#bufferedBytes -= bytes;
    }
  }

  /** Follows the rules of a single server's `/readyz`. */
  #readiness(ignoresDatabase: boolean): readonly [status: number, text: string] {
    if (!this.#options.isReady(ignoresDatabase)) return [503, "This replica is not ready."];
    if (this.#options.isPassive?.() !== true) return [200, "ok"];
    return [ignoresDatabase ? 200 : 503, passiveText()];
  }

  #setOwnHeaders(response: ServerResponse): void {
    response.setHeader(ROLE_HEADER, this.#options.target()?.isLocal === true ? "leader" : "standby");
    if (this.#options.stopping.aborted) response.setHeader("Connection", "close");
  }

  /** Without `body`, the request is sent on at most one connection. */
  async #forward(
    request: IncomingMessage,
    response: ServerResponse,
    body?: Buffer,
  ): Promise<IncomingMessage> {
    const { holdMs = HOLD_MS } = this.#options;
    const closed = new AbortController();
    response.once("close", () => closed.abort());
    let wasSent = false;
    for (let heldMs = 0; heldMs <= holdMs && !response.closed; heldMs += RETRY_MS) {
      const target = this.#options.target();
      // Never forward twice between replicas, whose views of the leader may differ.
      if (target !== undefined && (target.isLocal || !(FORWARDED_HEADER in request.headers))) {
        const isRepetition = wasSent;
        const onward = httpRequest(target.url, {
          method: request.method,
          path: request.url,
          headers: this.#onwardHeaders(request.headers, target),
          agent: false,
          signal: AbortSignal.any([target.signal, closed.signal]),
        }).on("error", () => undefined);
        const startedAt = performance.now();
        let connectedAt: number | undefined;
        const timer = setTimeout(() => onward.destroy(new Error("The connection timed out.")), CONNECT_MS);
        const send = (): void => {
          clearTimeout(timer);
          connectedAt = performance.now();
          wasSent = true;
          if (body === undefined) request.pipe(onward);
          else onward.end(body);
        };
        onward.once("socket", (socket) => socket.once("connect", send));
        const [reply] = (await once(onward, "response").catch(() => [])) as readonly IncomingMessage[];
        clearTimeout(timer);
        heldMs += (connectedAt ?? performance.now()) - startedAt;
        // A 503 says that nothing was changed, which may not be true of the earlier copy.
        if (reply !== undefined && !(isRepetition && reply.statusCode === 503)) return reply;
        onward.destroy();
        if (wasSent && body === undefined) break;
      }
      await sleep(RETRY_MS);
    }
    throw new ApiError(503, "leader_unavailable", "Slipway's leader is unavailable.", {
      hint: wasSent
        ? "The request may have taken effect. Check its status before you retry."
        : "Retry shortly. If this persists, check the logs of the replicas.",
    });
  }

  #onwardHeaders(headers: IncomingHttpHeaders, { isLocal, token }: ForwardTarget): IncomingHttpHeaders {
    const isLocalCaller = extractToken(headers.authorization ?? "") === this.#options.localToken;
    return {
      ...endToEndHeaders(headers, PID_HEADER),
      // With "close", a server that rejects an upload early would reset the connection before its response is read.
      connection: "keep-alive",
      ...(isLocalCaller && { authorization: `Bearer ${token}` }),
      ...(!isLocal && { [FORWARDED_HEADER]: "1" }),
    };
  }
}

function endToEndHeaders(headers: IncomingHttpHeaders, ...omitted: readonly string[]): IncomingHttpHeaders {
  return Object.fromEntries(
    Object.entries(headers).filter(([name]) => !HOP_BY_HOP.has(name) && !omitted.includes(name)),
  );
}

function reject(response: ServerResponse, error: unknown): void {
  if (response.headersSent) return void response.destroy();
  const problem = toProblemDetails(error);
  response.writeHead(problem.status, { "Content-Type": "application/problem+json", Connection: "close" });
  response.end(`${JSON.stringify(problem)}\n`);
}

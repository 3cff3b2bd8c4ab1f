/**
 * The first handler of a listener. It responds to probes from orchestrators and load balancers, which send neither a token
 * nor an allowed host name. It also holds requests that arrive while the server is still loading its data. A caller then
 * sees a slow response instead of a refused connection, and a liveness probe does not kill a server whose recovery takes
 * minutes.
 */

import { HoldfastError, type ErrorSource } from "@holdfast/protocol";

import type { HttpHandler, HttpRequest, HttpResponse } from "./http-messages.ts";
import { sendError, sendJson } from "./response.ts";

/**
 * The probe paths that Kubernetes uses for its own components. They cannot collide with a call, whose path always has more
 * than one segment.
 */
const LIVE_PATH = "/livez";
const READY_PATH = "/readyz";
/** Requests for these paths are not held, because the client wants to know immediately that the server is not ready. */
const HEALTH_PATHS = new Set(["/health", "/restate/health"]);
/** The maximum number of held requests. Each can buffer a body of one megabyte. */
const WAITING_MAX = 256;

export interface HealthProbes {
  /**
   * Returns the reason why the process must be replaced, as a sentence fragment. Returns undefined if the process is
   * healthy.
   */
  whyNotAlive(): string | undefined;
  /**
   * Returns the reason why new work would be rejected or delayed, as a sentence fragment. Returns undefined if work is
   * accepted.
   */
  whyNotReady(): string | undefined;
}

export class HttpStartupGate {
  readonly #source: ErrorSource;
  readonly #state: HealthProbes;
  readonly #onInternalError: (error: unknown) => void;
  #handler: HttpHandler | undefined;
  readonly #waiting: Array<(handler: HttpHandler) => void> = [];

  constructor(source: ErrorSource, state: HealthProbes, onInternalError: (error: unknown) => void) {
    this.#source = source;
    this.#state = state;
    this.#onInternalError = onInternalError;
  }

  readonly handle: HttpHandler = (req, res) => {
    const { url } = req;
    if (url === LIVE_PATH || url === READY_PATH) this.#probe(req, res);
    else if (this.#handler !== undefined) this.#handler(req, res);
    else this.#wait(req, res);
  };

  /** Passes all further requests to `handler`, starting with the held ones. */
  open(handler: HttpHandler): void {
    this.#handler = handler;
    for (const start of this.#waiting.splice(0)) start(handler);
  }

  #wait(req: HttpRequest, res: HttpResponse): void {
    const [path = ""] = (req.url ?? "").split("?", 1);
    if (this.#waiting.length >= WAITING_MAX || HEALTH_PATHS.has(path))
      throw notReady(this.#state.whyNotReady() ?? "it is starting");
    this.#waiting.push((handler) => {
      // Skip the request if its client has disconnected. The client may have retried the call elsewhere.
      if (res.destroyed) return;
      try {
        handler(req, res);
      } catch (error) {
        sendError(res, error, this.#source, this.#onInternalError);
      }
    });
  }

  #probe({ method = "", url }: HttpRequest, res: HttpResponse): void {
    if (method !== "GET") throw new HoldfastError("method-not-allowed", { method, allow: ["GET", "HEAD"] });
    const reason = url === LIVE_PATH ? this.#state.whyNotAlive() : this.#state.whyNotReady();
    if (reason !== undefined) throw notReady(reason);
    sendJson(res, 200, { status: "ok" }, ["cache-control", "no-store"]);
  }
}

function notReady(reason: string): HoldfastError {
  return new HoldfastError("not-ready", { reason });
}

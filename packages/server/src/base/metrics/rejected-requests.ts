/** Counts requests that the ingress rejects as incompatible with the registered code. They create no invocation. */

import { HoldfastError, truncateText } from "@holdfast/protocol";

type Handler = { readonly service: string; readonly handler: string };

/** `handler` is `ALL_HANDLERS` if the service is not registered. */
export type RejectedRequestStats = Handler & {
  readonly count: number;
  readonly message: string;
  readonly samples: readonly RejectedBody[];
};

/**
 * The body of a rejected request, used to check whether an earlier release would have accepted it. It is kept only in memory
 * and is never displayed.
 */
export type RejectedBody = { readonly body: Uint8Array; readonly contentType: string | undefined };

export const ALL_HANDLERS = "*";

const HANDLERS_MAX = 100;
const MESSAGE_LENGTH_MAX = 400;
const SAMPLES_MAX = 3;
const SAMPLE_BYTES_MAX = 16 * 1024;
const UNKNOWN_NAME = new Set(["service-not-found", "handler-not-found"]);
const MISMATCH_CODES = new Set(["input-invalid", "content-type-mismatch", "service-private"]);

export class RejectedRequests {
  readonly #wasCalled: (name: Handler) => boolean;
  #byHandler = new Map<string, RejectedRequestStats>();

  /** `wasCalled` filters out names that never existed, such as those that a scanner probes. */
  constructor(wasCalled: (name: Handler) => boolean) {
    this.#wasCalled = wasCalled;
  }

  /** Counts the error if it means that the request is incompatible with the registered code. Ignores all other errors. */
  record(error: unknown, request?: RejectedBody): void {
    if (!(error instanceof HoldfastError)) return;
    const { service, handler = ALL_HANDLERS, promise, awakeable } = error.details;
    if (typeof service !== "string" || typeof handler !== "string" || (promise ?? awakeable) !== undefined)
      return;
    if (
      UNKNOWN_NAME.has(error.code) ? !this.#wasCalled({ service, handler }) : !MISMATCH_CODES.has(error.code)
    )
      return;
    this.add({ service, handler }, error.redactedMessage, request);
  }

  /** Counts a rejection that the caller has already attributed to a registered handler. */
  add({ service, handler }: Handler, reason: string, request?: RejectedBody): void {
    const key = `${service}/${handler}`;
    const { count = 0, samples = [] } = this.#byHandler.get(key) ?? {};
    if (count === 0 && this.#byHandler.size >= HANDLERS_MAX) return;
    const message = truncateText(reason, MESSAGE_LENGTH_MAX);
    const isRetained =
      request !== undefined && samples.length < SAMPLES_MAX && request.body.length <= SAMPLE_BYTES_MAX;
    // Copy the body, so that the connection's buffer can be released.
    const added = isRetained ? [{ ...request, body: new Uint8Array(request.body) }] : [];
    this.#byHandler.set(key, {
      service,
      handler,
      count: count + 1,
      message,
      samples: [...samples, ...added],
    });
  }

  /** Returns and resets the rejections since the last call, keyed by "service/handler". */
  take(): ReadonlyMap<string, RejectedRequestStats> {
    const taken = this.#byHandler;
    this.#byHandler = new Map();
    return taken;
  }
}

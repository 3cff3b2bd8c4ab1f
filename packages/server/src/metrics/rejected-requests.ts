/** Counts the requests that the ingress rejects because they do not fit the registered code. They create no invocation. */

import { HoldfastError, shortText } from "@holdfast/protocol";

type Handler = { readonly service: string; readonly handler: string };

/** `handler` is `ALL_HANDLERS` if the service is not registered. */
export type Rejections = Handler & { readonly count: number; readonly message: string };

export const ALL_HANDLERS = "*";

const HANDLERS_MAX = 100;
const MESSAGE_LENGTH_MAX = 400;
const UNKNOWN_NAME = new Set(["service-not-found", "handler-not-found"]);
const MISFIT = new Set(["input-invalid", "content-type-mismatch", "service-private"]);

export class RejectedRequests {
  readonly #wasCalled: (name: Handler) => boolean;
  #byHandler = new Map<string, Rejections>();

  /** `wasCalled` excludes names that never existed, such as those that a scanner tries. */
  constructor(wasCalled: (name: Handler) => boolean) {
    this.#wasCalled = wasCalled;
  }

  /** Ignores all other errors. */
  note(error: unknown): void {
    if (!(error instanceof HoldfastError)) return;
    const { service, handler = ALL_HANDLERS, promise, awakeable } = error.details;
    if (typeof service !== "string" || typeof handler !== "string" || (promise ?? awakeable) !== undefined)
      return;
    if (UNKNOWN_NAME.has(error.code) ? !this.#wasCalled({ service, handler }) : !MISFIT.has(error.code))
      return;
    const key = `${service}/${handler}`;
    const count = this.#byHandler.get(key)?.count ?? 0;
    if (count === 0 && this.#byHandler.size >= HANDLERS_MAX) return;
    const message = shortText(error.message, MESSAGE_LENGTH_MAX);
    this.#byHandler.set(key, { service, handler, count: count + 1, message });
  }

  /** The rejections since the last call, by "service/handler". */
  take(): ReadonlyMap<string, Rejections> {
    const taken = this.#byHandler;
    this.#byHandler = new Map();
    return taken;
  }
}

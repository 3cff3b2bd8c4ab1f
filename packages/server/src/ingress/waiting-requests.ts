/** Tracks the requests that are waiting for an invocation to complete. */

import { HoldfastError, type Result } from "@holdfast/protocol";

import type { HttpResponse } from "../base/index.ts";
import type { EngineAccess } from "../runtime/index.ts";
import { sendUnknownOutcome } from "./retried-requests.ts";

export type WaitingRequest = {
  /** Calls `completed` once, unless the wait ends first. The invocation keeps running either way. See `EngineAccess.addWaiter`. */
  readonly waitFor: (id: string, serial: number, completed: (result: Result) => void) => void;
  readonly end: () => void;
};

/** Limits the number of waiting requests. A request whose client has disconnected no longer counts. */
export class WaitingRequestLimiter {
  readonly #engine: EngineAccess;
  readonly #max: number;
  readonly #onInternalError: (error: unknown) => void;
  #waiting = 0;

  constructor(engine: EngineAccess, max: number, onInternalError: (error: unknown) => void) {
    this.#onInternalError = onInternalError;
    this.#engine = engine;
    this.#max = max;
  }

  /** Throws `overloaded` if too many requests are waiting. Call this before starting any work for the request. */
  requireCapacity(): void {
    if (this.#waiting < this.#max) return;
    throw new HoldfastError("overloaded", {
      reason: `the limit ingress.waitingCallsMax of ${this.#max} requests waiting for results has been reached`,
      name: "ingress.waitingCallsMax",
      limit: this.#max,
    });
  }

  /** Counts the request until its invocation completes, its response is closed, or `end` is called. */
  add(res: HttpResponse): WaitingRequest {
    // The client can disconnect while its body is validated. The response does not emit "close" again.
    let isWaiting = !res.destroyed;
    let removeWaiter: (() => void) | undefined;
    const end = (): void => {
      if (!isWaiting) return;
      isWaiting = false;
      this.#waiting -= 1;
      removeWaiter?.();
    };
    if (isWaiting) {
      this.#waiting += 1;
      res.on("close", end);
    }
    const waitFor: WaitingRequest["waitFor"] = (id, serial, completed) => {
      if (!isWaiting) return;
      removeWaiter = this.#engine.addWaiter({
        id,
        serial,
        onCompleted: (result) => {
          end();
          completed(result);
        },
        onLost: () => {
          end();
          sendUnknownOutcome(res, this.#onInternalError);
        },
      });
    };
    return { end, waitFor };
  }
}

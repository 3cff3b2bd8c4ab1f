/** Tracks the requests that are waiting for an invocation to complete. */

import type { Invocation } from "@holdfast/engine";
import { HoldfastError, type Result } from "@holdfast/protocol";

import type { HttpResponse } from "../base/index.ts";
import type { EngineAccess } from "../runtime/index.ts";

/** Limits the number of waiting requests. A request whose client has disconnected no longer counts. */
export class WaitingRequestLimiter {
  readonly #engine: EngineAccess;
  readonly #max: number;
  #waiting = 0;

  constructor(engine: EngineAccess, max: number) {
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

  /**
   * Calls `completed` once when the invocation completes, unless the response is closed or the wait is cancelled first. The
   * invocation keeps running either way. The returned function cancels the wait. For `awaited`, see `EngineAccess.onCompleted`.
   */
  wait(
    res: HttpResponse,
    id: string,
    completed: (result: Result) => void,
    awaited?: Readonly<Invocation>,
  ): () => void {
    // The client can disconnect while its body is validated. The response does not emit "close" again.
    if (res.destroyed) return () => {};
    this.#waiting += 1;
    // This variable is cleared when the wait ends. A Map with high churn keeps removed callbacks alive until the next full
    // garbage collection, and the callback would otherwise keep the whole request alive.
    let listener: ((result: Result) => void) | undefined = completed;
    const onCompleted = (result: Result): void => {
      const present = listener;
      end();
      present?.(result);
    };
    const unsubscribe = this.#engine.onCompleted(id, onCompleted, awaited);
    const end = (): void => {
      if (listener === undefined) return;
      listener = undefined;
      this.#waiting -= 1;
      unsubscribe();
    };
    res.on("close", end);
    return end;
  }
}

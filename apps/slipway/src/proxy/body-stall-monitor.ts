import type { EventEmitter } from "node:events";
import type { Readable } from "node:stream";

import type { UncountedRequest, TrafficCounter } from "./traffic-counter.ts";

/** A body without data for this many milliseconds counts as in flight, which keeps its step from passing. */
const STALLED_MS = 1_000;
/** A body without data for this many milliseconds counts as incomplete. The response is not interrupted. */
export const BODY_STALL_MS = 30_000;

interface Body {
  readonly request: UncountedRequest;
  readonly source: Readable;
  /** The time of the last progress, from `performance.now()`. */
  progressAt: number;
  isStalled: boolean;
}

/** Counts the response bodies that hang, or that their clients leave, for the canary comparison. */
export class ResponseStallMonitor {
  readonly #traffic: TrafficCounter;
  readonly #bodies = new Set<Body>();

  constructor(traffic: TrafficCounter) {
    this.#traffic = traffic;
  }

  /** Follows a body if its route has a canary. The caller must start to forward `source` in the same tick. */
  add(
    request: UncountedRequest,
    source: Readable,
    response: EventEmitter & { readonly writableEnded: boolean },
  ): void {
    if (request.canary === undefined) return;
    const body = { request, source, progressAt: performance.now(), isStalled: false };
    this.#bodies.add(body);
    source.on("data", () => (body.progressAt = performance.now()));
    response.once("close", () => this.#end(body, response.writableEnded));
  }

  /** Call this about once per second. */
  sweep(now: number): void {
    for (const body of this.#bodies) {
      // A slow client pauses the source. That is not the instance's failure.
      if (body.source.isPaused() || body.source.readableEnded) body.progressAt = now;
      if (now - body.progressAt >= BODY_STALL_MS) this.#end(body, false);
      else this.#setStalled(body, now - body.progressAt >= STALLED_MS);
    }
  }

  #end(body: Body, isComplete: boolean): void {
    if (!this.#bodies.delete(body)) return;
    this.#setStalled(body, false);
    if (!isComplete) this.#traffic.countLateFailure(body.request, "incomplete");
  }

  #setStalled(body: Body, isStalled: boolean): void {
    if (body.isStalled !== isStalled) this.#traffic.countStall(body.request, isStalled ? 1 : -1);
    body.isStalled = isStalled;
  }
}

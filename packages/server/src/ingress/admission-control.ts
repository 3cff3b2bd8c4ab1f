/**
 * Paces the start of requests, and sheds load when requests keep arriving faster than the thread can start them.
 *
 * Each event loop tick starts a limited number of requests, but advances all work in flight. Excess load therefore collects in
 * this queue, where a request has cost almost nothing yet. A request that waits for a handler has left the queue, so slow
 * handlers never cause a rejection.
 */

import { HoldfastError } from "@holdfast/protocol";

import type { Clock, ReceiveBudget } from "../base/index.ts";

export const ADMISSIONS_PER_TICK = 64;
/** A request counts as one more start for each multiple of this size in its body. */
const BYTES_PER_START = 16 * 1024;
/** How long the queue may exceed its limit before requests are rejected. A shorter burst is served in full. */
export const ADMISSION_BURST_MS = 5_000;
/** How long a request waits before it can be rejected. */
export const ADMISSION_WAIT_MS = 500;
/**
 * A rejection costs almost half as much as an empty call. Without this limit, clients that ignore `Retry-After` could
 * keep the thread busy with rejections.
 */
const REJECTIONS_PER_TICK = 4;
/** At this multiple of the limit, new requests are rejected immediately. */
export const ADMISSION_HARD_LIMIT_FACTOR = 10;

export type AdmissionRequest = {
  /** The size of the body if it is already in memory, and otherwise 0. */
  readonly bytes: number;
  /** Neither function may throw. */
  readonly start: () => void;
  readonly reject: (error: HoldfastError) => void;
};

type Queued = { readonly request: AdmissionRequest; readonly since: number; next: Queued | undefined };

export class AdmissionControl {
  readonly #clock: Pick<Clock, "elapsed" | "soon">;
  readonly #budget: ReceiveBudget;
  readonly #queuedMax: number;
  /** Created once, because capturing a stack trace would double the cost of a rejection. */
  readonly #overloaded: HoldfastError;
  #first: Queued | undefined;
  #last: Queued | undefined;
  #queued = 0;
  /** The starts in this tick. While this is not 0, `#endTick` is scheduled. The queue is empty unless the tick is full. */
  #starts = 0;
  /** When the queue exceeded its limit. Reset when the queue has shrunk to half of the limit. */
  #overSince = Infinity;

  constructor(clock: Pick<Clock, "elapsed" | "soon">, budget: ReceiveBudget, queuedMax: number) {
    this.#clock = clock;
    this.#budget = budget;
    this.#queuedMax = queuedMax;
    const name = "ingress.queuedRequestsMax";
    const reason = `more than ${queuedMax} requests (${name}) are waiting to be processed`;
    this.#overloaded = new HoldfastError("overloaded", { reason, name, limit: queuedMax });
  }

  /** Starts or rejects the request, now or in a later tick. Requests start in the order of their arrival. */
  admit(request: AdmissionRequest): void {
    if (this.#queued === 0 && this.#starts < ADMISSIONS_PER_TICK) this.#start(request);
    else if (this.#queued >= ADMISSION_HARD_LIMIT_FACTOR * this.#queuedMax) request.reject(this.#overloaded);
    else if (this.#budget.take(request.bytes)) this.#push(request);
    else request.reject(this.#budget.refusal());
  }

  /** Rejects the queued requests, because their engine is closing. */
  close(): void {
    const error = new HoldfastError("shutting-down");
    while (this.#first !== undefined) this.#shift(this.#first).reject(error);
  }

  #start({ bytes, start }: AdmissionRequest): void {
    if (this.#starts === 0) this.#clock.soon(this.#endTick);
    this.#starts += 1 + Math.floor(bytes / BYTES_PER_START);
    start();
  }

  readonly #endTick = (): void => {
    this.#starts = 0;
    while (this.#first !== undefined && this.#starts < ADMISSIONS_PER_TICK)
      this.#start(this.#shift(this.#first));
    if (this.#queued > this.#queuedMax) this.#shed();
    else if (this.#queued <= this.#queuedMax / 2) this.#overSince = Infinity;
  };

  /** Rejects the oldest requests, whose clients are the most likely to have given up. */
  #shed(): void {
    const now = this.#clock.elapsed();
    this.#overSince = Math.min(this.#overSince, now);
    if (now - this.#overSince < ADMISSION_BURST_MS) return;
    for (let left = REJECTIONS_PER_TICK; left > 0 && this.#queued > this.#queuedMax; left--) {
      if (this.#first === undefined || now - this.#first.since < ADMISSION_WAIT_MS) return;
      this.#shift(this.#first).reject(this.#overloaded);
    }
  }

  #push(request: AdmissionRequest): void {
    const entry: Queued = { request, since: this.#clock.elapsed(), next: undefined };
    if (this.#last === undefined) this.#first = entry;
    else this.#last.next = entry;
    this.#last = entry;
    this.#queued += 1;
  }

  #shift(first: Queued): AdmissionRequest {
    this.#first = first.next;
    // A dead entry in the old generation would otherwise keep all later entries alive until the next full collection.
    first.next = undefined;
    if (this.#first === undefined) this.#last = undefined;
    this.#queued -= 1;
    this.#budget.release(first.request.bytes);
    return first.request;
  }
}

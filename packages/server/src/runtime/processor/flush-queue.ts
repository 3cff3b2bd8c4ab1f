/** Lets many callers share the flushes of a link. Each caller waits for a flush that starts after its request. */

export class FlushQueue {
  readonly #flush: (done: () => void) => void;
  #next: Array<() => void> = [];
  #isFlushing = false;

  constructor(flush: (done: () => void) => void) {
    this.#flush = flush;
  }

  /** Callbacks run in the order of their requests, and possibly before this method returns. */
  request(done: () => void): void {
    this.#next.push(done);
    if (!this.#isFlushing) this.#start();
  }

  #start(): void {
    const callbacks = this.#next;
    this.#next = [];
    this.#isFlushing = callbacks.length > 0;
    if (!this.#isFlushing) return;
    this.#flush(() => {
      for (const callback of callbacks) callback();
      this.#start();
    });
  }
}

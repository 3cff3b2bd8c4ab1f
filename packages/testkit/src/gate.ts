/**
 * Holds an event until the test opens the gate. Use it instead of a timer to fix the order of two independent events.
 */
export class Gate {
  readonly #promise: Promise<void>;
  readonly open: () => void;
  /** The number of calls to `pass`. Wait for it with `until` to know that the event is being held. */
  arrivals = 0;

  constructor() {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#promise = promise;
    this.open = resolve;
  }

  /** Waits for the gate to open. Rejects if `signal` aborts. */
  pass(signal?: AbortSignal): Promise<void> {
    this.arrivals += 1;
    if (signal === undefined) return this.#promise;
    return Promise.race([
      this.#promise,
      new Promise<never>((_resolve, reject) => {
        signal.addEventListener("abort", () => reject(signal.reason as Error));
      }),
    ]);
  }
}

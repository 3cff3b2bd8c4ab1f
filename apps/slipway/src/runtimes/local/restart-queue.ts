import type { SlipwayClock } from "../../model/interfaces/clock.ts";

/** How long other instances wait for a restarted instance to become healthy, in milliseconds. */
const SLOT_MS_MAX = 5_000;

/**
 * Restarts a program's instances one at a time. A shared cause, such as a database outage, often crashes all of them at the
 * same time. If they restarted in lockstep, they would crash in lockstep again.
 */
export class InstanceRestartQueue {
  readonly #clock: SlipwayClock;
  /** For each program, a promise that resolves when the last queued restart has finished. */
  readonly #last = new Map<string, Promise<void>>();

  constructor(clock: SlipwayClock) {
    this.#clock = clock;
  }

  /**
   * Waits for earlier restarts to finish, or until the signal aborts. This restart finishes when the returned function is
   * called, or after `SLOT_MS_MAX`.
   */
  async take(program: string, signal: AbortSignal): Promise<() => void> {
    const before = this.#last.get(program);
    const over = new AbortController();
    const slot = this.#after(before, over.signal);
    this.#last.set(program, slot);
    void slot.then(() => {
      if (this.#last.get(program) === slot) this.#last.delete(program);
    });
    await Promise.race([before, whenAborted(signal)]);
    return () => over.abort();
  }

  async #after(before: Promise<void> | undefined, over: AbortSignal): Promise<void> {
    await before;
    await this.#clock.sleep(SLOT_MS_MAX, over).catch(() => undefined);
  }
}

export function whenAborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve();
    signal.addEventListener("abort", () => resolve(), { once: true });
  });
}

import type { Clock } from "../../model/interfaces/clock.ts";

/** How long others wait for an instance that does not become healthy, ms. */
const TURN_MS_MAX = 5_000;

/**
 * Lets the instances of a program restart one after the other. What they have in common, a database that went away for example,
 * often ends all of them at the same time. Restarted in step, they would end in step again.
 */
export class RestartTurns {
  readonly #clock: Clock;
  /** By program: resolves when the last turn that was given out is over. */
  readonly #last = new Map<string, Promise<void>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Waits for those who came before, or until the signal aborts. The turn is over when the returned function is called, or after some
   * seconds.
   */
  async take(program: string, signal: AbortSignal): Promise<() => void> {
    const before = this.#last.get(program);
    const over = new AbortController();
    const turn = this.#after(before, over.signal);
    this.#last.set(program, turn);
    void turn.then(() => {
      if (this.#last.get(program) === turn) this.#last.delete(program);
    });
    await Promise.race([before, whenAborted(signal)]);
    return () => over.abort();
  }

  async #after(before: Promise<void> | undefined, over: AbortSignal): Promise<void> {
    await before;
    await this.#clock.sleep(TURN_MS_MAX, over).catch(() => undefined);
  }
}

export function whenAborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve();
    signal.addEventListener("abort", () => resolve(), { once: true });
  });
}

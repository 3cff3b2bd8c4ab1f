/** Starts a passive engine once, and then the background work that has waited for it. */

import type { DocumentChange } from "@holdfast/engine";
import { HoldfastError } from "@holdfast/protocol";

/** The reason for which a passive server is not ready. */
export const PASSIVE_REASON =
  "its data is a passive copy. Stop the original, and then run holdfast activate, or call engine.activate() in an embedded engine";

export class Activation {
  readonly #start: (documents: readonly DocumentChange[]) => Promise<void>;
  readonly #onWarning: (message: string) => void;
  /** Undefined once the activation is durable, and in an engine that was never passive. */
  #waiting: Array<() => void> | undefined;
  #starting: Promise<void> | undefined;
  #isClosed = false;

  constructor(
    start: (documents: readonly DocumentChange[]) => Promise<void>,
    onWarning: (message: string) => void,
  ) {
    this.#start = start;
    this.#onWarning = onWarning;
  }

  /** Call this instead of starting the engine. */
  hold(): void {
    this.#waiting = [];
  }

  /** See `EngineAccess.whenActive`. */
  whenActive(act: () => void): void {
    if (this.#waiting === undefined) act();
    else this.#waiting.push(act);
  }

  /** See `EngineAccess.activate`. */
  async activate(documents: readonly DocumentChange[]): Promise<boolean> {
    if (this.#waiting === undefined) return false;
    if (this.#starting !== undefined) return this.#starting.then(() => false);
    this.#starting = this.#run(documents).finally(() => (this.#starting = undefined));
    return this.#starting.then(() => true);
  }

  close(): void {
    this.#isClosed = true;
  }

  async #run(documents: readonly DocumentChange[]): Promise<void> {
    if (this.#isClosed) throw new HoldfastError("shutting-down");
    await this.#start(documents);
    // A deposed leader ends the start without knowing whether its record is in the log.
    if (this.#isClosed) throw new HoldfastError("outcome-unknown");
    const waiting = this.#waiting ?? [];
    this.#waiting = undefined;
    for (const act of waiting)
      try {
        act();
      } catch (error) {
        this.#onWarning(
          `Background work did not start after the activation. Restart the process: ${String(error)}`,
        );
      }
  }
}

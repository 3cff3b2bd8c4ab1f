/** Lists a partition's running attempts after the rules of their service have changed. See `recountPermitUse` in the engine. */

import { pendingPermitRecounts, type CountRunningRecord, type Tables } from "@holdfast/engine";

import type { Clock } from "../../base/index.ts";

const RETRY_MS = 100;

type Deps = {
  readonly tables: Tables;
  readonly clock: Clock;
  /** Throws if the partition currently accepts no records. */
  readonly submit: (record: CountRunningRecord, done: () => void) => void;
};

export class RunningCounts {
  readonly #deps: Deps;
  #counted: Tables["limits"] | undefined;
  #stopRetrying: (() => void) | undefined;
  #isClosed = false;

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  /** Call this whenever the rules may have changed. */
  check(): void {
    const { tables, clock, submit } = this.#deps;
    if (this.#isClosed || this.#counted === tables.limits) return;
    this.#counted = tables.limits;
    try {
      for (const record of pendingPermitRecounts(tables)) submit(record, () => undefined);
    } catch {
      this.#stopRetrying?.();
      this.#stopRetrying = clock.after(RETRY_MS, () => {
        this.#counted = undefined;
        this.check();
      });
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#stopRetrying?.();
  }
}

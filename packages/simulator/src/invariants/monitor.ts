/** The interface of a monitor, which receives events and reports violated invariants. */

import type { Tables } from "@holdfast/engine";

import type { AppliedRecord } from "./durable-state.ts";
import type { WorldEvent } from "./world-event.ts";

/**
 * A product guarantee was violated. `id` identifies the invariant, and `event` is the sequence number of the event that
 * revealed the violation.
 */
class InvariantViolation extends Error {
  override readonly name = "InvariantViolation";

  constructor(id: string, what: string, event: number) {
    super(`${id}: ${what} (event ${event})`);
  }
}

/** Checks an observation against an invariant. Counts each check, and throws an `InvariantViolation` if it fails. */
export interface Checker {
  holds(id: string, condition: boolean, otherwise: () => string): asserts condition;
  /**
   * Reports a violation without counting a check. Use it for conditions that are checked so often that a count is
   * meaningless.
   */
  breaks(id: string, what: string): never;
}

/** The state of the world once all faults are resolved, time has passed and no work is left. */
export type FinalState = {
  /** The tables of the running engine. */
  readonly tables: Tables;
  /** The engine's time, in epoch milliseconds. */
  readonly now: number;
  /** How late a timer may fire, in milliseconds. */
  readonly timerSlackMs: number;
  /** How long a row may remain after its retention has ended, in milliseconds. */
  readonly retentionSlackMs: number;
};

export interface Monitor {
  /** The ids of the invariants that the monitor checks. */
  readonly ids: readonly string[];
  /**
   * Called for each event, after `follow` has been called for the records that the event made durable. Takes amortized
   * constant time, except for recoveries.
   */
  observe?(event: WorldEvent, at: number, sequence: number): void;
  /** Called once for each durable record and its result, in log order. */
  follow?(step: AppliedRecord): void;
  atRest?(finalState: FinalState): void;
}

/** Counts how often each invariant was checked. */
export class CountingChecker implements Checker {
  readonly checks = new Map<string, number>();
  /** The sequence number of the event that is being checked. */
  sequence = 0;

  /** Registers invariants that are expected to be checked, with an initial count of zero. */
  add(ids: readonly string[]): void {
    for (const id of ids) this.checks.set(id, this.checks.get(id) ?? 0);
  }

  holds(id: string, condition: boolean, otherwise: () => string): asserts condition {
    this.checks.set(id, (this.checks.get(id) ?? 0) + 1);
    if (!condition) this.breaks(id, otherwise());
  }

  breaks(id: string, what: string): never {
    throw new InvariantViolation(id, what, this.sequence);
  }
}

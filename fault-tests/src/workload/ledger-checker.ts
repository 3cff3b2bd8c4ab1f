/** Checks the events in the handlers' ledger against the guarantees that the engine gives to handlers. */
import type { LedgerEvent, LedgerReader } from "./ledger-file.ts";
import type { Violation } from "./violation.ts";

export class LedgerChecker {
  /** The number of step executions. */
  executions = 0;
  /** The number of completed sleeps. */
  naps = 0;
  readonly #ledger: LedgerReader;
  readonly #report: (violation: Violation) => void;
  readonly #checkWakeUps: boolean;
  /** The result of each recorded step. */
  readonly #results = new Map<string, string>();
  /** The counter value after each increment, keyed by counter and then by invocation. */
  readonly #counts = new Map<string, Map<string, number>>();

  constructor(ledger: LedgerReader, report: (violation: Violation) => void, checkWakeUps: boolean) {
    this.#ledger = ledger;
    this.#report = report;
    this.#checkWakeUps = checkWakeUps;
  }

  readNew(): void {
    for (const event of this.#ledger.readNew()) this.#take(event);
  }

  /** Skips the unread events, because a restore has discarded their history. */
  discardNew(): void {
    this.#ledger.readNew();
  }

  /** Returns the counter value that the invocation's handler computed. */
  countOf(invocation: string): number | undefined {
    for (const counts of this.#counts.values()) {
      const value = counts.get(invocation);
      if (value !== undefined) return value;
    }
    return undefined;
  }

  get counters(): readonly string[] {
    return [...this.#counts.keys()];
  }

  /**
   * Checks that each counter took the values 1, 2, 3, … with no gaps or duplicates. Call this only when no invocation is
   * running.
   */
  checkCounters(): ReadonlyMap<string, number> {
    const last = new Map<string, number>();
    for (const [counter, counts] of this.#counts) {
      const values = [...counts.values()].toSorted((a, b) => a - b);
      const wrong = values.findIndex((value, index) => value !== index + 1);
      if (wrong >= 0)
        this.#report({
          kind: "wrong",
          text: `${counter} has the value ${values[wrong]}, expected ${wrong + 1}`,
        });
      last.set(counter, values.length);
    }
    return last;
  }

  #take(event: LedgerEvent): void {
    switch (event.kind) {
      case "executed":
        this.executions += 1;
        if (this.#results.has(event.step))
          this.#report({
            kind: "duplicate",
            text: `step ${event.step} ran again after its result was recorded`,
          });
        return;
      case "observed":
        this.#observe(event.step, event.result);
        return;
      case "woke":
        this.naps += 1;
        if (this.#checkWakeUps && event.early > 0)
          this.#report({ kind: "early", text: `${event.invocation} woke ${event.early} ms early` });
        return;
      case "counted":
        this.#count(event.counter, event.invocation, event.value);
    }
  }

  #observe(step: string, result: string): void {
    const before = this.#results.get(step);
    this.#results.set(step, result);
    if (before !== undefined && before !== result)
      this.#report({ kind: "wrong", text: `the result of step ${step} changed from ${before} to ${result}` });
  }

  #count(counter: string, invocation: string, value: number): void {
    const counts = this.#counts.get(counter) ?? new Map<string, number>();
    this.#counts.set(counter, counts);
    const before = counts.get(invocation);
    counts.set(invocation, value);
    // Repeating the same value is allowed: an attempt may have crashed before its increment was recorded.
    if (before !== undefined && before !== value)
      this.#report({
        kind: "duplicate",
        text: `${invocation} set ${counter} to ${before} and again to ${value}`,
      });
  }
}

import { assert } from "../assert.ts";
import type { Invocation, InvocationStatus } from "../rows.ts";
import type { StateMachineObserver } from "../rules/core/apply-context.ts";
import { compareCodeUnits } from "../tables/key-order.ts";
import type { Tables } from "../tables/tables.ts";

/** Counts invocations by status from the state machine's watcher callbacks, as the server does for its metrics. */
export class StatusCounter implements StateMachineObserver {
  readonly #counts: Map<string, number>;

  /** Starts with the counts of the invocations in a checkpoint. */
  constructor(tables: Tables) {
    this.#counts = countIn(tables);
  }

  #add(status: InvocationStatus, change: number): void {
    const count = (this.#counts.get(status) ?? 0) + change;
    if (count === 0) this.#counts.delete(status);
    else this.#counts.set(status, count);
  }

  created({ status }: Readonly<Invocation>): void {
    this.#add(status, 1);
  }

  entering({ status: left }: Readonly<Invocation>, status: InvocationStatus): void {
    this.#add(left, -1);
    this.#add(status, 1);
  }

  stepSucceeded(): void {}

  removed({ status }: Readonly<Invocation>): void {
    this.#add(status, -1);
  }

  mustMatch(tables: Tables): void {
    const [told, found] = [this.#counts, countIn(tables)].map((counts) =>
      JSON.stringify([...counts].sort(([a], [b]) => compareCodeUnits(a, b))),
    );
    assert(told === found, `the fold's watcher was told of ${told} invocations, and there are ${found}`);
  }
}

function countIn(tables: Tables): Map<string, number> {
  const counts = new Map<string, number>();
  for (const [, { status }] of tables.invocations.all()) counts.set(status, (counts.get(status) ?? 0) + 1);
  return counts;
}

/** Chooses the invocations of one partition from which the search for deadlocks starts. */

import { needsLock, waitTargets, type Invocation } from "@holdfast/engine";

import type { EngineAccess } from "../engine/engine-access.ts";
import { WaitSample } from "./wait-graph.ts";

/** A suspect is searched at these ages, in polls. The repetitions cover late replies and unavailable partitions. */
const AGES = [0, 1, 2, 4, 8, 16, 32];
const SUSPECTS_PER_POLL_MAX = 10_000;
/** Suspects are volatile and limited, so one of this many polls adds a sample of all stored waits. */
const POLLS_PER_SAMPLE = 10;

export class DeadlockCandidates {
  readonly #engine: EngineAccess;
  readonly #sample = new WaitSample();
  /** Indexed by age. */
  #generations: Array<Set<string>> = [new Set()];
  #polls = 0;

  constructor(engine: EngineAccess) {
    this.#engine = engine;
  }

  /** Takes the target of a new wait. A cycle through a queue also passes through the lock holder, so one suspect covers the queue. */
  add(target: Readonly<Invocation>): void {
    const [newest] = this.#generations;
    if (newest === undefined || newest.size >= SUSPECTS_PER_POLL_MAX) return;
    if (needsLock(target)) for (const holder of waitTargets(this.#engine.tables, target)) newest.add(holder);
    else if (target.open.size > 0) newest.add(target.id);
  }

  async poll(): Promise<string[]> {
    const engine = this.#engine;
    const due = AGES.flatMap((age) => this.#generations[age] ?? []);
    this.#generations = [new Set(), ...this.#generations.slice(0, AGES.at(-1))];
    for (const ids of due)
      for (const id of ids) {
        await engine.pause();
        if ((engine.tables.invocations.get(id)?.open.size ?? 0) === 0) ids.delete(id);
      }
    const sample = this.#polls++ % POLLS_PER_SAMPLE === 0 ? await this.#sample.next(engine) : [];
    return [...new Set([...due.flatMap((ids) => [...ids]), ...sample])];
  }
}

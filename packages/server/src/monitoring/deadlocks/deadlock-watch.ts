/**
 * Breaks the deadlocks that span partitions. Only partition 0 searches, and one search breaks only disjoint cycles, so cycles
 * that share the failed call lose no second call. Nothing is stored until a call fails, so a crash only repeats the search.
 */

import { type BreakDeadlockRecord, type Invocation, needsLock, blockerIds } from "@holdfast/engine";

import {
  type Engine,
  type EngineAccess,
  type PartitionJob,
  serveRemoteJob,
  tryPartitionJob,
  tryBroadcastJob,
} from "../../runtime/index.ts";
import {
  deadlockEdges,
  isWaitEdgeCurrent,
  toDeadlockMember,
  breakDeadlockRecord,
  type WaitEdge,
  type DeadlockMember,
} from "./cycles.ts";
import {
  collectWaitGraph,
  disjointWaitCycles,
  invocationPartition,
  readWaitGraph,
  WaitGraphSampler,
  type WaitGraphJob,
} from "./wait-graph.ts";

// Chooses the invocations of one partition from which the search for deadlocks starts.

/** A suspect is searched at these ages, in polls. The repetitions cover late replies and unavailable partitions. */
const AGES = [0, 1, 2, 4, 8, 16, 32];
const SUSPECTS_PER_POLL_MAX = 10_000;
/** Suspects are volatile and limited, so one of this many polls adds a sample of all stored waits. */
const POLLS_PER_SAMPLE = 10;

class DeadlockCandidates {
  readonly #engine: EngineAccess;
  readonly #sample = new WaitGraphSampler();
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
    if (needsLock(target)) for (const holder of blockerIds(this.#engine.tables, target)) newest.add(holder);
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

const POLL_MS = 1_000;
/** The number of suspects that share the row limits of one search. */
const SUSPECTS_PER_SEARCH = 50;
/** The number of times that a search follows a chain into another partition. */
const ROUNDS_MAX = 1_000;

const SUSPECTS: PartitionJob<undefined, readonly string[]> = { job: "deadlock-suspects" };
const MEMBERS: WaitGraphJob<DeadlockMember> = { job: "deadlock-members" };
const CONFIRM: PartitionJob<readonly WaitEdge[], boolean> = { job: "confirm-deadlock" };
const BREAK: PartitionJob<BreakDeadlockRecord, boolean> = { job: "break-deadlock" };

export class DeadlockWatch {
  readonly #engine: Engine;
  readonly #closing = new AbortController();

  constructor(engine: Engine, onError: (error: unknown) => void) {
    this.#engine = engine;
    const { signal } = this.#closing;
    const suspects = new DeadlockCandidates(engine);
    engine.meters.onAwaited = (target) => suspects.add(target);
    serveRemoteJob(engine, signal, SUSPECTS, () => suspects.poll());
    serveRemoteJob(engine, signal, MEMBERS, (request) => readWaitGraph(engine, request, toDeadlockMember));
    serveRemoteJob(engine, signal, CONFIRM, (edges) => this.#confirm(edges));
    serveRemoteJob(engine, signal, BREAK, async (record) => {
      // If the partition accepts no records, a later search finds the cycle again.
      const outcome = await engine.propose(record).catch(() => undefined);
      return outcome?.ok === true && outcome.detail?.unchanged !== true;
    });
    if (engine.tables.partitions.isCoordinator) void this.#run(onError);
  }

  [Symbol.dispose](): void {
    this.#closing.abort();
  }

  async #run(onError: (error: unknown) => void): Promise<void> {
    const { signal } = this.#closing;
    for (;;) {
      await this.#engine.delay(POLL_MS);
      if (signal.aborted) return;
      await this.#check().catch((error: unknown) => {
        if (!signal.aborted) onError(error);
      });
    }
  }

  async #check(): Promise<void> {
    const suspects = (await tryBroadcastJob(this.#engine, SUSPECTS, () => undefined)).flatMap(
      (ids) => ids ?? [],
    );
    // The list grows during the iteration, because a suspect can be part of further cycles.
    const searches: string[][] = [];
    while (suspects.length > 0) searches.push(suspects.splice(0, SUSPECTS_PER_SEARCH));
    for (const ids of searches)
      if (!this.#closing.signal.aborted && (await this.#search(ids))) searches.push(ids);
  }

  /** Returns true if it has broken a cycle. */
  async #search(suspects: readonly string[]): Promise<boolean> {
    const engine = this.#engine;
    const members = await collectWaitGraph(engine, MEMBERS, suspects, ROUNDS_MAX);
    // As with one partition, a cycle of only Restate SDK handlers is left to the operator.
    const cycles = await disjointWaitCycles(engine, members, (cycle) =>
      cycle.some(({ usesHoldfastSdk }) => usesHoldfastSdk),
    );
    return (await Promise.all(cycles.map((cycle) => this.#break(cycle)))).includes(true);
  }

  async #break(cycle: readonly DeadlockMember[]): Promise<boolean> {
    const engine = this.#engine;
    const edges = deadlockEdges(cycle);
    const owners = new Set(cycle.map(({ id }) => invocationPartition(engine, id)));
    const confirmations = await Promise.all(
      Array.from(owners, (owner) => tryPartitionJob(engine, owner, CONFIRM, edges)),
    );
    if (!confirmations.every(Boolean) || this.#closing.signal.aborted) return false;
    const record = breakDeadlockRecord(cycle, engine.tables.settings);
    return (
      (await tryPartitionJob(engine, invocationPartition(engine, record.wait.target), BREAK, record)) === true
    );
  }

  async #confirm(edges: readonly WaitEdge[]): Promise<boolean> {
    const engine = this.#engine;
    for (const edge of edges) {
      await engine.pause();
      if (!isWaitEdgeCurrent(engine.tables, edge)) return false;
    }
    // A crash could undo a wait, and a former leader could report one that has ended.
    await new Promise<void>((resolve, reject) => engine.whenDurable(resolve, reject));
    return true;
  }
}

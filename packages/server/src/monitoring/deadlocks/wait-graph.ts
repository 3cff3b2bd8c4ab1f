/**
 * Follows calls, attaches and locks across partitions, where the state machine's own deadlock search stops. A search reads a
 * bounded number of rows in each partition. The partitions are read at different times, so the caller must confirm each cycle.
 */

import type { Invocation, Tables } from "@holdfast/engine";
import { sortCursor, type InvocationCursor } from "@holdfast/storage";

import { type EngineAccess, type PartitionJob, tryPartitionJob } from "../../runtime/index.ts";

/** Limits for one check: the starting points and the rows in each partition, the rounds of requests, and the cycles. */
const OLDEST_QUEUED = 100;
const CALLERS = 200;
export const WAIT_GRAPH_ROWS_MAX = 2_000;
const ROUNDS_MAX = 64;
const CYCLES_MAX = 20;
/** The number of open operations that are read for one invocation. */
export const WAIT_GRAPH_OPEN_OPS_MAX = 1_000;

/** An invocation, and the invocations that it is waiting for. */
type WaitNode = { readonly id: string; readonly next: readonly string[] };
type WaitsRequest = { readonly ids: readonly string[]; readonly limit: number };
export type WaitGraphJob<Wait> = PartitionJob<WaitsRequest, readonly Wait[]>;

/** Chooses the starting points in one partition. */
export class WaitGraphSampler {
  #after: InvocationCursor | undefined;

  /**
   * Returns the oldest queued invocations, because a deadlock with a lock soon has the oldest ones. It adds the next page of
   * all callers, so that successive checks reach every cycle.
   */
  async next({ store }: EngineAccess): Promise<string[]> {
    const order = "oldest";
    const queued = await store.searchInvocations({ status: ["queued"], order, limit: OLDEST_QUEUED });
    const page = { order, limit: CALLERS, ...(this.#after && { after: this.#after }) } as const;
    const callers = await store.searchInvocations({
      status: ["running", "suspended"],
      reason: ["call"],
      ...page,
    });
    const last = callers[CALLERS - 1];
    this.#after = last && sortCursor(order, last.id, last.columns);
    return [...queued, ...callers].map(({ id }) => id);
  }
}

/** Reads the in-flight invocations among `ids`, and then those that they wait for in this partition. */
export async function readWaitGraph<Wait extends WaitNode>(
  engine: EngineAccess,
  { ids, limit }: WaitsRequest,
  waitOf: (tables: Tables, row: Readonly<Invocation>) => Wait,
): Promise<readonly Wait[]> {
  const { tables } = engine;
  const waits: Wait[] = [];
  // The set grows during the iteration.
  const wanted = new Set(ids);
  for (const id of wanted) {
    await engine.pause();
    const row = tables.invocations.get(id);
    if (row === undefined || row.status === "completed") continue;
    const wait = waitOf(tables, row);
    waits.push(wait);
    for (const next of wait.next)
      if (wanted.size < limit && tables.partitions.remoteOwnerOf(next) === undefined) wanted.add(next);
  }
  return waits;
}

export function invocationPartition({ tables: { partitions } }: EngineAccess, id: string): number {
  return partitions.remoteOwnerOf(id) ?? partitions.placement?.partition ?? 0;
}

/** Reads the invocations that `seeds` wait for, directly or indirectly. Earlier seeds have priority. */
export async function collectWaitGraph<Wait extends WaitNode>(
  engine: EngineAccess,
  job: WaitGraphJob<Wait>,
  seeds: readonly string[],
  rounds: number = ROUNDS_MAX,
): Promise<ReadonlyMap<string, Wait>> {
  const waits = new Map<string, Wait>();
  const asked = new Set(seeds);
  const used = new Map<number, number>();
  let wanted = [...asked];
  for (let round = 0; round < rounds && wanted.length > 0; round++) {
    const byOwner = Map.groupBy(wanted, (id) => invocationPartition(engine, id));
    // One round uses at most half of the remaining rows, so that a wide call tree leaves some for a long cycle.
    const reads = Array.from(byOwner, async ([partition, ids]) => {
      const before = used.get(partition) ?? 0;
      const limit = Math.floor((WAIT_GRAPH_ROWS_MAX - before) / 2);
      const own =
        limit === 0 ? [] : await tryPartitionJob(engine, partition, job, { ids: ids.slice(0, limit), limit });
      // Each further round would wait for an unavailable partition again.
      used.set(partition, own === undefined ? WAIT_GRAPH_ROWS_MAX : before + own.length);
      return own ?? [];
    });
    wanted = [];
    for (const own of await Promise.all(reads)) {
      for (const wait of own) {
        await engine.pause();
        waits.set(wait.id, wait);
        for (const next of wait.next) if (!asked.has(next) && asked.add(next)) wanted.push(next);
      }
    }
    wanted = wanted.filter((id) => !waits.has(id));
  }
  return waits;
}

/** Returns cycles that span partitions. No two of them share an invocation. */
export async function disjointWaitCycles<Wait extends WaitNode>(
  engine: EngineAccess,
  waits: ReadonlyMap<string, Wait>,
  accepts: (cycle: readonly Wait[]) => boolean = () => true,
): Promise<Array<readonly Wait[]>> {
  const cycles: Array<readonly Wait[]> = [];
  const visited = new Set<string>();
  for (const start of waits.keys()) {
    const cycle = await cycleFrom(engine, waits, start, visited, accepts);
    if (cycle !== undefined && cycles.push(cycle) === CYCLES_MAX) break;
  }
  return cycles;
}

/** Searches depth first, and skips the invocations that an earlier search has visited. */
async function cycleFrom<Wait extends WaitNode>(
  engine: EngineAccess,
  waits: ReadonlyMap<string, Wait>,
  start: string,
  visited: Set<string>,
  accepts: (cycle: readonly Wait[]) => boolean,
): Promise<readonly Wait[] | undefined> {
  const path: Array<{ readonly wait: Wait; next: number }> = [];
  const positions = new Map<string, number>();
  const enter = (id: string): void => {
    const wait = waits.get(id);
    if (wait === undefined || visited.has(id)) return;
    visited.add(id);
    positions.set(id, path.push({ wait, next: 0 }) - 1);
  };
  enter(start);
  for (let top = path.at(-1); top !== undefined; top = path.at(-1)) {
    await engine.pause();
    const id = top.wait.next[top.next++];
    if (id === undefined) {
      positions.delete(top.wait.id);
      path.pop();
    } else if (positions.has(id)) {
      const cycle = path.slice(positions.get(id)).map(({ wait }) => wait);
      if (
        cycle.some((wait) => invocationPartition(engine, wait.id) !== invocationPartition(engine, id)) &&
        accepts(cycle)
      )
        return cycle;
    } else enter(id);
  }
  return undefined;
}

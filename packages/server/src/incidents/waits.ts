/**
 * Follows calls, attaches and locks across partitions, where the state machine's own deadlock search stops.
 *
 * A check starts from a bounded sample of waiting invocations, and reads a bounded number of rows in each partition. The
 * partitions are read at different times, so a cycle counts only if a second read finds all of its waits again.
 */

import { isWaitingForCallees, objectKeyOf, reasonOf, type Invocation, type Tables } from "@holdfast/engine";
import { counted } from "@holdfast/protocol";
import { placeOf, type InvocationPlace } from "@holdfast/storage";

import type { EngineAccess } from "../engine/engine-access.ts";
import { tryEverywhere, type Job } from "../engine/partition-jobs.ts";
import { cancelAction, describeAction } from "./actions.ts";
import { pageOf, short, type Finding } from "./finding.ts";

/** Limits for one check: the starting points and the rows in each partition, the rounds of requests, and the cycles. */
const OLDEST_QUEUED = 100;
const CALLERS = 200;
const ROWS_MAX = 2_000;
const ROUNDS_MAX = 64;
const CYCLES_MAX = 20;
/** The number of open operations that are read for one invocation. */
const OPERATIONS_MAX = 1_000;
const NAMES_SHOWN = 6;

export type Wait = {
  readonly id: string;
  readonly service: string;
  readonly key: string;
  readonly handler: string;
  /** See `reasonOf`. */
  readonly reason: string;
  readonly since: number;
  /** The invocations that it is waiting for. */
  readonly next: readonly string[];
  /** True if it also waits for a timer or a step, and may therefore continue on its own. */
  readonly mayContinue: boolean;
  /** The queue length of the key whose lock it holds. */
  readonly queued: number;
};
export type Waits = ReadonlyMap<string, Wait>;

export const WAITS: Job<{ readonly ids: readonly string[]; readonly limit: number }, readonly Wait[]> = {
  job: "waits",
};

/** Chooses the starting points in one partition. */
export class WaitSample {
  #after: InvocationPlace | undefined;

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
    this.#after = last && placeOf(order, last.id, last.columns);
    return [...queued, ...callers].map(({ id }) => id);
  }
}

/** Reads the in-flight invocations among `ids`, and then those that they wait for in this partition. */
export async function ownWaits(
  engine: EngineAccess,
  ids: readonly string[],
  limit: number,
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

function waitOf(tables: Tables, row: Readonly<Invocation>): Wait {
  const { id, status, target, open, awaiting } = row;
  const { service, key, handler } = target;
  const object = target.kind === "exclusive" ? tables.objects.get(objectKeyOf(target)) : undefined;
  const about = {
    id,
    service,
    key,
    handler,
    reason: reasonOf(row),
    queued: object?.holder === id ? object.inboxLength : 0,
  };
  // A delayed call needs the lock too. If the holder waits for that call, it still holds the lock when the call is due.
  if (object?.holder !== undefined && (status === "queued" || status === "scheduled"))
    return { ...about, since: row.createdAt, next: [object.holder], mayContinue: false };
  // The state machine itself breaks a cycle through a cancelled call.
  const isEnding = isWaitingForCallees(row);
  const awaited =
    status === "running" || isEnding
      ? open.keys()
      : status === "suspended"
        ? (awaiting?.completions ?? [])
        : [];
  const operations = [...awaited].slice(0, OPERATIONS_MAX).flatMap((number) => open.get(number) ?? []);
  const calls = operations.filter(({ kind }) => kind === "call" || kind === "attach");
  return {
    ...about,
    since: Math.max(row.createdAt, ...calls.map(({ since }) => since)),
    next: calls.map(({ detail }) => detail),
    mayContinue: isEnding || operations.some(({ kind }) => kind === "sleep" || kind === "run"),
  };
}

function ownerOf({ tables: { partitions } }: EngineAccess, id: string): number | undefined {
  return partitions.remoteOwnerOf(id) ?? partitions.placement?.partition;
}

/** Reads the invocations that `seeds` wait for, directly or indirectly. Earlier seeds have priority. */
export async function collectWaits(
  engine: EngineAccess,
  seeds: readonly string[],
  rounds: number = ROUNDS_MAX,
): Promise<Waits> {
  const waits = new Map<string, Wait>();
  const asked = new Set(seeds);
  const used = new Map<number, number>();
  let wanted = [...asked];
  for (let round = 0; round < rounds && wanted.length > 0; round++) {
    const byOwner = Map.groupBy(wanted, (id) => ownerOf(engine, id));
    // One round uses at most half of the remaining rows, so that a wide call tree leaves some for a long cycle.
    const requestFor = (partition: number) => {
      const limit = Math.floor((ROWS_MAX - (used.get(partition) ?? 0)) / 2);
      return { ids: byOwner.get(partition)?.slice(0, limit) ?? [], limit };
    };
    const found = await tryEverywhere(engine, WAITS, requestFor);
    wanted = [];
    for (const [partition, own = []] of found.entries()) {
      used.set(partition, (used.get(partition) ?? 0) + own.length);
      for (const wait of own) {
        await engine.pause();
        waits.set(wait.id, wait);
        for (const next of wait.next) if (!asked.has(next) && asked.add(next)) wanted.push(next);
      }
    }
    wanted = wanted.filter((id) => !waits.has(id));
    // Each further round would wait for the unavailable partition again.
    if (found.includes(undefined)) break;
  }
  return waits;
}

/** Returns the confirmed cycles that span partitions. No two of them share an invocation. */
export async function findCycles(engine: EngineAccess, waits: Waits): Promise<Array<readonly Wait[]>> {
  const cycles: Array<readonly Wait[]> = [];
  const visited = new Set<string>();
  for (const start of waits.keys()) {
    const cycle = cycles.length < CYCLES_MAX ? await cycleFrom(engine, waits, start, visited) : undefined;
    if (cycle !== undefined) cycles.push(cycle);
  }
  const again = await collectWaits(
    engine,
    cycles.flat().map(({ id }) => id),
    1,
  );
  return cycles.filter((cycle) =>
    cycle.every(({ id }, at) => {
      const wait = again.get(id);
      return wait?.mayContinue === false && wait.next.includes(cycle[(at + 1) % cycle.length]?.id ?? "");
    }),
  );
}

/** Searches depth first, and skips the invocations that an earlier search has visited. */
async function cycleFrom(
  engine: EngineAccess,
  waits: Waits,
  start: string,
  visited: Set<string>,
): Promise<readonly Wait[] | undefined> {
  const path: Array<{ readonly wait: Wait; next: number }> = [];
  const places = new Map<string, number>();
  const enter = (id: string): void => {
    const wait = waits.get(id);
    if (wait === undefined || wait.mayContinue || visited.has(id)) return;
    visited.add(id);
    places.set(id, path.push({ wait, next: 0 }) - 1);
  };
  enter(start);
  for (let top = path.at(-1); top !== undefined; top = path.at(-1)) {
    await engine.pause();
    const id = top.wait.next[top.next++];
    if (id === undefined) {
      places.delete(top.wait.id);
      path.pop();
    } else if (places.has(id)) {
      const cycle = path.slice(places.get(id)).map(({ wait }) => wait);
      if (cycle.some((wait) => ownerOf(engine, wait.id) !== ownerOf(engine, id))) return cycle;
    } else enter(id);
  }
  return undefined;
}

export function deadlockFinding(cycle: readonly Wait[]): Finding {
  // The search can enter a cycle anywhere, but its description must be the same in every check.
  const first = cycle.reduce((a, b) => (a.id < b.id ? a : b));
  const ring = [...cycle.slice(cycle.indexOf(first)), ...cycle.slice(0, cycle.indexOf(first))];
  const nameOf = ({ service, key, handler }: Wait): string =>
    short([service, key, handler].filter(Boolean).join("/"));
  const links = ring.slice(0, NAMES_SHOWN).map((wait) => `${nameOf(wait)} (${wait.id})`);
  if (ring.length > NAMES_SHOWN) links.push(counted(ring.length - NAMES_SHOWN, "more call"));
  const names = [
    ...new Set(ring.map(({ service, key, handler }) => `${service}/${key || handler}`)),
  ].toSorted();
  const who = names.length > 3 ? `${names[0]} and ${names.length - 1} others` : names.join(" and ");
  // Prefer to cancel a call that has not started, because it has nothing to undo.
  const victim = ring.find(({ reason }) => reason === "key") ?? first;
  const calls = ring.reduce((sum, { reason, queued }) => sum + queued + Number(reason !== "key"), 0);
  return {
    identity: `deadlock ${first.id}`,
    kind: "deadlock",
    severity: "ticket",
    service: first.service,
    ...(first.key !== "" && { key: short(first.key) }),
    since: Math.max(...ring.map(({ since }) => since)),
    title: `Deadlock across partitions: ${short(who)} ${names.length === 1 ? "is waiting for itself" : "are waiting for each other"}`,
    impact: `${counted(calls, "call is", "calls are")} blocked`,
    cause: `${links[0]} waits for ${[...links.slice(1), nameOf(first)].join(", which waits for ")}`,
    outlook:
      "These calls and all new calls to their keys wait until one of them is cancelled. To prevent the cycle, use ctx.send for one of the calls",
    calls,
    callIds: ring.map(({ id }) => id),
    tags: [],
    page: pageOf(["invocations", first.id]),
    actions: [
      cancelAction("Cancel one of the calls", victim.id),
      describeAction("Inspect the call", victim.id),
    ],
  };
}

/** Returns the invocations that `id` waits for, directly or indirectly, as far as they were read. */
export function awaitedBy(waits: Waits, id: string): Wait[] {
  const ids = new Set([id]);
  for (const each of ids)
    for (const next of waits.get(each)?.next ?? []) if (ids.size < ROWS_MAX) ids.add(next);
  return [...ids].slice(1).flatMap((each) => waits.get(each) ?? []);
}

/**
 * Finds the calls that have overtaken the work of a restart: they use the same key, were due later, and have succeeded or are in
 * flight. It also reports a key if such a call may have been removed, or if the repair itself can reorder its calls. The result only
 * causes a question.
 *
 * Shared handlers and failure handlers do not count. Neither does the restart of earlier work, because restarts keep their
 * original order, nor a call that the failed invocation has made itself, because the planner asks about it.
 */

import {
  firstOfRestarts,
  type Invocation,
  latestRestartId,
  mayHaveRemovedSuccessSince,
  type Tables,
  toObjectRowKey,
} from "@holdfast/engine";
import { INVOCATION_STATUSES } from "@holdfast/protocol";
import { type InvocationCursor, sortCursor } from "@holdfast/storage";

import {
  type EngineAccess,
  groupByPartition,
  LONG_RPC_TIMEOUT,
  type Rpc,
  rpcToOwner,
} from "../../../runtime/index.ts";
import { type CallOrder, compareCallOrders, mayBeReordered, type PlannedCall } from "./reordered-calls.ts";
import type { RepeatedCall } from "./repeated-calls.ts";

export type CallLineage = {
  /** The first original. */
  readonly firstId: string;
  readonly order: CallOrder;
  readonly isRestart: boolean;
  readonly wasRestarted: boolean;
  /** The caller or sender of the first original. */
  readonly parent: string | undefined;
};

/** A call that the restart of `root` would run again. It can be `root` itself. */
export type KeyUse = RepeatedCall & { readonly root: string };

export type Overtaking = {
  /** The "service/handler" of the overtaken callee, or undefined for the root's own key. */
  readonly callee: string | undefined;
  /** `unknown`: no later call was found, but one may have been removed. `reordered`: this repair can change the order. */
  readonly cause: "found" | "unknown" | "reordered";
};

type UseResult = Pick<PlannedCall, "key" | "order"> &
  Pick<Overtaking, "callee"> & { readonly cause: Overtaking["cause"] | undefined };

type KeyHistory = {
  readonly service: string;
  readonly key: string;
  /** The order of the earliest and of the latest use. */
  from: CallOrder;
  to: CallOrder;
  /** The calls that may be later than a use, each with its callers. */
  readonly calls: Map<string, readonly CallLineage[]>;
  /** The number of those calls that were later than every use. */
  laterThanAll: number;
};

type LocatedUse = Pick<PlannedCall, "key" | "order"> & {
  readonly use: KeyUse;
  readonly history: KeyHistory;
  readonly handler: string;
};

/** The number of keys that one request examines, with one pass over the rows in memory. */
const USES_EACH = 1_000;
/** The search of a key ends after this many calls, and then assumes that one of them counts. */
const CALLS_MAX = 200;
const CALLERS_MAX = 10;
/** A delayed call that is not due yet follows the restart. */
const STATUSES = INVOCATION_STATUSES.filter((status) => status !== "scheduled");

function lineageOf(tables: Tables, row: Readonly<Invocation>): CallLineage {
  const first = firstOfRestarts(tables, row);
  return {
    firstId: first.id,
    order: [Math.max(first.createdAt, first.scheduledAt), first.acceptanceNumber],
    isRestart: row.source.kind === "restart",
    wasRestarted: latestRestartId(row) !== undefined,
    parent: first.source.kind === "invocation" ? first.source.id : undefined,
  };
}

export const READ_LINEAGE_RPC: Rpc<string, CallLineage | undefined> = {
  name: "admin.repair-lineage",
  run({ tables }, id) {
    const row = tables.invocations.get(id);
    return row && lineageOf(tables, row);
  },
};

/** Examines the keys of one partition. */
class LaterCallSearch {
  readonly #engine: EngineAccess;
  readonly #histories = new Map<string, KeyHistory>();
  readonly #lineages = new Map<string, CallLineage | undefined>();

  constructor(engine: EngineAccess) {
    this.#engine = engine;
  }

  async run(uses: readonly KeyUse[], assumesLater: boolean): Promise<Array<UseResult | undefined>> {
    const located = [];
    for (const use of uses) {
      await this.#engine.pause();
      located.push(this.#locate(use));
    }
    await this.#readMemory();
    for (const history of this.#histories.values()) await this.#readStore(history);
    const results: Array<UseResult | undefined> = [];
    for (const each of located) {
      await this.#engine.pause();
      const root = each && (await this.#lineage(each.use.root));
      if (each === undefined || root === undefined) results.push(undefined);
      else {
        const { history, key, order, use, handler } = each;
        const isLater = (chain: readonly CallLineage[]): boolean =>
          overtakes(chain, order, root, use.id !== use.root);
        const isAssumed = assumesLater && history.laterThanAll >= CALLS_MAX;
        const isFound = isAssumed || [...history.calls.values()].some(isLater);
        const isUnknown = mayHaveRemovedLaterCall(this.#engine.tables, history.service, use);
        const cause = isFound ? "found" : isUnknown ? "unknown" : undefined;
        results.push({ key, order, callee: use.id === use.root ? undefined : handler, cause });
      }
    }
    return results;
  }

  /** Returns undefined unless the call needs the lock of a key. */
  #locate(use: KeyUse): LocatedUse | undefined {
    const { tables } = this.#engine;
    const row = tables.invocations.get(use.id);
    const target = row?.target ?? use.command;
    if (target === undefined) return undefined;
    const { service, key, handler } = target;
    const kind = row?.target.kind ?? tables.service(service)?.handlers.get(handler)?.kind;
    if (kind !== "exclusive" && kind !== "run") return undefined;
    const order: CallOrder = row === undefined ? [use.command?.at ?? 0, 0] : lineageOf(tables, row).order;
    const known = this.#histories.get(toObjectRowKey(target));
    const history = known ?? { service, key, from: order, to: order, calls: new Map(), laterThanAll: 0 };
    if (compareCallOrders(order, history.from) < 0) history.from = order;
    if (compareCallOrders(order, history.to) > 0) history.to = order;
    this.#histories.set(toObjectRowKey(target), history);
    return { use, history, key: toObjectRowKey(target), order, handler: `${service}/${handler}` };
  }

  /** Memory is read before the store, so a row that leaves memory in the meantime is not missed. */
  async #readMemory(): Promise<void> {
    if (this.#histories.size === 0) return;
    const { invocations } = this.#engine.tables;
    const keys = new Set(Array.from(this.#histories.values(), ({ key }) => key));
    const ids: string[] = [];
    const steps = invocations.inSteps((id, columns) => {
      const key = columns?.key ?? invocations.peek(id)?.target.key;
      if (key !== undefined && keys.has(key) && columns?.result !== "failure") ids.push(id);
    });
    for (const _step of steps) await this.#engine.pause();
    for (const id of ids.toReversed()) await this.#add(id);
  }

  async #readStore(history: KeyHistory): Promise<void> {
    const { service, key, from } = history;
    const open = { status: STATUSES.filter((status) => status !== "completed") };
    for (const conditions of [open, { result: "success", completedAfter: from[0] - 1 }])
      for (let after: InvocationCursor | undefined; history.laterThanAll < CALLS_MAX;) {
        const query = { ...conditions, service, key, order: "newest", limit: CALLS_MAX } as const;
        const hits = await this.#engine.store.searchInvocations({ ...query, ...(after && { after }) });
        for (const { id } of hits) await this.#add(id);
        const last = hits.at(CALLS_MAX - 1);
        if (last === undefined) break;
        after = sortCursor("newest", last.id, last.columns);
      }
  }

  async #add(id: string): Promise<void> {
    await this.#engine.pause();
    const { tables } = this.#engine;
    const row = tables.invocations.get(id);
    const history = row && this.#histories.get(toObjectRowKey(row.target));
    if (row === undefined || history === undefined) return;
    if (history.laterThanAll >= CALLS_MAX || history.calls.has(id)) return;
    if (row.target.kind === "shared" || row.status === "scheduled" || row.result?.kind === "failure") return;
    const chain = [lineageOf(tables, row)];
    const [{ order }] = chain as [CallLineage];
    if (compareCallOrders(order, history.from) <= 0 || firstOfRestarts(tables, row).source.kind === "failure")
      return;
    for (let parent = chain[0]?.parent; parent !== undefined && chain.length <= CALLERS_MAX;) {
      const caller = await this.#lineage(parent);
      if (caller !== undefined) chain.push(caller);
      parent = caller?.parent;
    }
    history.calls.set(id, chain);
    if (compareCallOrders(order, history.to) > 0) history.laterThanAll += 1;
  }

  async #lineage(id: string): Promise<CallLineage | undefined> {
    if (!this.#lineages.has(id))
      this.#lineages.set(id, await rpcToOwner(this.#engine, id, READ_LINEAGE_RPC, id));
    return this.#lineages.get(id);
  }
}

/** A call that has overtaken `use` completed after the first original of `use` had released the key. */
function mayHaveRemovedLaterCall(tables: Tables, service: string, { id, command }: KeyUse): boolean {
  const row = tables.invocations.get(id);
  if (row === undefined) return mayHaveRemovedSuccessSince(tables, service, command?.at ?? 0);
  // A later run of a workflow would have removed this one.
  if (row.target.kind === "run") return false;
  const { source, status, completedAt } = firstOfRestarts(tables, row);
  // The first original has been removed, so its time is unknown.
  if (source.kind === "restart") return mayHaveRemovedSuccessSince(tables, service, 0);
  return status === "completed" && mayHaveRemovedSuccessSince(tables, service, completedAt);
}

/** `chain` is a call followed by its callers. `order` belongs to the call that the restart of `root` would run again. */
function overtakes(
  chain: readonly CallLineage[],
  order: CallOrder,
  root: CallLineage,
  isCallee: boolean,
): boolean {
  if (compareCallOrders(chain[0]?.order ?? order, order) <= 0) return false;
  if (isCallee && chain.some(({ firstId }) => firstId === root.firstId)) return false;
  const isEarlierWork = (each: CallLineage): boolean =>
    (each.isRestart || each.wasRestarted) && compareCallOrders(each.order, root.order) < 0;
  return !(chain.some(({ isRestart }) => isRestart) && chain.some(isEarlierWork));
}

type LaterCallQuery = { readonly uses: readonly KeyUse[]; readonly assumesLater: boolean };

/** Returns a result for each use. It is undefined if the use needs no lock. */
export const FIND_LATER_CALLS_RPC: Rpc<LaterCallQuery, ReadonlyArray<UseResult | undefined>> = {
  name: "admin.repair-later-calls",
  run: (engine, { uses, assumesLater }) => new LaterCallSearch(engine).run(uses, assumesLater),
};

/**
 * Returns, for each root, its calls that may be overtaken. `uses` are in the order of the plan. While a repair runs, its own
 * restarts can fill the search of a key, so `assumesLater` must then be false.
 */
export async function findOvertakenCalls(
  engine: EngineAccess,
  uses: readonly KeyUse[],
  assumesLater: boolean,
): Promise<ReadonlyMap<string, readonly Overtaking[]>> {
  const overtaken = new Map<string, Overtaking[]>();
  const add = (root: string, callee: string | undefined, cause: Overtaking["cause"]): void => {
    const known = overtaken.get(root) ?? [];
    if (!known.some((each) => each.callee === callee && each.cause === cause))
      overtaken.set(root, [...known, { callee, cause }]);
  };
  const positions = new Map(uses.map(({ root }, position) => [root, position]));
  const planned: Array<PlannedCall & UseResult & Pick<KeyUse, "root">> = [];
  const byId = Map.groupBy(uses, ({ id }) => id);
  for (const ids of groupByPartition(engine, byId.keys()))
    for (let next = 0; next < ids.length; next += USES_EACH) {
      const own = ids.slice(next, next + USES_EACH).flatMap((id) => byId.get(id) ?? []);
      const query = { uses: own, assumesLater };
      const results = await rpcToOwner(engine, ids[0] ?? "", FIND_LATER_CALLS_RPC, query, LONG_RPC_TIMEOUT);
      for (const [index, { id, root }] of own.entries()) {
        const result = results[index];
        if (result === undefined) continue;
        if (result.cause !== undefined) add(root, result.callee, result.cause);
        planned.push({ ...result, root, position: positions.get(root) ?? 0, isCallee: id !== root });
      }
    }
  for (const calls of Map.groupBy(planned, ({ key }) => key).values()) {
    await engine.pause();
    // Every call gets the question, because the newest one would otherwise run while the others wait for an answer.
    if (mayBeReordered(calls)) for (const { root, callee } of calls) add(root, callee, "reordered");
  }
  return overtaken;
}

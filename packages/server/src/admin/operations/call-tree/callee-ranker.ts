/** Finds the failed and in-flight callees of a large fan-out, within a budget for one request. */

import type { InvocationConditions, SearchQuery } from "@holdfast/storage";

import { callAllPartitions, type EngineAccess, type Procedure } from "../../../runtime/index.ts";
import type { Callee } from "./callees.ts";
import type { TreeRows } from "./tree-rows.ts";

/** The number of callees whose rows are read. A fan-out that exceeds the remainder is searched in the store instead. */
const ROWS_MAX = 1_000;
/** The number of handlers whose invocations are searched, and the number of results of each search. */
const HANDLERS_MAX = 4;
const HITS_MAX = 50;
const SEARCHES: readonly InvocationConditions[] = [
  { result: "failure" },
  { status: ["backing-off", "paused"] },
  { status: ["running", "suspended", "queued", "ready", "scheduled"] },
];

export const CALLEE_SEARCH: Procedure<SearchQuery, readonly string[]> = {
  name: "admin.callee-search",
  run: async ({ store }, query) => (await store.searchInvocations(query)).map(({ id }) => id),
};

export class CalleeRanker {
  readonly #engine: EngineAccess;
  readonly #rows: TreeRows;
  #rowsLeft = ROWS_MAX;
  #handlersLeft = HANDLERS_MAX;

  constructor(engine: EngineAccess, rows: TreeRows) {
    this.#engine = engine;
    this.#rows = rows;
  }

  /** Corrects the priorities in `callees`. It may also add callees that the read part of the journal does not have. */
  async rank(caller: string, callees: Map<string, Callee>, isComplete: boolean): Promise<void> {
    const isSmall = callees.size <= this.#rowsLeft;
    if (!isSmall || !isComplete) await this.#search(caller, callees);
    if (!isSmall) return;
    this.#rowsLeft -= callees.size;
    await this.#rows.prefetch(callees.keys());
    for (const callee of callees.values()) {
      const row = await this.#rows.get(callee.id);
      if (row !== undefined) callee.priority = row.priority;
    }
  }

  /** The store has no index of callers. It lists the invocations of a handler by status and time, which narrows them down. */
  async #search(caller: string, callees: Map<string, Callee>): Promise<void> {
    const row = await this.#rows.get(caller);
    if (row === undefined) return;
    const period = { createdAfter: row.createdAt - 1, createdBefore: row.modifiedAt + 1 };
    for (const handler of await this.#handlersOf([...callees.keys()])) {
      if (this.#handlersLeft-- <= 0) return;
      for (const conditions of SEARCHES) {
        const query = { ...handler, ...period, ...conditions, order: "oldest", limit: HITS_MAX } as const;
        const ids = (await callAllPartitions(this.#engine, CALLEE_SEARCH, query)).flat();
        await this.#rows.prefetch(ids);
        for (const id of ids) {
          const found = await this.#rows.get(id);
          if (found === undefined || !(callees.has(id) || found.caller === caller)) continue;
          const known = callees.get(id) ?? { id, order: Number.POSITIVE_INFINITY };
          callees.set(id, { ...known, priority: found.priority });
        }
      }
    }
  }

  /** Returns the handlers of the first, middle and last callee. Most fan-outs call a single handler. */
  async #handlersOf(ids: readonly string[]): Promise<Iterable<{ service: string; handler: string }>> {
    const handlers = new Map<string, { service: string; handler: string }>();
    for (const id of [ids.at(ids.length >> 1), ids.at(-1), ids.at(0)]) {
      const row = id === undefined ? undefined : await this.#rows.get(id);
      if (row === undefined) continue;
      const { service, handler } = row;
      handlers.set(`${service}/${handler}`, { service, handler });
    }
    return handlers.values();
  }
}

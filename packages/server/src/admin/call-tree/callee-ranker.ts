/** Finds the failed and in-flight callees of a large fan-out, within a budget for one request. */

import { failureSeen, type Invocation } from "@holdfast/engine";
import type { InvocationConditions } from "@holdfast/storage";

import type { EngineAccess } from "../../engine/engine-access.ts";
import { PRIORITY, type Callee } from "./callees.ts";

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

export class CalleeRanker {
  readonly #engine: EngineAccess;
  #rowsLeft = ROWS_MAX;
  #handlersLeft = HANDLERS_MAX;

  constructor(engine: EngineAccess) {
    this.#engine = engine;
  }

  /** Corrects the priorities in `callees`. It may also add callees that the read part of the journal does not have. */
  async rank(caller: string, callees: Map<string, Callee>, isComplete: boolean): Promise<void> {
    const isSmall = callees.size <= this.#rowsLeft;
    if (!isSmall || !isComplete) await this.#search(caller, callees);
    if (!isSmall) return;
    this.#rowsLeft -= callees.size;
    for (const callee of callees.values()) {
      const row = await this.#read(callee.id);
      if (row !== undefined) callee.priority = priorityOf(row);
    }
  }

  /** The store has no index of callers. It lists the invocations of a handler by status and time, which narrows them down. */
  async #search(caller: string, callees: Map<string, Callee>): Promise<void> {
    const row = await this.#read(caller);
    if (row === undefined) return;
    const period = { createdAfter: row.createdAt - 1, createdBefore: row.modifiedAt + 1 };
    for (const handler of await this.#handlersOf([...callees.keys()])) {
      if (this.#handlersLeft-- <= 0) return;
      for (const conditions of SEARCHES) {
        const query = { ...handler, ...period, ...conditions, order: "oldest", limit: HITS_MAX } as const;
        for (const { id } of await this.#engine.store.searchInvocations(query)) {
          const found = await this.#read(id);
          if (found === undefined || !(callees.has(id) || callerOf(found) === caller)) continue;
          const known = callees.get(id) ?? { id, order: Number.POSITIVE_INFINITY };
          callees.set(id, { ...known, priority: priorityOf(found) });
        }
      }
    }
  }

  /** Returns the handlers of the first, middle and last callee. Most fan-outs call a single handler. */
  async #handlersOf(ids: readonly string[]): Promise<Iterable<{ service: string; handler: string }>> {
    const handlers = new Map<string, { service: string; handler: string }>();
    for (const id of [ids.at(ids.length >> 1), ids.at(-1), ids.at(0)]) {
      const row = id === undefined ? undefined : await this.#read(id);
      if (row === undefined) continue;
      const { service, handler } = row.target;
      handlers.set(`${service}/${handler}`, { service, handler });
    }
    return handlers.values();
  }

  async #read(id: string): Promise<Readonly<Invocation> | undefined> {
    await this.#engine.pause();
    return this.#engine.tables.invocations.get(id);
  }
}

export function callerOf({ source }: Readonly<Invocation>): string | undefined {
  return source.kind === "invocation" ? source.id : undefined;
}

/** Returns the message of the invocation's failure, or undefined if it is not failing. */
export function failureOf(row: Readonly<Invocation>): string | undefined {
  // The journal only tells where an invocation failed, which the tree does not show.
  return failureSeen(row, () => [])?.message;
}

function priorityOf(row: Readonly<Invocation>): number {
  if (row.status === "paused" || failureOf(row) !== undefined) return PRIORITY.failed;
  return row.status === "completed" ? PRIORITY.other : PRIORITY.inFlight;
}

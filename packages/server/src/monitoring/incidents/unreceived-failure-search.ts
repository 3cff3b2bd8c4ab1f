/** Finds the unreceived failures whose journals are retained. The result can be outdated, so read a row before listing it. */

import { HOUR, MINUTE } from "@holdfast/protocol";
import type { CallSearchHit } from "@holdfast/storage";

import { type FailureSummary, summarizeUnreceivedFailure } from "../../base/index.ts";
import { formatHandler, type HandlerName } from "./finding.ts";
import type { InvocationScan } from "./invocation-scan.ts";
import { type ReusedSearch, reuseOrSearch } from "./reused-search.ts";

/** The size of one search. */
export const HITS_MAX = 2_000;
/**
 * The store orders by creation, so a full result can omit a long workflow that has just failed. The search is then repeated for
 * the next shorter period.
 */
const SEARCH_PERIODS_MS = [Infinity, HOUR, 5 * MINUTE];

export class UnreceivedFailureSearch {
  #search: ReusedSearch | undefined;
  /** By ID and completion time. The value is undefined if the failure sends no alert. Each journal is thus read once. */
  #summaries = new Map<string, FailureSummary | undefined>();

  /** Omits failures after `settledAt`. The `listed` ones are included even if newer ones have filled the search. */
  async find(scan: InvocationScan, listed: readonly string[], settledAt: number): Promise<FailureSummary[]> {
    const { engine } = scan;
    this.#search = await reuseOrSearch(engine.clock, this.#search, () => searchFailures(scan));
    const times = new Map(this.#search.hits.map(({ id, columns }) => [id, columns.completedAt ?? 0]));
    const omitted = listed.filter((id) => !times.has(id));
    for await (const { id, completedAt } of scan.rowsOf(omitted)) times.set(id, completedAt);
    const summaries = new Map<string, FailureSummary | undefined>();
    for (const [id, at] of times) {
      if (at > settledAt) continue;
      const key = `${id} ${at}`;
      const isKnown = this.#summaries.has(key);
      if (!isKnown) await engine.pause();
      summaries.set(key, isKnown ? this.#summaries.get(key) : readSummary(scan, id, at));
    }
    this.#summaries = summaries;
    return [...summaries.values()].filter((each) => each !== undefined);
  }

  /** Returns true if the last call of `find` has examined this failure. */
  hasExamined(id: string, at: number): boolean {
    return this.#summaries.has(`${id} ${at}`);
  }
}

/** If the search over all handlers is full, each handler gets its own, so that one handler cannot hide the failures of another. */
async function searchFailures(scan: InvocationScan): Promise<readonly CallSearchHit[]> {
  const search = (conditions: Partial<HandlerName> & { readonly completedAfter?: number }) =>
    scan.engine.store.searchInvocations({
      ...conditions,
      status: ["completed"],
      result: "failure",
      containing: ["isUnreceivedFailure", "isUnhandledFailure"],
      order: "newest",
      limit: HITS_MAX,
    });
  const newest = await search({});
  if (newest.length < HITS_MAX) return newest;
  const all = new Map<string, CallSearchHit>();
  const failing = scan.groups.filter(({ result }) => result === "failure");
  for (const { service, handler } of new Map(failing.map((group) => [formatHandler(group), group])).values())
    for (const periodMs of SEARCH_PERIODS_MS) {
      const hits = await search({
        service,
        handler,
        ...(periodMs !== Infinity && { completedAfter: scan.now - periodMs }),
      });
      for (const hit of hits) all.set(hit.id, hit);
      if (hits.length < HITS_MAX) break;
    }
  return [...all.values()];
}

function readSummary(
  { engine: { tables } }: InvocationScan,
  id: string,
  at: number,
): FailureSummary | undefined {
  const row = tables.invocations.get(id);
  return row?.completedAt === at ? summarizeUnreceivedFailure(tables, row) : undefined;
}

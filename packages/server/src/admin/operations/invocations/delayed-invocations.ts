/**
 * Lists delayed invocations by start time, soonest first. The timer table is in that order, so the store needs no extra
 * index.
 */

import type { Invocation } from "@holdfast/engine";
import type { InvocationSummary } from "@holdfast/protocol";

import { invalidRequest } from "../../../base/index.ts";
import type { Rpc } from "../../../runtime/index.ts";
import type { PartitionPage } from "../pagination/merge-pages.ts";
import { rowIfMatching, filterWithWaitInfo, type CallPageRequest } from "./invocation-search.ts";
import { invocationSummary, loadWaitContext } from "./invocation-view.ts";

const TIMERS_PER_TICK = 200;
/**
 * The maximum number of timers and invocations read for one page. A page may therefore be short or empty and still have a
 * next page.
 */
const TIMERS_SEEN_MAX = 200_000;
const ROWS_SEEN_MAX = 5_000;
/** A cursor is the key of the last timer. With several partitions, which can have the same key, the partition follows. */
const CURSOR = /^\d{16}-/;
const END = "~";

export const DELAYED_CALLS_RPC: Rpc<
  Omit<CallPageRequest, "order">,
  PartitionPage<string, InvocationSummary>
> = {
  name: "admin.next-starts",
  async run(engine, { filter, limit, cursor }) {
    if (cursor !== undefined && !CURSOR.test(cursor))
      throw invalidRequest('"cursor" does not match the requested sort order', { field: "cursor" });
    const searchFilter = await filterWithWaitInfo(engine, filter);
    const found: Array<{ readonly key: string; readonly row: Readonly<Invocation> }> = [];
    const partition = engine.tables.partitions.placement?.partition;
    const suffix = partition === undefined ? "" : `/${partition}`;
    const page = async (end?: string): Promise<PartitionPage<string, InvocationSummary>> => {
      const context = await loadWaitContext(engine, []);
      const rows = found.map(({ key, row }) => ({
        place: key + suffix,
        items: [invocationSummary(context, row)],
      }));
      return { rows, end: end === undefined ? undefined : end + suffix };
    };
    let [last = ""] = (cursor ?? "").split("/");
    let from = last + suffix > (cursor ?? "") ? last : `${last}\u0000`;
    let rowsSeen = 0;
    for (let seen = 0; seen < TIMERS_SEEN_MAX && rowsSeen < ROWS_SEEN_MAX; seen += TIMERS_PER_TICK) {
      await engine.pause();
      const timers = engine.tables.timers.scan(from, END, TIMERS_PER_TICK);
      for (const [key, { kind, id }] of timers) {
        last = key;
        if (kind !== "start") continue;
        rowsSeen += 1;
        const row = await rowIfMatching(engine, searchFilter, id);
        if (row?.status !== "scheduled") continue;
        if (found.length === limit) return page(found.at(-1)?.key);
        found.push({ key, row });
      }
      if (timers.length < TIMERS_PER_TICK) return page();
      from = `${last}\u0000`;
    }
    return page(last);
  },
};

/**
 * Finds the invocations that hold a limit's concurrency slots. The tables store only a count, so this searches the
 * invocations that are running or backing off.
 */

import { estimateQueueWait, heldSlotBuckets, type Invocation } from "@holdfast/engine";
import type { InvocationSummary } from "@holdfast/protocol";

import type { EngineAccess } from "../../../runtime/index.ts";
import { eachMatch } from "./invocation-search.ts";
import { invocationSummary, waitContextOf } from "./invocation-view.ts";

const HOLDERS_MAX = 10;
const ROWS_SEEN_MAX = 1_000;

/**
 * Returns the holders, earliest start first. The list is empty unless the invocation is waiting because all slots of a rule
 * are in use.
 */
export async function slotHolders(
  engine: EngineAccess,
  row: Readonly<Invocation>,
): Promise<readonly InvocationSummary[]> {
  const { tables } = engine;
  const wait = row.status === "ready" ? estimateQueueWait(tables, row, engine.now()) : undefined;
  if (wait?.isFull !== true || wait.rule.concurrency === 0) return [];
  const { service, scope = "" } = row.target;
  const among = wait.scope === undefined ? { service } : { scope };
  const holders: Array<Readonly<Invocation>> = [];
  let left = ROWS_SEEN_MAX;
  for await (const matches of eachMatch(engine, { ...among, status: ["running", "backing-off"] })) {
    for (const { id } of matches.slice(0, left)) {
      await engine.pause();
      const other = tables.invocations.get(id);
      if (other !== undefined && heldSlotBuckets(other).includes(wait.bucket)) holders.push(other);
    }
    left -= matches.length;
    if (left <= 0) break;
  }
  const first = holders.toSorted((a, b) => a.startedAt - b.startedAt).slice(0, HOLDERS_MAX);
  const context = await waitContextOf(engine, first);
  return first.map((holder) => invocationSummary(context, holder));
}

/** Describes and lists the invocations of an in-process engine, in the same format as the admin API. */

import type { InvocationFilter, InvocationSummary } from "@holdfast/protocol";

import { eachMatch, matchingRow, readFilter, withReasons } from "../admin/invocations/invocation-search.ts";
import { invocationSummary } from "../admin/invocations/invocation-view.ts";
import type { EngineAccess } from "../engine/engine-access.ts";

/**
 * Returns a snapshot of an invocation. The snapshot is read from the tables only: a running handler is not asked what it is
 * waiting for.
 */
export function describeInvocation(engine: EngineAccess, id: string): InvocationSummary | undefined {
  const { tables } = engine;
  const row = tables.invocations.get(id);
  if (row === undefined) return undefined;
  const unreachable = new Set(engine.health().deploymentsUnreachable);
  return invocationSummary({ tables, now: engine.now(), unreachable, awaited: new Map() }, row);
}

export async function* eachInvocation(
  engine: EngineAccess,
  filter: InvocationFilter,
): AsyncGenerator<InvocationSummary, void, undefined> {
  const wanted = await withReasons(engine, readFilter(filter, ""));
  for await (const matches of eachMatch(engine, wanted)) {
    for (const { id } of matches) {
      // Check the filter again, because the caller may have changed the invocation since the search.
      const summary = (await matchingRow(engine, wanted, id)) && describeInvocation(engine, id);
      if (summary !== undefined) yield summary;
    }
  }
}

/**
 * The data, besides the row, that is needed to compute why an invocation is waiting: the reachable deployments, and the
 * waits that running handlers report.
 */

import {
  columnsOf,
  reasonOf,
  type AwaitingSet,
  type Invocation,
  type InvocationColumns,
} from "@holdfast/engine";
import { present } from "@holdfast/storage";

import type { EngineAccess } from "../../engine/engine-access.ts";

export type ReasonContext = {
  readonly reachable: readonly string[];
  readonly awaited: ReadonlyMap<string, AwaitingSet>;
};

export async function reasonContextOf(engine: EngineAccess): Promise<ReasonContext> {
  const awaited = await engine.askWhatFor();
  const unreachable = new Set(engine.health().deploymentsUnreachable);
  const reachable: string[] = [];
  for (const [id, row] of engine.tables.deployments.loaded())
    if (row !== undefined && !unreachable.has(id)) reachable.push(id);
  return { reachable, awaited };
}

/** Returns the columns of an invocation. Without a context, the reason is the stored one. */
export function presentColumns(
  { reachable, awaited }: { readonly [Part in keyof ReasonContext]?: ReasonContext[Part] | undefined },
  row: Readonly<Invocation>,
): InvocationColumns {
  const columns = columnsOf(row);
  const awaiting = awaited?.get(row.id);
  return present(
    awaiting === undefined ? columns : { ...columns, reason: reasonOf(row, awaiting) },
    reachable,
  );
}

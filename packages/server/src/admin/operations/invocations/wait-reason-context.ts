/**
 * The data, besides the row, that is needed to compute why an invocation is waiting: the reachable deployments, and the
 * waits that running handlers report.
 */

import {
  invocationColumns,
  deriveWaitReason,
  type AwaitingSet,
  type Invocation,
  type InvocationColumns,
} from "@holdfast/engine";
import { withCurrentReason } from "@holdfast/storage";

import type { EngineAccess } from "../../../runtime/index.ts";

export type WaitReasonContext = {
  readonly reachable: readonly string[];
  readonly awaited: ReadonlyMap<string, AwaitingSet>;
};

export async function loadReasonContext(engine: EngineAccess): Promise<WaitReasonContext> {
  const awaited = await engine.askWhatFor();
  const unreachable = new Set(engine.health().deploymentsUnreachable);
  const reachable: string[] = [];
  for (const [id, row] of engine.tables.deployments.loaded())
    if (row !== undefined && !unreachable.has(id)) reachable.push(id);
  return { reachable, awaited };
}

/** Returns the columns of an invocation. Without a context, the reason is the stored one. */
export function currentColumns(
  {
    reachable,
    awaited,
  }: { readonly [Part in keyof WaitReasonContext]?: WaitReasonContext[Part] | undefined },
  row: Readonly<Invocation>,
): InvocationColumns {
  const columns = invocationColumns(row);
  const awaiting = awaited?.get(row.id);
  return withCurrentReason(
    awaiting === undefined ? columns : { ...columns, reason: deriveWaitReason(row, awaiting) },
    reachable,
  );
}

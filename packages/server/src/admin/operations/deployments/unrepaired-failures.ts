/**
 * Counts the failures whose repair may need a deployment, because newer code may be unable to replay them. A failed callee counts if
 * its caller does, because the restart of the caller continues it. That caller can belong to another partition.
 */
import { findSuccessorRestartId, needsAttention, repairExclusions } from "@holdfast/engine";
import type { DeploymentInfo } from "@holdfast/protocol";

import type { EngineAccess } from "../../../runtime/index.ts";
import { matchingCalls } from "../invocations/invocation-search.ts";
import { CALL_DEPTH_MAX } from "../restart/step-decisions.ts";

/** The limits of one partition's search: the failures that it finds, and the rows that it reads, in total and for each deployment. */
export const FAILURE_SEARCH_LIMITS = { matches: 50_000, rows: 5_000, rowsPerDeployment: 1_000 } as const;

/** A failure without `caller` needs attention itself. */
type Failure = { readonly deployment: string; readonly caller?: string };

export type PartitionFailures = {
  readonly failures: ReadonlyMap<string, Failure>;
  /** The deployments that may have further failures. */
  readonly partial: ReadonlySet<string>;
};

export async function findUnrepairedFailures(
  engine: EngineAccess,
  limits: Readonly<Record<keyof typeof FAILURE_SEARCH_LIMITS, number>> = FAILURE_SEARCH_LIMITS,
): Promise<PartitionFailures> {
  const { tables } = engine;
  const failures = new Map<string, Failure>();
  const partial = new Set<string>();
  const rowCounts = new Map<string, number>();
  let [matches, rows] = [0, 0];
  for await (const page of matchingCalls(engine, { status: ["completed"], result: "failure" })) {
    if (matches >= limits.matches && page.length > 0)
      return { failures, partial: new Set(tables.deploymentRows().map(({ id }) => id)) };
    matches += page.length;
    for (const { id, columns } of page) {
      const deployment = columns.deployment ?? "";
      const rowCount = rowCounts.get(deployment) ?? 0;
      if (rowCount === limits.rowsPerDeployment || rows === limits.rows) {
        partial.add(deployment);
        continue;
      }
      rowCounts.set(deployment, rowCount + 1);
      rows += 1;
      await engine.pause();
      const row = tables.invocations.get(id);
      if (row === undefined || row.journalLength === 0 || findSuccessorRestartId(tables, row) !== undefined)
        continue;
      const caller = repairExclusions(tables, row).find(({ kind }) => kind === "handled")?.by;
      if (needsAttention(tables, row)) failures.set(id, { deployment });
      else if (caller !== undefined) failures.set(id, { deployment, caller });
    }
  }
  return { failures, partial };
}

export type UnrepairedFailureFields = Pick<DeploymentInfo, "unrepairedFailures" | "hasUncountedFailures">;

/** Combines the searches. An element of `partitions` is undefined if that partition runs an older release. */
export function countUnrepairedFailures(
  partitions: ReadonlyArray<PartitionFailures | undefined>,
): (deployment: string) => UnrepairedFailureFields {
  const all = new Map(partitions.flatMap((each) => [...(each?.failures ?? [])]));
  const counts = new Map<string, number>();
  for (const failure of all.values()) {
    let top: Failure | undefined = failure;
    for (let depth = 0; top?.caller !== undefined && depth < CALL_DEPTH_MAX; depth++)
      top = all.get(top.caller);
    if (top !== undefined) counts.set(failure.deployment, (counts.get(failure.deployment) ?? 0) + 1);
  }
  return (deployment) => {
    const count = counts.get(deployment);
    const isPartial = partitions.some((each) => each?.partial.has(deployment) !== false);
    return {
      ...(count !== undefined && { unrepairedFailures: count }),
      ...(isPartial && { hasUncountedFailures: true }),
    };
  };
}

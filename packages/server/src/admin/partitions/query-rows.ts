/** Collects the rows that a SQL query needs from the other partitions. See `query/export-plan.ts`. */

import type { PartitionCalls, Procedure } from "../../engine/engine-access.ts";
import type { QueryTask } from "../../query/query-task.ts";

export type RowsRequest = Pick<QueryTask, "sql" | "parameters" | "hidesPayloads"> & { readonly now: number };

/** Without a request, the procedure only shows that the partition is available. */
export const QUERY_ROWS: Procedure<RowsRequest | undefined, readonly Uint8Array[]> = { name: "query-rows" };

/** How long a query waits for a partition that is unavailable, in ms. */
const AVAILABLE_MS = 3_000;

/** Fails if any partition fails. */
export async function rowsOfOthers(
  partitions: PartitionCalls,
  request: RowsRequest,
  timeMs: number,
): Promise<Uint8Array[]> {
  const { count, partition: own } = partitions.placement;
  const others = Array.from({ length: count }, (_, each) => each).filter((each) => each !== own);
  const rows = others.map(async (partition) => {
    await partitions.call(partition, QUERY_ROWS, undefined, { timeoutMs: AVAILABLE_MS });
    // The timeout applies once to the partition's checkpoint, and once to its query.
    return await partitions.call(partition, QUERY_ROWS, request, { timeoutMs: 2 * timeMs + AVAILABLE_MS });
  });
  return (await Promise.all(rows)).flat();
}

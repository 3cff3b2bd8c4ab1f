/** Reads the positions in the limit queues by which a growth admits the waiting invocations again. */

import { drainPartitionsOffline } from "../growth/quiesce.ts";
import type { LogRecord } from "../log-record.ts";
import type { PartitionLayout } from "../partition-placement.ts";
import { StateMachine } from "../state-machine.ts";
import type { StoreReader } from "../tables/table.ts";
import { Tables } from "../tables/tables.ts";

/** Returns the position of each ready invocation in its line, at the moment when a growth divides the data. */
export function queuePositionsIn(
  sources: ReadonlyArray<{ readonly rows: StoreReader; readonly records: readonly LogRecord[] }>,
  layout: PartitionLayout,
): Map<string, number> {
  const partitions = sources.map(({ rows, records }) => {
    const partition = new StateMachine(new Tables(rows));
    for (const record of records) partition.apply(record);
    return partition.tables;
  });
  drainPartitionsOffline(partitions, layout);
  const rows = partitions.flatMap(({ invocations }) => Array.from(invocations.all(), ([, row]) => row));
  return new Map(rows.filter(({ status }) => status === "ready").map(({ id, inboxSeq }) => [id, inboxSeq]));
}

/** Divides partitions among stores in memory. */

import { dividePartitions } from "../growth/divide-partitions.ts";
import type { LogRecord } from "../log-record.ts";
import type { PartitionLayout } from "../partition-placement.ts";
import { StateMachine } from "../state-machine.ts";
import type { StoreReader } from "../tables/table.ts";
import { Tables } from "../tables/tables.ts";
import type { MemoryRows } from "./memory-rows.ts";

/** A checkpoint, and the records after it. */
export type OldPartition = { readonly rows: StoreReader; readonly records: Iterable<LogRecord> };

export function growInMemory(
  old: PartitionLayout,
  sources: readonly OldPartition[],
  stores: readonly MemoryRows[],
): PartitionLayout {
  const replayed = sources.map(({ rows, records }) => {
    const partition = new StateMachine(new Tables(rows));
    for (const record of records) partition.apply(record);
    return { rows, tables: partition.tables };
  });
  const steps = dividePartitions(old, replayed, stores);
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
    for (const [partition, writes] of step.value) stores[partition].commit(writes);
  }
}

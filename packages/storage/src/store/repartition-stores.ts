/** Performs the I/O of a growth: reads the logs of the old partitions, and commits the rows of the new ones. */

import {
  StateMachine,
  Tables,
  type PartitionLayout,
  type LogRecord,
  type StoreReader,
} from "@holdfast/engine";
import { dividePartitions, type ReplayedPartition } from "@holdfast/engine/growth";
import type { CheckpointWrite } from "@holdfast/engine/packed-writes";

/** A checkpoint, and the records after it. */
export type RepartitionSource = {
  readonly rows: StoreReader;
  readonly records: AsyncIterable<LogRecord> | Iterable<LogRecord>;
};

/** An empty store. */
export type RepartitionTargetStore = {
  readonly rows: StoreReader;
  commit(writes: Iterable<CheckpointWrite>): Promise<void>;
};

/** Fills and verifies the new stores, and returns their layout. Never writes to the old ones. */
export async function repartitionStores(
  old: PartitionLayout,
  sources: readonly RepartitionSource[],
  targets: readonly RepartitionTargetStore[],
): Promise<PartitionLayout> {
  const replayed: ReplayedPartition[] = [];
  for (const { rows, records } of sources) {
    const partition = new StateMachine(new Tables(rows));
    for await (const record of records) partition.apply(record);
    replayed.push({ rows, tables: partition.tables });
  }
  const steps = dividePartitions(
    old,
    replayed,
    targets.map(({ rows }) => rows),
  );
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
    await Promise.all(
      targets.flatMap((target, partition) => {
        const writes = step.value.get(partition);
        return writes === undefined ? [] : [target.commit(writes)];
      }),
    );
  }
}

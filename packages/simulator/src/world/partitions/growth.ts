/** Stops all partitions, divides their data with the product's `repartitionStores`, and starts the new partitions. */

import { crc32 } from "node:zlib";

import { GrowthError, REPARTITION_RETRY_HINT } from "@holdfast/engine/growth";
import { MemoryStore, storeRowReader, type RowWrite, MemoryStoreData } from "@holdfast/storage";
import { repartitionStores, type RepartitionTargetStore } from "@holdfast/storage/growth";
import { encodeSegmentHeader, SEGMENT_HEADER_BYTES, segmentFileName } from "@holdfast/storage/internals";

import { MemoryRows } from "../../../../engine/src/testing/memory-rows.ts";
import { queuePositionsIn } from "../../../../engine/src/testing/queue-positions.ts";
import { LOG_DIRECTORY, type EngineHost } from "../engine-host.ts";
import type { World } from "../world.ts";
import { layoutOf } from "./partition-network.ts";

const NONCE_BYTES = 8;

/** Returns false if the data cannot grow yet. No event runs in the meantime, because the stores commit in microtasks. */
export async function grow(world: World): Promise<boolean> {
  const {
    hosts: old,
    tuning: { partitions: tuning },
  } = world;
  if (tuning === undefined || !old.every(({ hasStarted }) => hasStarted)) return false;
  const position = Math.max(...old.map(({ durablePosition }) => durablePosition)) + 1;
  const sources = await Promise.all(
    old.map(async (host) => {
      const store = await MemoryStore.open({ memory: host.machine().storeMemory });
      return { rows: storeRowReader(store), records: [...host.recordsAfter(store.appliedPosition())] };
    }),
  );
  const targets = await Promise.all(tuning.aheadMs.map(() => newPartition(position)));
  const layout = await repartitionStores(layoutOf(tuning), sources, targets).catch((error: unknown) => {
    if (error instanceof GrowthError && error.hint === REPARTITION_RETRY_HINT) return undefined;
    throw error;
  });
  if (layout === undefined) return false;
  for (const host of old) host.retire();
  const queuePositions = queuePositionsIn(sources, layoutOf(tuning));
  world.emit({ kind: "grown", layout, position, rows: targets.map(({ copy }) => copy), queuePositions });
  world.createPartitions(layout, tuning);
  for (const [partition, { memory }] of targets.entries()) begin(world.host(partition), memory);
  return true;
}

/** `copy` keeps the rows unchanged for the invariants. */
async function newPartition(
  position: number,
): Promise<RepartitionTargetStore & { readonly memory: MemoryStoreData; readonly copy: MemoryRows }> {
  const memory = new MemoryStoreData();
  const store = await MemoryStore.open({ memory });
  const copy = new MemoryRows();
  return {
    memory,
    copy,
    rows: storeRowReader(store),
    commit: (writes) => {
      const all = Array.from(writes, (write) => ({
        ...write,
        value: write.value && new Uint8Array(write.value),
      }));
      copy.commit(all);
      return store.commit(all as RowWrite[], position);
    },
  };
}

/** Gives a host its store and an empty log that follows it, like `growPartitionCount`, and starts the engine. */
function begin(host: EngineHost, memory: MemoryStoreData): void {
  const { disk, storeMemory, random } = host.machine();
  const durable = memory.appliedPosition;
  Object.assign(storeMemory, memory);
  const nonce = random.fork("first segment").bytes(NONCE_BYTES);
  const header = {
    sequence: 1,
    previous: 0,
    firstPosition: durable + 1,
    epoch: 1,
    durable,
    capacity: SEGMENT_HEADER_BYTES,
    nonce,
    isReused: false,
  };
  disk.makeDirectory(LOG_DIRECTORY);
  const file = disk.open(`${LOG_DIRECTORY}/${segmentFileName(header)}`, "create");
  const bytes = encodeSegmentHeader(header, crc32);
  for (let offset = 0; offset < bytes.length;) offset += file.pwrite(bytes.subarray(offset), offset);
  file.datasync();
  file.close();
  disk.syncDirectory(LOG_DIRECTORY);
  host.start();
}

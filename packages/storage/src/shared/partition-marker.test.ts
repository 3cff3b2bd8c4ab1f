import assert from "node:assert/strict";
import { it } from "node:test";

import { evenLayout } from "@holdfast/engine";

import { EntryMemory, MemoryEntryStore } from "../testing/memory-entry-store.ts";
import { putPartitionMarker, readLogPartitionMarker } from "./partition-marker.ts";
import { SharedLog } from "./shared-log.ts";

const open = (store: MemoryEntryStore) => SharedLog.open({ store, writer: "one 10.0.0.1:1", edition: 4 });

it("the first marker wins, and a server that knows no partitions can neither read nor lead the log", async () => {
  const store = new MemoryEntryStore(new EntryMemory());
  const early = await open(store);
  const marker = await putPartitionMarker(store, evenLayout(3), false);
  assert.equal(await putPartitionMarker(store, evenLayout(2), false), undefined);
  assert.deepEqual([await readLogPartitionMarker(store), marker?.layout], [marker, evenLayout(3)]);
  assert.equal(await early.lead(), false);
  await assert.rejects(early.next(), { name: "LogVersionError" });
  await assert.rejects((await open(store)).lead(), { name: "LogMovedError" });
});

it("a log that has an entry, or continues another log, gets no marker", async () => {
  const [led, continued] = [new MemoryEntryStore(new EntryMemory()), new MemoryEntryStore(new EntryMemory())];
  await (await open(led)).lead();
  await continued.beginAt(8);
  for (const store of [led, continued])
    assert.deepEqual(
      [await putPartitionMarker(store, evenLayout(2), false), await readLogPartitionMarker(store)],
      [undefined, undefined],
    );
});

import assert from "node:assert/strict";
import { it } from "node:test";

import { evenLayout } from "@holdfast/engine";

import { EntryMemory, MemoryEntries } from "./memory-entries.ts";
import { putMarker, readMarker } from "./partition-marker.ts";
import { SharedLog } from "./shared-log.ts";

const open = (store: MemoryEntries) => SharedLog.open({ store, writer: "one 10.0.0.1:1", edition: 4 });

it("the first marker wins, and a server that knows no partitions can neither read nor lead the log", async () => {
  const store = new MemoryEntries(new EntryMemory());
  const early = await open(store);
  const marker = await putMarker(store, evenLayout(3), false);
  assert.equal(await putMarker(store, evenLayout(2), false), undefined);
  assert.deepEqual([await readMarker(store), marker?.layout], [marker, evenLayout(3)]);
  assert.equal(await early.lead(), false);
  await assert.rejects(early.next(), { name: "LogVersionError" });
  await assert.rejects((await open(store)).lead(), { name: "LogMovedError" });
});

it("a log that has an entry, or continues another log, gets no marker", async () => {
  const [led, continued] = [new MemoryEntries(new EntryMemory()), new MemoryEntries(new EntryMemory())];
  await (await open(led)).lead();
  await continued.beginAt(8);
  for (const store of [led, continued])
    assert.deepEqual(
      [await putMarker(store, evenLayout(2), false), await readMarker(store)],
      [undefined, undefined],
    );
});

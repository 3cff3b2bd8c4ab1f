import assert from "node:assert/strict";
import { test } from "node:test";

import { SharedLog } from "@holdfast/storage/shared";

import { EntryMemory, MemoryEntryStore } from "../../../../storage/src/testing/memory-entry-store.ts";
import { sharedLogMetadata } from "./shared-log-setup.ts";

test("a log whose values were repaired is not mistaken for a new log if it later loses its entries", async () => {
  const store = new MemoryEntryStore(new EntryMemory());
  for (const [name, value] of await sharedLogMetadata(store, Uint8Array.of(1)))
    await store.agree(name, value);
  await assert.rejects(SharedLog.open({ store, writer: "", edition: 1 }), { name: "LogCorruptError" });
});

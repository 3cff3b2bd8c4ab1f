import assert from "node:assert/strict";
import { test } from "node:test";

import { SharedLog } from "@holdfast/storage/shared";
import { TemporaryDirectory } from "@holdfast/testkit";

import { EntryMemory, MemoryEntryStore } from "../../../../storage/src/testing/memory-entry-store.ts";
import { LogUnreachableError } from "./shared-log-backend.ts";
import { joinUnpartitionedLog, openLogWithRetries, sharedLogMetadata } from "./shared-log-setup.ts";

test("a log whose values were repaired is not mistaken for a new log if it later loses its entries", async () => {
  const store = new MemoryEntryStore(new EntryMemory());
  for (const [name, value] of await sharedLogMetadata(store, Uint8Array.of(1)))
    await store.agree(name, value);
  await assert.rejects(SharedLog.open({ store, writer: "", edition: 1 }), { name: "LogCorruptError" });
});

test("an embedded replica cannot claim the log of servers that recorded no host kind", async () => {
  const { path } = new TemporaryDirectory();
  const store = new MemoryEntryStore(new EntryMemory());
  await store.agree("secret of the servers", Uint8Array.of(1));
  await assert.rejects(joinUnpartitionedLog(store, path, "embedded"), { code: "config-invalid" });
  await joinUnpartitionedLog(store, path, "standalone");
});

test("a repaired log still belongs to its embedded replicas", async () => {
  const { path } = new TemporaryDirectory();
  const original = new MemoryEntryStore(new EntryMemory());
  const repaired = new MemoryEntryStore(new EntryMemory());
  await joinUnpartitionedLog(original, path, "embedded");
  for (const [name, value] of await sharedLogMetadata(original, Uint8Array.of(1)))
    await repaired.agree(name, value);
  await assert.rejects(joinUnpartitionedLog(repaired, path, "standalone"), { code: "config-invalid" });
  await joinUnpartitionedLog(repaired, path, "embedded");
});

test("startup retries for ten seconds after the first failure, however long that attempt took", async (t) => {
  let now = performance.now();
  t.mock.method(performance, "now", () => now);
  const openAfter = (failures) => {
    const open = async () => {
      now += 30_000;
      if (failures-- > 0) throw new LogUnreachableError("The login timed out");
      return new MemoryEntryStore(new EntryMemory());
    };
    return openLogWithRetries({ url: "", log: { warn() {} }, open }, async () => "checked");
  };
  assert.equal((await openAfter(1))[1], "checked");
  await assert.rejects(openAfter(2), LogUnreachableError);
});

import assert from "node:assert/strict";
import { test } from "node:test";

import { MemoryStore } from "@holdfast/storage";
import { EntryMemory, MemoryEntries, SharedLog } from "@holdfast/storage/shared";

import { openReplica } from "./replica.ts";

test("a temporarily unreadable checkpoint is not a permanent error", async () => {
  const memory = new EntryMemory(10);
  const store = new MemoryEntries(memory);
  const log = await SharedLog.open({ store, writer: "one", edition: 1 });
  const place = {
    name: "here",
    open: () => MemoryStore.open(),
    replace: () => Promise.reject(new Error("no answer")),
    remove: () => undefined,
  };
  const open = (): Promise<unknown> =>
    openReplica({ place, log, files: store.files, onNotice: () => undefined });
  await assert.rejects(open(), /no checkpoint covers the earlier positions/);
  await store.files.write("checkpoint-0000000000000012.tar", (async function* () {})(), 0);
  await assert.rejects(open(), /^Error: no answer$/);
});

import assert from "node:assert/strict";
import { cpSync, rmSync } from "node:fs";
import { it } from "node:test";

import { isDirectoryMoved } from "@holdfast/storage/backup";
import { TemporaryDirectory } from "@holdfast/testkit";

import { EntryMemory, MemoryEntryStore } from "../../../../storage/src/testing/memory-entry-store.ts";
import { Holdfast } from "../embedded/holdfast.ts";
import { copyToShared } from "./partitioned-log-copy.ts";

function copy(directory: string, store: MemoryEntryStore) {
  return copyToShared({ directory, url: "postgres://db/shop", open: async () => store, onNotice() {} });
}

async function createDirectory(dir: string): Promise<string> {
  await (await Holdfast.open({ dir, services: [] })).close();
  return dir;
}

it("completes a copy that crashed before or after any request", async () => {
  using folder = new TemporaryDirectory();
  const source = await createDirectory(folder.file("source"));
  for (let step = 0, hasCrashed = true; hasCrashed; step++) {
    const [directory, log] = [folder.file(`step-${step}`), new EntryMemory()];
    cpSync(source, directory, { recursive: true });
    let remaining = step;
    const crash = () => assert.ok(remaining-- > 0, "crashed");
    const crashing = new MemoryEntryStore(log, async (request) => {
      crash();
      const response = request();
      crash();
      return response;
    });
    await copy(directory, crashing).catch((error) => assert.match(error.message, /crashed/));
    hasCrashed = remaining < 0;
    assert.ok(isDirectoryMoved(directory) || log.files.size === 0, `both are usable after step ${step}`);
    await copy(directory, new MemoryEntryStore(log));
    assert.deepEqual([isDirectoryMoved(directory), log.files.size], [true, 1]);
    rmSync(directory, { recursive: true });
  }
});

it("a moved directory neither fills a second log nor mistakes another directory's data for its own", async () => {
  using folder = new TemporaryDirectory();
  const [first, log] = [await createDirectory(folder.file("first")), new EntryMemory()];
  await copy(first, new MemoryEntryStore(log));
  await assert.rejects(copy(first, new MemoryEntryStore(new EntryMemory())), { name: "DirectoryMovedError" });
  // This is the state after a crash before the last byte.
  log.files.clear();
  await copy(await createDirectory(folder.file("second")), new MemoryEntryStore(log));
  await assert.rejects(copy(first, new MemoryEntryStore(log)), /already exists/);
});

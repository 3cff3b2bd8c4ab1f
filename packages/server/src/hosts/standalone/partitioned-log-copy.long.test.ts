import assert from "node:assert/strict";
import { cpSync, rmSync } from "node:fs";
import { it } from "node:test";

import { evenLayout } from "@holdfast/engine";
import { service } from "@holdfast/sdk";
import { isDirectoryMoved } from "@holdfast/storage/backup";
import { createPartitionLayout } from "@holdfast/storage/data-directory";
import { TemporaryDirectory } from "@holdfast/testkit";

import { EntryMemory, MemoryEntryStore } from "../../../../storage/src/testing/memory-entry-store.ts";
import { copyToShared } from "./partitioned-log-copy.ts";
import { LOG_COPY_COMPLETE_KEY } from "./shared-log-setup.ts";
import { servePartitions } from "./testing/partitions.ts";

it("completes a copy into a shared log that crashed before or after any request", async (t) => {
  using folder = new TemporaryDirectory();
  const source = folder.file("source");
  createPartitionLayout(source, { ...evenLayout(2), generation: 1 });
  const served = await servePartitions(t, [service("mail", { send: async () => "sent" })], {
    data: source,
    "partitions.count": 2,
    "log.segmentBytes": 1024 * 1024,
  });
  await Promise.all([0, 1].map(served.stop));
  for (let step = 0, hasCrashed = true; hasCrashed; step++) {
    const directory = folder.file(`step-${step}`);
    cpSync(source, directory, { recursive: true });
    const [base, logs] = [new EntryMemory(), [new EntryMemory(), new EntryMemory()]];
    const options = (carry?) => ({
      directory,
      url: "postgres://db/shop",
      open: async (_url, partition) => new MemoryEntryStore(logs[partition] ?? base, carry),
      onNotice() {},
    });
    let remaining = step;
    const crash = () => assert.ok(remaining-- > 0, "crashed");
    const crashing = async (request) => {
      crash();
      const response = request();
      crash();
      return response;
    };
    await copyToShared(options(crashing)).catch((error) => assert.match(error.message, /crashed/));
    hasCrashed = remaining < 0;
    if (hasCrashed) await assert.doesNotReject(copyToShared(options()), `step ${step}`);
    assert.deepEqual(
      [
        isDirectoryMoved(directory),
        base.values.has(LOG_COPY_COMPLETE_KEY),
        logs.map(({ files }) => files.size),
      ],
      [true, true, [1, 1]],
    );
    rmSync(directory, { recursive: true });
  }
});

import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { existsSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { PackedCheckpointWrites } from "@holdfast/engine/packed-writes";
import { TemporaryDirectory } from "@holdfast/testkit";

import { prepareStoreFile } from "./store-preparation.ts";
import { StoreWriter } from "./store-writer.ts";

const THREAD_IO = "/proc/thread-self/io";
const ROWS = 10_000;
const COLUMNS = {
  status: "completed",
  service: "flow",
  handler: "run",
  deployment: "dp_1",
  result: "success",
  reason: "",
  createdAt: 1,
  modifiedAt: 2,
  completedAt: 2,
  nextRemovalAt: 3,
  size: 256,
};

/** Long keys make the index larger than the usual page cache with few rows. */
function commitWorkflows(writer: StoreWriter, position: number): void {
  const writes = new PackedCheckpointWrites();
  for (let index = 0; index < ROWS; index++) {
    const id = hash("sha1", `${position}/${index}`);
    const columns = { ...COLUMNS, key: id.repeat(12) };
    writes.add({ table: "invocations", key: id, value: Uint8Array.of(1), columns });
  }
  for (const block of writes.blocks()) writer.write(block);
  writer.commit(position);
}

function bytesWritten(): number {
  return Number(/wchar: (\d+)/.exec(readFileSync(THREAD_IO, "utf8"))?.[1]);
}

test(
  "a commit of random keys writes each page to the log about once",
  { skip: !existsSync(THREAD_IO) },
  async (t) => {
    const path = join(new TemporaryDirectory().path, "checkpoint.db");
    await prepareStoreFile(path, {});
    const writer = new StoreWriter(path, undefined);
    t.after(() => writer.close());
    for (const position of [1, 2]) commitWorkflows(writer, position);
    writer.settle();
    const before = bytesWritten();
    commitWorkflows(writer, 3);
    const ratio = (bytesWritten() - before) / statSync(`${path}-wal`).size;
    assert.ok(ratio < 1.1, `each page was written ${ratio} times`);
  },
);

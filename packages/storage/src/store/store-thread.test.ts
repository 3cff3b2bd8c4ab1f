import assert from "node:assert/strict";
import { test } from "node:test";
import { Worker } from "node:worker_threads";

import { TemporaryDirectory, until } from "@holdfast/testkit";

import { BLOCK_SLICE_BYTES } from "./block-slices.ts";
import { SqliteStore } from "./sqlite-store.ts";
import { STORE_QUEUE_BYTES_MAX } from "./store-thread.ts";

test("a commit waits for a thread that takes nothing, fails if it exits, and can be repeated", async (t) => {
  using directory = new TemporaryDirectory();
  const store = await SqliteStore.open({ dir: directory.path });
  try {
    const value = Buffer.alloc(3 * STORE_QUEUE_BYTES_MAX, "abcdefg");
    const writes = [{ table: "objects", key: "k", value }];
    const post = t.mock.method(Worker.prototype, "postMessage", () => {});
    const slices = () => post.mock.calls.filter((call) => call.arguments[0].kind === "write");
    const failed = assert.rejects(store.commit(writes, 1), /its thread has exited/);
    await until(() => slices().length > 0);
    await slices()[0].this.terminate();
    await failed;
    assert.equal(slices().length, STORE_QUEUE_BYTES_MAX / BLOCK_SLICE_BYTES);
    assert.equal(store.get("objects", "k"), undefined);
    post.mock.restore();
    await store.commit(writes, 1);
    assert.ok(value.equals(store.get("objects", "k")));
  } finally {
    await store.close();
  }
});

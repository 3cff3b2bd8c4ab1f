import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import type { Worker } from "node:worker_threads";

import { SearchThread } from "./search-thread.ts";

test("the exit of a failed thread does not affect requests to its replacement", async () => {
  const thread = new SearchThread({ path: "no-such-folder/store.db" });
  const begun = once(process, "worker") as Promise<[Worker]>;
  const first = assert.rejects(thread.run("count", {}), /its thread failed: Error: out of memory/);
  const [worker] = await begun;
  worker.emit("error", new Error("out of memory"));
  const second = assert.rejects(thread.run("count", {}), /unable to open database file/);
  await worker.terminate();
  await Promise.all([first, second]);
  await thread.close();
});

/** Tests how queries are scheduled and assigned to processes. */

import assert from "node:assert/strict";
import { it } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { fileURLToPath } from "node:url";

import { QueryPool } from "./query-process-pool.ts";

const IDLE_MS = 5;
const program = {
  file: process.execPath,
  args: [fileURLToPath(new URL("testing/answering-program.ts", import.meta.url))],
};
const limits = { timeMs: 60_000, rowsMax: 1, resultBytesMax: 1, memoryBytesMax: 1 };
const isFresh = (): Promise<void> => Promise.resolve();
const task = { path: "", sql: "", parameters: [], format: "json" } as const;

it("a process that is being killed receives no more queries", async (t) => {
  const host = new QueryPool({ limits, runningMax: 1, waitingMax: 0, program, idleMs: IDLE_MS });
  t.after(() => host.close());
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const { signal } = new AbortController();
  for (let round = 0; round < 3; round++) {
    await host.run(task, signal, isFresh);
    // This kills the process, but the host has not seen it exit yet.
    t.mock.timers.tick(IDLE_MS);
    assert.deepEqual(await host.run(task, signal, isFresh), { chunks: [], rows: 0 });
  }
});

it("the store is brought up to date when a query starts, not while it is queued", async (t) => {
  const host = new QueryPool({ limits, runningMax: 1, waitingMax: 2, program });
  t.after(() => host.close());
  const { signal } = new AbortController();
  const asked: string[] = [];
  const isFirstFresh = Promise.withResolvers<void>();
  const first = host.run(task, signal, () => {
    asked.push("first");
    return isFirstFresh.promise;
  });
  const second = host.run(task, signal, () => {
    asked.push("second");
    return isFresh();
  });
  await nextTurn();
  assert.deepEqual(asked, ["first"]);
  isFirstFresh.resolve();
  await Promise.all([first, second]);
  assert.deepEqual(asked, ["first", "second"]);
});

it("if the store cannot be updated, the query and all queued queries are rejected, and later queries retry", async (t) => {
  const host = new QueryPool({ limits, runningMax: 1, waitingMax: 2, program });
  t.after(() => host.close());
  const { signal } = new AbortController();
  const asked: string[] = [];
  const waits = (name: string): Promise<unknown> =>
    host.run(task, signal, () => {
      asked.push(name);
      return isFresh();
    });
  const queries = [
    host.run(task, signal, () => Promise.reject(new Error("the disk is full"))),
    waits("second"),
    waits("third"),
  ];
  await Promise.all(queries.map((query) => assert.rejects(query, /the disk is full/)));
  assert.deepEqual(asked, []);
  assert.deepEqual(await waits("later"), { chunks: [], rows: 0 });
});

it("an aborted query releases its slot, even while the store is being updated", async (t) => {
  const host = new QueryPool({ limits, runningMax: 1, waitingMax: 2, program });
  t.after(() => host.close());
  const { signal } = new AbortController();
  const gone = new AbortController();
  const left = host.run(task, gone.signal, () => {
    gone.abort(new Error("hung up"));
    return new Promise(() => undefined);
  });
  const last = host.run(task, signal, isFresh);
  await assert.rejects(left, /hung up/);
  assert.deepEqual(await last, { chunks: [], rows: 0 });
});

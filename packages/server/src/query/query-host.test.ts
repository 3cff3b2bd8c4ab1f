/** Queries that share processes: who runs when, and in which process. */

import assert from "node:assert/strict";
import { it } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { fileURLToPath } from "node:url";

import { QueryHost } from "./query-host.ts";

const IDLE_MS = 5;
const program = {
  file: process.execPath,
  args: [fileURLToPath(new URL("testing/answering-program.ts", import.meta.url))],
};
const limits = { timeMs: 60_000, rowsMax: 1, resultBytesMax: 1, memoryBytesMax: 1 };
const isFresh = (): Promise<void> => Promise.resolve();
const task = { path: "", sql: "", parameters: [], format: "json" } as const;

it("a process that is just being ended gets no query any more", async (t) => {
  const host = new QueryHost({ limits, runningMax: 1, waitingMax: 0, program, idleMs: IDLE_MS });
  t.after(() => host.close());
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const { signal } = new AbortController();
  for (let round = 0; round < 3; round++) {
    await host.run(task, signal, isFresh);
    // The process is killed now, and the host has not seen its exit yet.
    t.mock.timers.tick(IDLE_MS);
    assert.deepEqual(await host.run(task, signal, isFresh), { chunks: [], rows: 0 });
  }
});

it("the store is brought up to date for a query when its turn has come, and not while it waits", async (t) => {
  const host = new QueryHost({ limits, runningMax: 1, waitingMax: 2, program });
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

it("a store that cannot be brought up to date refuses the query and all that wait, and later ones ask anew", async (t) => {
  const host = new QueryHost({ limits, runningMax: 1, waitingMax: 2, program });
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

it("a query that nobody waits for gives up its turn, also while its store is brought up to date", async (t) => {
  const host = new QueryHost({ limits, runningMax: 1, waitingMax: 2, program });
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

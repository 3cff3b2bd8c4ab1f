/** Tests that both stores group failures in the same way and can find the invocations in a group. */

import assert from "node:assert/strict";
import { test } from "node:test";

import { TemporaryDirectory } from "@holdfast/testkit";

import { service } from "../../../engine/src/testing/manifest-builders.ts";
import { World } from "../../../engine/src/testing/test-world.ts";
import type { CheckpointStore, FailureGroupQuery, RowWrite } from "./checkpoint-store.ts";
import { MemoryStore } from "./memory-store.ts";
import { SqliteStore } from "./sqlite-store.ts";

const FAILED = 30;

/** Creates calls that fail in three ways: permanently in a step, retryably in the same step, and in the handler. */
function failing(): {
  readonly w: World;
  readonly ids: Readonly<Record<"ended" | "open" | "other", string[]>>;
} {
  const w = new World({ services: [service("mail", ["send"])], monitored: false });
  const ids = { ended: [] as string[], open: [] as string[], other: [] as string[] };
  for (let index = 0; index < FAILED; index++) {
    w.now += 1_000;
    const id = w.invoke("mail/send");
    const a = w.attempt(id);
    const message = `no answer from 10.0.0.${index}`;
    if (index % 3 === 0) {
      a.propose(a.run("smtp"), { code: 500, message });
      a.return({ code: 500, message });
      ids.ended.push(id);
    } else if (index % 3 === 1) {
      const step = { relatedCommandName: "smtp", relatedCommandIndex: 1 };
      a.error(`step "smtp": Error: ${message}`, step);
      ids.open.push(id);
    } else {
      a.return({ code: 400, message: `order ${index} is empty` });
      ids.other.push(id);
    }
  }
  const done = w.invoke("mail/send");
  w.attempt(done).return("sent");
  return { w, ids };
}

async function store(w: World, into: CheckpointStore, position: number): Promise<void> {
  w.beginCheckpoint();
  while (!w.encodeSlice(1_000)) continue;
  await into.commit(w.tables.frozenWrites() as unknown as Iterable<RowWrite>, position);
  w.commitCheckpoint();
  while (!w.tables.thaw()) continue;
}

async function checkStore(opened: CheckpointStore): Promise<void> {
  const { w, ids } = failing();
  await store(w, opened, 1);
  const until = w.now;
  const query: FailureGroupQuery = { after: until - FAILED * 1_000, until, parts: 3, limit: 1_000 };
  const { groups, looked, total } = await opened.findFailures(query);
  assert.deepEqual([looked, total], [FAILED, FAILED]);
  const [step, handler] = groups;
  assert.ok(step !== undefined && handler !== undefined && groups.length === 2);
  assert.deepEqual(
    [step.where, step.count, step.open, step.message],
    ["step smtp", 20, 10, "no answer from 10.0.0.28"],
  );
  assert.deepEqual([handler.where, handler.count, handler.open], ["", 10, 0]);
  assert.equal(
    step.parts.reduce((sum, count) => sum + count, 0),
    20,
  );
  assert.equal(step.newest - step.first, 28_000);

  const members = async (failureGroup: string): Promise<string[]> => {
    const hits = await opened.searchInvocations({ failureGroup, order: "newest", limit: 100 });
    return hits.map(({ id }) => id).toSorted();
  };
  assert.deepEqual(await members(step.id), [...ids.ended, ...ids.open].toSorted());
  assert.deepEqual(await members(handler.id), ids.other.toSorted());
  const newest = await opened.searchInvocations({ failureGroup: step.id, order: "newest", limit: 1 });
  assert.deepEqual(
    newest.map(({ id }) => id),
    ids.open.slice(-1),
  );

  // Rows that have changed since the last search are read again.
  w.advance(1_000_000);
  const [again = ""] = ids.open;
  w.attempt(again).return("sent");
  w.must({
    kind: "restart",
    id: ids.other[0] ?? "",
    newId: "inv_again",
    fromCommand: 0,
    deployment: undefined,
  });
  await store(w, opened, 2);
  const later = await opened.findFailures({ ...query, until: w.now });
  assert.deepEqual(
    later.groups.map(({ count, repeated }) => [count, repeated]),
    [
      [19, 0],
      [10, 1],
    ],
  );
  assert.ok(!(await members(step.id)).includes(again));
}

test("a retried failure is dated from its first attempt", async () => {
  await using opened = await MemoryStore.open();
  const w = new World({ services: [service("mail", ["send"])], monitored: false });
  const id = w.invoke("mail/send");
  const from = w.now;
  const times: number[] = [];
  for (let count = 0; count < 3; count++) {
    w.attempt(id).error("no answer");
    times.push(w.now);
    w.advance(100_000);
  }
  await store(w, opened, 1);
  const { groups } = await opened.findFailures({ after: from - 1, until: w.now, parts: 1, limit: 10 });
  assert.deepEqual(
    groups.map(({ first, newest, count }) => [first, newest, count]),
    [[times[0], times[2], 1]],
  );
});

test("the in-memory store groups failures by cause", async () => {
  await using opened = await MemoryStore.open();
  await checkStore(opened);
});

test("the SQLite store groups failures by cause, and reports when it has not read all of them", async () => {
  using directory = new TemporaryDirectory();
  await using opened = await SqliteStore.open({ dir: directory.path });
  await checkStore(opened);
  const limit = 12;
  const cut = await opened.findFailures({ after: 0, until: Number.MAX_SAFE_INTEGER, parts: 1, limit });
  assert.equal(cut.looked, limit);
  assert.ok(cut.total > limit && cut.completeFrom > 0);
  // In-flight invocations are read first.
  assert.equal(cut.groups.find(({ where }) => where !== "")?.open, 9);
});

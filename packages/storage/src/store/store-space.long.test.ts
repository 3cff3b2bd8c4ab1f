/**
 * Tests the disk space that the store's files use. These tests write hundreds of megabytes and wait for the store's internal
 * pauses.
 */

import assert from "node:assert/strict";
import { statSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { beforeEach, describe, it } from "node:test";
import { setTimeout } from "node:timers/promises";

import { PackedCheckpointWrites } from "@holdfast/engine/packed-writes";
import { TemporaryDirectory, until } from "@holdfast/testkit";

import { bulk, put, removal } from "./checkpoint-store.contract.ts";
import { SqliteStore } from "./sqlite-store.ts";
import { StoreWriter } from "./store-writer.ts";

describe("the SQLite store", () => {
  let dir = "";
  let file = "";
  beforeEach(() => {
    dir = new TemporaryDirectory().path;
    file = join(dir, "checkpoint.db");
  });

  it("does not let its write-ahead log grow with the number of commits", async () => {
    await using store = await SqliteStore.open({ dir });
    for (let round = 1; round <= 8; round++) await store.commit(bulk("same", 1500, 4000), round);
    assert.ok(statSync(`${file}-wal`).size < 40_000_000, String(statSync(`${file}-wal`).size));
  });

  it("incrementally returns the space of removed rows to the file system, and accepts commits meanwhile", async () => {
    await using store = await SqliteStore.open({ dir });
    for (let part = 0; part < 4; part++) await store.commit(bulk(`a${part}`, 3_000, 4_000), part + 1);
    await store.commit(bulk("kept", 500, 4_000), 5);
    const before = statSync(file).size;
    for (let part = 0; part < 4; part++) {
      const removed = removal(`a${part}`, 3_000);
      await store.commit(removed, part + 6);
    }
    let position = 9;
    await until(
      async () => {
        assert.ok(++position < 1_000, `${statSync(file).size} of ${before} bytes`);
        await store.commit([put("objects", "new", String(position))], position);
        return statSync(file).size <= before / 5;
      },
      "a smaller file",
      // The store shrinks the file only during a pause between commits.
      { pauseMs: 50 },
    );
    assert.equal(store.scan("objects", "kept/", "kept0", 1_000).length, 500);
  });

  it("needs little extra space to shrink, even if no commit arrives meanwhile", async () => {
    await using store = await SqliteStore.open({ dir });
    await store.commit(bulk("a", 12_000, 4_000), 1);
    await store.commit(bulk("kept", 10_000, 4_000), 2);
    const before = 22_000 * 4_000;
    const removed = removal("a", 12_000);
    await store.commit(removed, 3);
    let logBytes = 0;
    await until(
      () => {
        logBytes = Math.max(logBytes, statSync(`${file}-wal`).size);
        return statSync(file).size <= before * 0.6;
      },
      () => `${statSync(file).size} of ${before} bytes`,
    );
    assert.ok(logBytes < 30_000_000, String(logBytes));
  });

  it("shrinks the file once a query that blocked the final step has finished", async () => {
    await using store = await SqliteStore.open({ dir });
    await store.commit(bulk("a", 8_000, 4_000), 1);
    await store.commit(bulk("kept", 500, 4_000), 2);
    const query = new DatabaseSync(file, { readOnly: true });
    query.exec("BEGIN; SELECT count(*) FROM objects");
    const before = statSync(file).size;
    await store.commit(removal("a", 8_000), 3);
    const other = new DatabaseSync(file, { readOnly: true });
    const pages = (): number => Number(other.prepare("PRAGMA page_count").get()?.["page_count"]);
    await until(
      () => pages() < 1_000,
      () => `${pages()} pages`,
    );
    other.close();
    // Wait long enough for several attempts while the query is reading.
    await setTimeout(200);
    assert.equal(statSync(file).size, before);
    query.close();
    await until(
      () => statSync(file).size < before / 5,
      () => `${statSync(file).size} of ${before} bytes`,
    );
  });

  it("shrinks the file once a copy that was running during the removal has finished", async () => {
    await using store = await SqliteStore.open({ dir });
    await store.commit(bulk("a", 8_000, 4_000), 1);
    const copy = await store.copy();
    await store.commit(removal("a", 8_000), 2);
    await setTimeout(100);
    copy.close();
    await until(
      () => statSync(file).size < copy.bytes / 5,
      () => `${statSync(file).size} of ${copy.bytes} bytes`,
    );
  });

  it("empties the write-ahead log without waiting for locks, which a reader may hold", async (t) => {
    await (await SqliteStore.open({ dir })).close();
    const writer = new StoreWriter(file, undefined);
    t.after(() => writer.close());
    for (const block of PackedCheckpointWrites.of(bulk("a", 8_000, 4_000)).blocks()) writer.write(block);
    writer.commit(1);
    const timeouts: unknown[] = [];
    const { prepare } = DatabaseSync.prototype;
    t.mock.method(DatabaseSync.prototype, "prepare", function (this: DatabaseSync, sql: string) {
      if (sql === "PRAGMA wal_checkpoint(TRUNCATE)")
        timeouts.push(prepare.call(this, "PRAGMA busy_timeout").get()?.["timeout"]);
      return prepare.call(this, sql);
    });
    writer.settle();
    assert.deepEqual(timeouts, [0]);
  });

  it("commits while a reader holds an older snapshot, and empties the write-ahead log afterwards", async () => {
    await using store = await SqliteStore.open({ dir });
    await store.commit(bulk("a", 1, 10), 1);
    const reader = new DatabaseSync(file, { readOnly: true });
    reader.exec("BEGIN");
    const count = (): unknown => reader.prepare("SELECT count(*) AS n FROM objects").get()?.["n"];
    assert.equal(count(), 1);
    for (let position = 2; position <= 4; position++)
      await store.commit(bulk(String(position), 170, 100_000), position);
    assert.equal(count(), 1);
    reader.close();
    await store.commit(bulk("b", 1, 10), 5);
    await store.commit(bulk("c", 1, 10), 6);
    assert.ok(statSync(`${file}-wal`).size < 1_000_000, String(statSync(`${file}-wal`).size));
  });
});

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { closeSync, openSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { after, before, describe, it } from "node:test";

import { TemporaryDirectory, until } from "@holdfast/testkit";

import { put, row } from "./checkpoint-store.contract.ts";
import { StoreCorruptError } from "./checkpoint-store.ts";
import { checkSqlitePages } from "./sqlite-page-check.ts";
import { SqliteStore } from "./sqlite-store.ts";
import { scrubStore } from "./store-scrub.ts";

const PAGE_BYTES = 4096;

describe("a scrub", () => {
  const directory = new TemporaryDirectory();
  const path = directory.file("checkpoint.db");
  let intact: Buffer;
  let pages;
  after(() => directory[Symbol.dispose]());

  before(async () => {
    const store = await SqliteStore.open({ dir: directory.path });
    const writes = Array.from({ length: 120 }, (_, index) => {
      const text = randomBytes(index % 10 === 0 ? index * 70 : 40).toString("hex");
      const completed = index % 2 === 0 && {
        status: "completed",
        completedAt: 900,
        nextRemovalAt: 999,
        key: "k\0",
      };
      return [
        row(`inv_${index}`, { createdAt: index, ...completed }),
        put("journal", `inv_${index}/000000000`, text),
        put("objects", `ü\0${index}\ud800`, text),
      ];
    });
    await store.commit([...writes.flat(), put("meta", "", "empty key")], 1);
    // A shorter value leaves a free block in its page.
    await store.commit([put("journal", "inv_5/000000000", "short")], 2);
    await store.close();
    intact = readFileSync(path);
    using database = new DatabaseSync(path);
    pages = database.prepare("SELECT name, pagetype, pageno FROM dbstat").all();
  });

  function damage(table: string, type: string, change: (page: Buffer) => unknown): void {
    const { pageno } = pages.find(({ name, pagetype }) => name === table && pagetype === type);
    const bytes = Buffer.from(intact);
    change(bytes.subarray((pageno - 1) * PAGE_BYTES, pageno * PAGE_BYTES));
    writeFileSync(path, bytes);
  }

  function run(sliceMs = 0) {
    using opened = new DisposableStack();
    const file = opened.adopt(openSync(path, "r"), closeSync);
    const database = opened.use(new DatabaseSync(path));
    const slices = [...scrubStore({ database, path, file, sliceMs })].length;
    return { slices, pages: checkSqlitePages(file, PAGE_BYTES, 0) };
  }

  const dropCell = (page: Buffer) => page.writeUInt16BE(page.readUInt16BE(3) - 1, 3);

  it("accepts an intact store, and can pause after every row", () => {
    writeFileSync(path, intact);
    const result = run();
    assert.ok(result.slices >= 360);
    assert.equal(result.pages, "intact");
  });

  it("ends although rows are appended faster than it checks them", async () => {
    using growing = new TemporaryDirectory();
    using opened = new DisposableStack();
    await using store = await SqliteStore.open({ dir: growing.path });
    const storePath = growing.file("checkpoint.db");
    const file = opened.adopt(openSync(storePath, "r"), closeSync);
    using database = new DatabaseSync(storePath, { readOnly: true });
    const scrub = scrubStore({ database, path: storePath, file, sliceMs: 0 });
    for (let slice = 1; !scrub.next().done; slice++) {
      assert.ok(slice < 100, "the scrub follows the appended rows");
      await store.commit([row(`inv_a${slice}`, {}), row(`inv_b${slice}`, {})], slice);
    }
  });

  it("accepts journal keys above 2^53, which occur after 8.4 million invocations", async () => {
    writeFileSync(path, intact);
    {
      using database = new DatabaseSync(path);
      database.exec("UPDATE invocations SET number = number + (1 << 23)");
      database.exec("UPDATE journal SET place = place + (1 << 53)");
    }
    run();
    await using store = await SqliteStore.open({ dir: directory.path });
    assert.equal(Buffer.from(store.get("journal", "inv_5/000000000")).toString(), "short");
  });

  it("finds a row that its page no longer counts", () => {
    damage("objects", "leaf", dropCell);
    assert.throws(run, StoreCorruptError);
  });

  it("finds rows that an interior page no longer leads to", () => {
    damage("invocations", "internal", (page) => (page[page.readUInt16BE(12) + 4] -= 5));
    assert.throws(() => run(Infinity), /a lookup does not/);
  });

  it("finds a page that replaces its neighbor", () => {
    damage("journal", "internal", (page) => page.writeUInt32BE(page.readUInt32BE(page.readUInt16BE(12)), 8));
    assert.throws(() => run(Infinity), /out of order/);
  });

  it("finds a changed entry in every index", () => {
    const indexes = new Set(pages.map(({ name }) => name).filter((name) => name.startsWith("invocations_")));
    assert.equal(indexes.size, 5);
    for (const index of indexes) {
      damage(index, "leaf", (page) => {
        const cell = page.readUInt16BE(12);
        page[cell + page[cell]] ^= 1;
      });
      assert.throws(() => run(Infinity), /a lookup does not/, index);
    }
  });

  it("runs on demand, and rejects unless it has found the whole store intact", async () => {
    const open = () => SqliteStore.open({ dir: directory.path, checkedBytesMax: 0 });
    const { signal } = new AbortController();
    writeFileSync(path, intact);
    {
      await using store = await open();
      await Promise.all([store.verify(signal), store.commit([put("objects", "new", "value")], 3)]);
      await assert.rejects(store.verify(AbortSignal.abort()), { name: "AbortError" });
      await Promise.all([assert.rejects(store.verify(signal), /closed/), store.close()]);
    }
    damage("objects", "leaf", dropCell);
    {
      await using store = await open();
      await assert.rejects(store.verify(signal), StoreCorruptError);
    }
    await assert.rejects(open(), StoreCorruptError);
    rmSync(`${path}.damaged`);
  });

  it("runs in the background, and the store then stays closed until it is intact", async () => {
    damage("objects", "leaf", dropCell);
    const open = () => SqliteStore.open({ dir: directory.path, checkedBytesMax: 0, firstScrubMs: 0 });
    {
      await using store = await open();
      let reported;
      store.onDamaged((reason) => (reported = reason));
      await until(() => reported);
    }
    await assert.rejects(open(), StoreCorruptError);
    // A cluster server removes the store, restarts, and then loads a shared checkpoint that has the same damage.
    rmSync(path);
    await (await open()).close();
    damage("objects", "leaf", dropCell);
    await assert.rejects(open(), StoreCorruptError);
    writeFileSync(path, intact);
    await (await open()).close();
  });
});

import assert from "node:assert/strict";
import { rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { beforeEach, describe, it } from "node:test";

import { PackedCheckpointWrites } from "@holdfast/engine/packed-writes";
import { TemporaryDirectory } from "@holdfast/testkit";

import { bulk, bytes, put, removal, remove, row, storeContract } from "./checkpoint-store.contract.ts";
import { StoreFormatError, type CheckpointStore, type RowWrite } from "./checkpoint-store.ts";
import { SqliteStore } from "./sqlite-store.ts";
import { openStoreForWriting } from "./store-connection.ts";
import { COMPRESSED_BYTES_MIN } from "./value-compression.ts";

storeContract("the SQLite store", () => {
  const place = new TemporaryDirectory().path;
  return Promise.resolve({ open: () => SqliteStore.open({ dir: place }), dispose: () => Promise.resolve() });
});

let dir = "";
let file = "";

function contentsOf(store: CheckpointStore): unknown {
  const { length } = store.scan("objects", "", "~", 100_000);
  return [store.appliedPosition(), length, store.countInvocations(), store.completedBytes()];
}

describe("the SQLite store", () => {
  beforeEach(() => {
    dir = new TemporaryDirectory().path;
    file = join(dir, "checkpoint.db");
  });

  it("finds every row as soon as it is opened, whether or not its key filter is loaded", async (t) => {
    t.mock.timers.enable({ apis: ["setTimeout"] });
    {
      await using store = await SqliteStore.open({ dir });
      await store.commit(bulk("old", 5_000, 10), 1);
    }
    await using store = await SqliteStore.open({ dir });
    const missing = (prefix: string, count: number): number =>
      bulk(prefix, count, 1).filter(({ key }) => store.get("objects", key) === undefined).length;
    assert.deepEqual([missing("old", 5_000), missing("new", 500)], [0, 500]);
    await store.commit(bulk("new", 500, 10), 2);
    for (let round = 0; round < 8; round++) {
      assert.deepEqual([missing("old", 5_000), missing("new", 500), missing("none", 500)], [0, 0, 500]);
      // The store reads a thousand keys every 10 ms.
      t.mock.timers.tick(10);
    }
  });

  it("rejects a commit on a full disk, stays unchanged, and accepts a later commit", async () => {
    await using store = await SqliteStore.open({ dir, fileBytesMax: 1_100_000 });
    await store.commit([...bulk("a", 100, 3000), row("inv_1", { completedAt: 1, size: 7 })], 1);
    const before = contentsOf(store);
    const tooMuch = [remove("invocations", "inv_1"), row("inv_2", {}), ...bulk("b", 1000, 3000)];
    await assert.rejects(store.commit(tooMuch, 2), /Cannot commit to the store .*checkpoint\.db: .*full/);
    assert.deepEqual(contentsOf(store), before);
    assert.deepEqual(store.get("invocations", "inv_1"), bytes("inv_1"));

    await store.commit([put("objects", "a", "1")], 3);
    assert.equal(store.appliedPosition(), 3);
    const cleared = removal("a", 100);
    await store.commit([...cleared, ...bulk("c", 200, 3000)], 4);
    assert.equal(store.scan("objects", "c/", "c0", 1000).length, 200);
  });

  it("continues after a commit that failed in its thread", async () => {
    await using store = await SqliteStore.open({ dir });
    await store.commit([put("objects", "a", "1")], 1);
    const unknown = { table: "bogus", key: "a", value: bytes("x") } as unknown as RowWrite;
    await assert.rejects(store.commit([put("objects", "a", "2"), unknown], 2), /no table bogus/);
    assert.deepEqual(store.get("objects", "a"), bytes("1"));
    await store.commit([put("objects", "b", "3")], 3);
    assert.deepEqual(store.get("objects", "a"), bytes("1"));
    assert.deepEqual(store.get("objects", "b"), bytes("3"));
  });

  it("empties its write-ahead log after moving it, because replaying a damaged one would restore old pages", async () => {
    await using store = await SqliteStore.open({ dir });
    await store.commit(bulk("a", 5_000, 4_000), 1);
    await store.commit([], 2);
    assert.ok(statSync(`${file}-wal`).size < 100_000, String(statSync(`${file}-wal`).size));
  });

  it("yields to the event loop between the slices of a large commit", async () => {
    await using store = await SqliteStore.open({ dir });
    let turn = 0;
    const count = (): void => {
      turn += 1;
      immediate = setImmediate(count);
    };
    let immediate = setImmediate(count);
    const seen = new Set<number>();
    const writes = PackedCheckpointWrites.of(bulk("a", 10_000, 500));
    const blocks = [...writes.blocks()];
    writes.blocks = function* () {
      for (const block of blocks) {
        seen.add(turn);
        yield block;
      }
    };
    await store.commit(writes, 1);
    clearImmediate(immediate);
    assert.ok(seen.size >= 10, `${seen.size} turns`);
  });

  it("syncs every commit, and disables SQLite's automatic checkpoints of the write-ahead log", async () => {
    await (await SqliteStore.open({ dir })).close();
    const database = openStoreForWriting(file);
    const setting = (name: string): unknown =>
      Object.values(database.prepare(`PRAGMA ${name}`).get() ?? {})[0];
    assert.equal(setting("journal_mode"), "wal");
    assert.equal(setting("synchronous"), 2);
    assert.equal(setting("fullfsync"), 1);
    assert.equal(setting("wal_autocheckpoint"), 0);
    database.close();
  });

  it("is readable only by its owner", { skip: process.platform === "win32" }, async () => {
    await using store = await SqliteStore.open({ dir });
    await store.commit([put("objects", "a", "1")], 1);
    for (const name of [file, `${file}-wal`, `${file}-shm`]) assert.equal(statSync(name).mode & 0o777, 0o600);
  });

  it("creates its directory, and treats an empty file as a new store", async () => {
    const inner = join(dir, "a", "b");
    await using store = await SqliteStore.open({ dir: inner });
    assert.equal(store.appliedPosition(), 0);
    writeFileSync(file, "");
    await using other = await SqliteStore.open({ dir });
    assert.equal(other.appliedPosition(), 0);
  });

  it("rejects a chunk whose invocation does not exist", async () => {
    await using store = await SqliteStore.open({ dir });
    await assert.rejects(
      store.commit([put("journal", "inv_1/000000000", "x")], 1),
      /the invocation does not exist/,
    );
    await assert.rejects(store.commit([put("journal", "inv_1", "x")], 1), /Invalid journal chunk key/);
    await store.commit([put("journal", "inv_1/000000000", "x"), row("inv_1", {})], 1);
  });

  it("does not expose a deleted invocation's journal to a new invocation", async () => {
    await using store = await SqliteStore.open({ dir });
    await store.commit([row("inv_1", {}), put("journal", "inv_1/000000000", "left behind")], 1);
    await store.commit([remove("invocations", "inv_1")], 2);
    await store.commit([row("inv_2", {})], 3);
    assert.equal(store.get("journal", "inv_2/000000000"), undefined);
  });

  for (const format of [2, 12]) {
    it(`rejects the unknown format ${format} with StoreFormatError, and changes nothing`, async () => {
      await (await SqliteStore.open({ dir })).close();
      const database = new DatabaseSync(file);
      database.exec(`PRAGMA user_version = ${format}`);
      await assert.rejects(SqliteStore.open({ dir }), (error) => {
        assert.ok(error instanceof StoreFormatError);
        assert.match(error.message, new RegExp(`format ${format},`));
        return true;
      });
      assert.equal(database.prepare("PRAGMA user_version").get()?.["user_version"], format);
      database.close();
    });
  }

  it("rejects a file that is not a store with StoreFormatError", async () => {
    const refused = async (): Promise<void> => {
      await assert.rejects(
        SqliteStore.open({ dir }),
        (error) => error instanceof StoreFormatError && /not a Holdfast store/.test(error.message),
      );
      rmSync(file);
    };
    writeFileSync(file, "something else, and long enough to be looked at closely\n".repeat(100));
    await refused();
    const foreign = new DatabaseSync(file);
    foreign.exec("CREATE TABLE mine (a); PRAGMA user_version = 1");
    foreign.close();
    await refused();
    const other = new DatabaseSync(file);
    other.exec("PRAGMA application_id = 77; PRAGMA user_version = 1");
    other.close();
    await refused();
  });

  it("includes compressed values in text searches, and keeps searching after a failure in the thread", async () => {
    await using store = await SqliteStore.open({ dir });
    const long = new Uint8Array(COMPRESSED_BYTES_MIN);
    const write = (id: string, value: Uint8Array): RowWrite => ({ ...row(id, {}), value });
    await store.commit(
      [write("inv_long", long), write("inv_with", bytes("a needle")), write("inv_without", bytes("hay"))],
      1,
    );
    const query = { order: "newest", limit: 10, containing: ["needle"] } as const;
    const found = await store.searchInvocations(query);
    assert.deepEqual(found.map(({ id }) => id).toSorted(), ["inv_long", "inv_with"]);
    await assert.rejects(store.searchInvocations({ ...query, limit: "x" as unknown as number }));
    assert.equal((await store.searchInvocations(query)).length, 2);
  });

  it("returns the same results whether few or many rows match the filters", async () => {
    const ended = (index: number): RowWrite =>
      row(`inv_${String(index).padStart(4, "0")}`, {
        status: "completed",
        createdAt: 10_000 + index,
        completedAt: 10_000 + index + ((index * 7) % 3_000),
      });
    await using store = await SqliteStore.open({ dir });
    await store.commit(
      Array.from({ length: 3_000 }, (_, index) => ended(index)),
      1,
    );
    for (const [few, many] of [
      [2_900, 5],
      [2_000, 1_000],
    ] as const) {
      for (const limit of [few, many]) {
        const slow = store.findInvocations({ order: "newest", longerThan: limit, limit: 500 });
        const late = store.findInvocations({ order: "longest", createdAfter: 10_000 + limit, limit: 500 });
        assert.deepEqual(
          [slow.length, late.length],
          [Math.min(500, 2_999 - limit), Math.min(500, 2_999 - limit)],
        );
        assert.deepEqual(
          slow.map(({ columns }) => columns.createdAt),
          slow.map(({ columns }) => columns.createdAt).toSorted((a, b) => b - a),
        );
        const durations = late.map(({ columns }) => (columns.completedAt ?? 0) - columns.createdAt);
        assert.deepEqual(
          durations,
          durations.toSorted((a, b) => b - a),
        );
      }
    }
  });

  it("uses an index for each kind of search", async () => {
    await using store = await SqliteStore.open({ dir });
    await store.commit([row("inv_1", { key: "k" })], 1);
    const database = new DatabaseSync(file, { readOnly: true });
    const plan = (sql: string): string =>
      database
        .prepare(`EXPLAIN QUERY PLAN ${sql}`)
        .all()
        .map(({ detail }) => String(detail))
        .join();
    const select = "SELECT rowid FROM invocations INDEXED BY";
    assert.match(
      plan(`${select} invocations_by_time WHERE group_id = 1 ORDER BY created_at DESC, id LIMIT 5`),
      /^SEARCH .*group_id=\?\),USE TEMP B-TREE FOR LAST TERM OF ORDER BY$/,
    );
    assert.match(
      plan(`${select} invocations_by_duration WHERE group_id = 1 AND duration IS NOT NULL
        AND (duration, created_at) <= (5, 6) ORDER BY duration DESC, created_at DESC, id LIMIT 5`),
      /^SEARCH .*group_id=\? AND duration>\? AND \(duration,created_at\)<\(\?,\?\)\),USE TEMP B-TREE FOR LAST TERM OF ORDER BY$/,
    );
    assert.match(
      plan(
        `${select} invocations_by_key WHERE key <> '' AND group_id = 1 AND key = 'k' ORDER BY created_at, id`,
      ),
      /^SEARCH .*key=\? AND group_id=\?\),USE TEMP B-TREE FOR LAST TERM OF ORDER BY$/,
    );
    assert.match(
      plan(
        `${select} invocations_by_expiry WHERE expires_at IS NOT NULL AND expires_at <= 5 ORDER BY expires_at, id`,
      ),
      /^SEARCH .*expires_at<\?\),USE TEMP B-TREE FOR LAST TERM OF ORDER BY$/,
    );
    database.close();
  });
});

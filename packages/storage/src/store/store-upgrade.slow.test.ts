import assert from "node:assert/strict";
import fs, { copyFileSync, readdirSync, readFileSync, statSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { beforeEach, describe, it } from "node:test";

import { needsLinux, TemporaryDirectory } from "@holdfast/testkit";

import { StoreCorruptError, StoreUpgradeError } from "./checkpoint-store.ts";
import { SqliteStore } from "./sqlite-store.ts";
import { makeFormat3Store } from "./testing/format-3-store.ts";

const QUIET = { throwIfNoEntry: false } as const;

describe("a store of format 3", () => {
  let dir = "";
  let file = "";

  beforeEach(() => {
    dir = new TemporaryDirectory().path;
    file = join(dir, "checkpoint.db");
    makeFormat3Store(file, 300);
  });

  async function assertUnchanged(work: () => Promise<unknown>): Promise<void> {
    const before = readFileSync(file);
    await work();
    assert.deepEqual(readdirSync(dir), ["checkpoint.db"]);
    assert.deepEqual(contentsOf(file), contentsOf(before));
  }

  /** Returns the file without its header, in which SQLite keeps a change counter. */
  function contentsOf(from: string | Buffer): unknown {
    return (typeof from === "string" ? readFileSync(from) : from).subarray(100);
  }

  it("is migrated when it is opened, with every row and its result", async () => {
    const notices: string[] = [];
    await using store = await SqliteStore.open({ dir, onNotice: (notice) => notices.push(notice) });
    const counts = store.countInvocations();
    assert.equal(
      counts.reduce((sum, { count }) => sum + count, 0),
      301 * 4,
    );
    for (const { status, result } of counts) assert.equal(result, status === "completed" ? "success" : "");
    const longest = store.findInvocations({ order: "longest", limit: 10_000 });
    assert.equal(longest.length, 301 * 2);
    assert.match(notices.join("\n"), /from format 3.*\nUpgraded .* to format 11/);
    assert.ok(readdirSync(dir).every((name) => !name.includes("upgrade")));
  });

  it("keeps SQLite's temporary sort files in the data directory", async () => {
    const database = new DatabaseSync(":memory:");
    const folders: unknown[] = [];
    const onNotice = (): void => {
      folders.push(database.prepare("PRAGMA temp_store_directory").get()?.["temp_store_directory"]);
    };
    await (await SqliteStore.open({ dir, onNotice })).close();
    assert.deepEqual(folders, [dir, undefined]);
    database.close();
  });

  it(
    "is closed before it is replaced on Windows, after the new one was synced",
    { skip: needsLinux("/proc") },
    async (t) => {
      const { renameSync } = fs;
      t.mock.property(process, "platform", "win32");
      const sync = t.mock.method(fs, "fsyncSync");
      const rename = t.mock.method(fs, "renameSync", (from: string, to: string) => {
        const open = readdirSync("/proc/self/fd").filter(
          (fd) => statSync(`/proc/self/fd/${fd}`, QUIET)?.ino === ino,
        );
        assert.deepEqual([open, sync.mock.callCount()], [[], 1]);
        renameSync(from, to);
      });
      const { ino } = statSync(file);
      syncBuiltinESMExports();
      await (await SqliteStore.open({ dir })).close();
      assert.equal(rename.mock.callCount(), 1);
      t.mock.restoreAll();
      syncBuiltinESMExports();
    },
  );

  it("is left unchanged on a full disk, and the error states how much space is needed", async () => {
    await assertUnchanged(() =>
      assert.rejects(
        SqliteStore.open({ dir, fileBytesMax: 200_000 }),
        (error) =>
          error instanceof StoreUpgradeError &&
          /from format 3 to format 11: the disk is full. The upgrade requires about \d+ MiB/.test(
            error.message,
          ),
      ),
    );
    await (await SqliteStore.open({ dir })).close();
  });

  it("is left unchanged while another connection reads it", async () => {
    const reader = new DatabaseSync(file, { readOnly: true });
    reader.exec("BEGIN; SELECT * FROM store");
    await assert.rejects(SqliteStore.open({ dir }), /another process is reading it/);
    reader.close();
    await (await SqliteStore.open({ dir })).close();
  });

  for (const [what, sql] of [
    ["a changed invocation", "UPDATE invocations SET size = size + 1 WHERE number = 700"],
    ["a missing invocation", "DELETE FROM invocations WHERE number = 700"],
    ["a changed journal", "UPDATE journal SET value = x'00' WHERE place = 700 << 30"],
    ["a changed object", "UPDATE objects SET value = x'00'"],
    ["changed counts", "UPDATE invocation_counts SET count = count + 1"],
    ["another schema", "CREATE TABLE other (a)"],
  ] as const) {
    it(`is not migrated if it has ${what}`, async () => {
      const database = new DatabaseSync(file);
      database.exec(`${sql}; PRAGMA journal_mode = DELETE`);
      database.close();
      await assertUnchanged(() => assert.rejects(SqliteStore.open({ dir }), StoreCorruptError));
    });
  }
});

for (const format of [5, 6, 7, 8, 9, 10])
  describe(`a store of format ${format}`, () => {
    let dir = "";
    let file = "";

    beforeEach(() => {
      dir = new TemporaryDirectory().path;
      file = join(dir, "checkpoint.db");
      copyFileSync(new URL(`../fixtures/data-format-${format}-busy/checkpoint.db`, import.meta.url), file);
    });

    function formatOf(path: string): unknown {
      using database = new DatabaseSync(path);
      return database.prepare("PRAGMA user_version").get()?.["user_version"];
    }

    it("gets the current format number in place, with a single notice", async () => {
      const before = { ino: statSync(file).ino, pages: readFileSync(file).subarray(100) };
      const notices: string[] = [];
      const options = { dir, onNotice: (notice: string) => notices.push(notice) };
      await (await SqliteStore.open(options)).close();
      await (await SqliteStore.open(options)).close();
      assert.equal(formatOf(file), 11);
      assert.deepEqual({ ino: statSync(file).ino, pages: readFileSync(file).subarray(100) }, before);
      assert.deepEqual(notices, [`Upgraded ${file} to format 11. Older versions of Holdfast cannot open it`]);
    });

    it("has the new number on disk as soon as it is open, even while another connection reads it", async () => {
      using reader = new DatabaseSync(file, { readOnly: true });
      reader.exec("BEGIN; SELECT * FROM store");
      await using _store = await SqliteStore.open({ dir });
      using crashed = new TemporaryDirectory();
      for (const name of ["checkpoint.db", "checkpoint.db-wal"])
        copyFileSync(join(dir, name), crashed.file(name));
      assert.equal(formatOf(crashed.file("checkpoint.db")), 11);
    });

    it("keeps its format number if it is damaged", async () => {
      const database = new DatabaseSync(file);
      database.exec("UPDATE invocations SET size = size + 1");
      database.close();
      await assert.rejects(SqliteStore.open({ dir }), StoreCorruptError);
      assert.equal(formatOf(file), format);
    });
  });

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { test } from "node:test";

import { temporaryDirectory } from "@holdfast/testkit";

import { SqliteStore } from "./sqlite-store.ts";
import { StoreRows } from "./store-rows.ts";
import { put } from "./store.contract.ts";
import { StoreCorruptError } from "./store.ts";

test("a damaged key makes no object read as missing", async (t) => {
  const dir = temporaryDirectory(t);
  const path = join(dir, "checkpoint.db");
  const keys = Array.from({ length: 20 }, (_, index) => `key-${10 + index}-${"x".repeat(500)}`);
  {
    await using store = await SqliteStore.open({ dir });
    await store.commit(
      keys.map((key) => put("objects", key, "value")),
      1,
    );
  }
  const intact = readFileSync(path, "latin1");
  for (const damaged of keys) {
    for (const letter of ["a", "z"]) {
      writeFileSync(path, intact.replaceAll(damaged, letter + damaged.slice(1)), "latin1");
      using database = new DatabaseSync(path);
      const rows = new StoreRows(database, path);
      assert.throws(() => rows.get("objects", damaged), StoreCorruptError);
      for (const key of keys) {
        try {
          assert.ok(rows.get("objects", key));
        } catch (error) {
          if (!(error instanceof StoreCorruptError)) throw error;
        }
      }
    }
  }
  // The key filter must not bypass the check.
  await using store = await SqliteStore.open({ dir, checkedBytesMax: 0 });
  const onDamaged = t.mock.fn();
  store.onDamaged(onDamaged);
  assert.equal(onDamaged.mock.callCount(), 1);
  assert.throws(() => store.get("objects", keys.at(-1)), StoreCorruptError);
});

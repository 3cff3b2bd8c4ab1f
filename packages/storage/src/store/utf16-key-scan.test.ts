import assert from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { test } from "node:test";

import * as fc from "fast-check";

import { KEY_VALUE_TABLES } from "./checkpoint-store.ts";
import { rowChecksum } from "./row-checksum.ts";
import { StoreRowReader } from "./store-rows.ts";
import { scanKeysInUtf16Order } from "./utf16-key-scan.ts";

test("a scan selects and orders keys by UTF-16 code units", async () => {
  using database = new DatabaseSync(":memory:");
  database.exec("CREATE TABLE invocations (number, id); CREATE TABLE journal (place, value, checksum)");
  for (const table of KEY_VALUE_TABLES)
    database.exec(`CREATE TABLE ${table} (key TEXT PRIMARY KEY, value, checksum)`);
  const rows = new StoreRowReader(database, "store", "SELECT * FROM invocations i");
  const insert = database.prepare("INSERT INTO objects VALUES (?, ?, ?)");
  const value = Uint8Array.of(1);
  const unit = fc.constantFrom("\u0000", "a", "\ud7ff", "\ue000", "\uffff", "\u{10000}", "\u{10ffff}");
  const text = fc.string({ unit, maxLength: 4 });
  const stored = fc.uniqueArray(text, { maxLength: 60, size: "max" });
  await fc.assert(
    fc.property(stored, text, text, fc.nat(40), (keys, from, to, limit) => {
      database.exec("DELETE FROM objects");
      for (const key of keys) insert.run(key, value, rowChecksum("objects", key, value));
      const expected = keys.filter((key) => key >= from && key < to).sort();
      const found = rows.scan("objects", from, to, limit).map(([key]) => key);
      assert.deepEqual(found, expected.slice(0, limit));
    }),
    { numRuns: 1_000 },
  );
});

test("the number of queries of a scan does not depend on the length of the keys", () => {
  const queriesFor = (length: number): number => {
    const run = "\uff11".repeat(length);
    const keys = [`a${run}`, `b${run}\u{1f600}${run}`, `b${run}\uff12`, `c${run}`];
    const stored = keys.map((key) => Buffer.from(key)).sort((a, b) => a.compare(b));
    let queries = 0;
    const read: Parameters<typeof scanKeysInUtf16Order>[0] = (from, to, order) => {
      queries++;
      const found = stored.filter((key) => key.compare(from) >= 0 && key.compare(to) < 0);
      return (order === "DESC" ? found.toReversed() : found).map((key) => [key.toString(), key] as const);
    };
    for (const [index, from] of keys.entries())
      assert.deepEqual(
        scanKeysInUtf16Order(read, from, "d", 10).map(([key]) => key),
        keys.slice(index),
      );
    return queries;
  };
  assert.equal(queriesFor(100), queriesFor(1));
});

import assert from "node:assert/strict";
import { test } from "node:test";

import { Tables } from "../tables/tables.ts";
import { MemoryRows } from "../testing/memory-rows.ts";
import { QuiescedPartitionRows } from "./quiesced-rows.ts";

test("a prefix scan returns every stored key, whichever character follows the prefix", () => {
  const keys = ["a", "\u{1F600}", "\u{10FFFF}", "\uFF01", "\uFFFF"].map((name) => `streams/${name}`);
  const stored = new MemoryRows();
  stored.commit([...keys, "streams0"].map((key) => ({ table: "meta", key, value: Uint8Array.of(1) })));
  const rows = new QuiescedPartitionRows(stored, new Tables(new MemoryRows()));
  assert.deepEqual(
    Array.from(rows.all("meta", "streams/"), ([key]) => key),
    keys,
  );
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { gzipSync, zstdCompressSync } from "node:zlib";

import { ordersJson } from "./orders.ts";

const BYTES = 64 * 1024;

test("a document has the requested length, survives a JSON round trip and compresses by a factor of 4 to 6", () => {
  for (let seed = 0; seed < 8; seed++) {
    const text = ordersJson(BYTES, seed);
    assert.equal(Buffer.byteLength(text), BYTES);
    assert.equal(JSON.stringify(JSON.parse(text)), text);
    for (const compress of [gzipSync, zstdCompressSync]) {
      const times = BYTES / compress(text).length;
      assert.ok(times >= 4 && times <= 6, `${times}`);
    }
  }
});

test("the same seed produces the same document, and different seeds produce different ones", () => {
  assert.equal(ordersJson(BYTES, 1), ordersJson(BYTES, 1));
  assert.notEqual(ordersJson(BYTES, 1), ordersJson(BYTES, 2));
});

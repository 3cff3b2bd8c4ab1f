import assert from "node:assert/strict";
import { test } from "node:test";

import { SentItems } from "./sent-items.ts";

test("returns the items in order, in batches of one address and limited size", () => {
  const sent = new SentItems();
  const add = (key, ...texts) =>
    sent.add(
      { key, scope: "", retentionMs: 0, bytesMax: 0 },
      texts.map((text) => Buffer.from(text)),
    );
  add("a", "1", "");
  add("a", "234", "5");
  add("b", "6");
  add("a", "78");
  const shown = sent
    .batches(4)
    .map(({ address, items }) => [address.key, ...items.map((item) => Buffer.from(item).toString())]);
  assert.deepEqual(shown, [
    ["a", "1", "", "234"],
    ["a", "5"],
    ["b", "6"],
    ["a", "78"],
  ]);
});

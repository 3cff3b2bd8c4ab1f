import assert from "node:assert/strict";
import { test } from "node:test";

import { SentStreamItems } from "./sent-stream-items.ts";

test("returns the items in order, in batches of one address and limited size", () => {
  const sent = new SentStreamItems();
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

test("returns items of any size unchanged", () => {
  const sent = new SentStreamItems();
  const sizes = [0, 1, 2, 0, 9, 5_000, 4_096, 1, 70_000, 0, 3, 4_093, 4_097];
  const items = sizes.map((size, index) => new Uint8Array(size).fill(index + 1));
  for (const item of items) sent.add({ key: "a", scope: "", retentionMs: 0, bytesMax: 0 }, [item]);
  assert.deepEqual(
    sent.batches(10_000).flatMap((batch) => batch.items),
    items,
  );
});

import assert from "node:assert/strict";
import { test } from "node:test";

import { inferTagPaths } from "./tag-paths.ts";

const CASES = [
  [
    (order) => ({ a: order.customer.id, b: order.items[0]["s k u"] }),
    { a: "$.customer.id", b: '$.items[0]["s k u"]' },
  ],
  [(customer) => ({ customer }), { customer: "$" }],
  [({ id, to }) => ({ a: String(id), b: `${to?.id ?? "nobody"}` }), { a: "$.id", b: "$.to.id" }],
  [
    ({ id, mail }) => ({ id, a: mail.split("@")[1], b: `x-${id}`, c: "same" }),
    { id: "$.id", a: null, b: null, c: null },
  ],
  // The selected field depends on the input, so no path is certain.
  [({ kind, a, b }) => ({ who: kind === "x" ? a : b }), { who: null }],
  [({ sum, a, b }) => ({ who: sum > 100 ? sum : (a ?? b), b }), { who: null, b: null }],
  [(order) => ({ who: order.mail.includes("@") ? order.a : order.b }), { who: null }],
  [(order) => ({ who: "a" in order ? order.a : order.b }), { who: null }],
  [(order) => ({ ...order }), {}],
  [([first]) => ({ first }), {}],
];

test("finds the paths that a function selects, and never guesses", () => {
  for (const [tags, paths] of CASES) assert.deepEqual(inferTagPaths(tags, "it"), paths);
});

test("rejects invalid tag names at definition time", () => {
  assert.throws(() => inferTagPaths((id) => ({ "a b": id }), "it"), /Invalid tag name "a b" in it/);
  const many = (id) => Object.fromEntries(Array.from({ length: 17 }, (_, index) => [`t${index}`, id]));
  assert.throws(() => inferTagPaths(many, "it"), /17 tags, but the limit is 16/);
});

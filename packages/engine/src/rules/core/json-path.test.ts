import assert from "node:assert/strict";
import { test } from "node:test";

import { formatJsonPath, formatTagFilter, parseJsonPath, parseTagFilter } from "@holdfast/protocol";
import * as fc from "fast-check";

import { extractTagValueAtPath } from "./json-path.ts";

const pick = (text, path) => extractTagValueAtPath(new TextEncoder().encode(text), parseJsonPath(path));

/** Yields every path in a value, together with the value at that path. */
function* placesIn(value, path = []) {
  yield [path, value];
  if (typeof value === "object" && value !== null)
    for (const [name, inner] of Object.entries(value)) yield* placesIn(inner, [...path, name]);
}

test("finds the same value at every path as a parser does", async () => {
  await fc.assert(
    fc.property(
      fc.jsonValue({ stringUnit: "grapheme", maxDepth: 4 }),
      fc.constantFrom(0, 2),
      (value, spaces) => {
        for (const [path, inner] of placesIn(value)) {
          const expected = typeof inner === "object" || inner === "" ? undefined : String(inner);
          assert.equal(pick(JSON.stringify(value, null, spaces), formatJsonPath(path)), expected);
        }
      },
    ),
  );
});

test("keeps the digits of numbers, and returns dates and bigints as strings", () => {
  assert.equal(pick('{"\\u0069d":9007199254740993}', "id"), "9007199254740993");
  assert.equal(pick('{"id":{"$bigint":"5"}}', "id"), "5");
  assert.equal(pick('[{"$date":"2030-01-01T00:00:00.000Z"}]', "[0]"), "2030-01-01T00:00:00.000Z");
  assert.equal(pick('{"idx":1,"a":{"id":2}}', "id"), undefined);
});

test("accepts arbitrary bytes", async () => {
  const pieces = fc.array(fc.constantFrom("{", "}", "[", "]", '"a"', '"', "\\", ":", ",", "1", " ", "é"));
  await fc.assert(
    fc.property(
      pieces,
      fc.constantFrom("$", "a", "a[1].a", "[2]"),
      (all, path) => void pick(all.join(""), path),
    ),
  );
});

test("a path selects exactly one value, and a tag filter can contain any value", async () => {
  for (const path of ["", "$..a", "$.a[*]", "a[", "$.a[?(@.b)]", "a b"])
    assert.equal(parseJsonPath(path), undefined, path);
  const value = fc.string({ minLength: 1, unit: fc.constantFrom("a", ",", "\\", "=", "\n") });
  await fc.assert(
    fc.property(value, value, (a, b) =>
      assert.deepEqual(parseTagFilter(formatTagFilter({ a, b })), { a, b }),
    ),
  );
  for (const filter of ["", "a", "a=1,2", "a=1,a=2", "=1"])
    assert.equal(parseTagFilter(filter), undefined, filter);
});

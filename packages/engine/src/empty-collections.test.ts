import assert from "node:assert/strict";
import { test } from "node:test";

import { AssertionFailedError } from "./assert.ts";
import { EMPTY_MAP, EMPTY_SET, withEntry, withMember } from "./empty-collections.ts";

test("the first addition creates a collection, and later ones modify it in place", () => {
  const map = withEntry(EMPTY_MAP, "a", 1);
  const set = withMember(EMPTY_SET, 1);
  assert.equal(withEntry(map, "b", 2), map);
  assert.equal(withMember(set, 2), set);
  assert.deepEqual([map.size, set.size, EMPTY_MAP.size, EMPTY_SET.size], [2, 2, 0, 0]);
});

test("the shared collections reject additions", () => {
  assert.throws(() => (EMPTY_MAP as Map<string, number>).set("a", 1), AssertionFailedError);
  assert.throws(() => (EMPTY_SET as Set<number>).add(1), AssertionFailedError);
});

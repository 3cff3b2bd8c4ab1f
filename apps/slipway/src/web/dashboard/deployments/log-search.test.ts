import assert from "node:assert/strict";
import { it } from "node:test";

import { firstErrorIn, matchesOf } from "./log-search.ts";

it("finds the first error of several tools, and skips lines that report zero errors", () => {
  const before = ["> build", "found 0 errors", "Compiled with no errors"];
  for (const line of [
    "src/main.ts(3,7): error TS2322: Type 'string' is not assignable",
    "npm ERR! missing script: build",
    "panic: runtime error: index out of range",
    "Traceback (most recent call last):",
    "TypeError: Cannot read properties of undefined (reading 'price')",
    "sh: 1: vite: not found",
  ])
    assert.equal(firstErrorIn([...before, line, "error: a later one"]), 3, line);
  assert.equal(firstErrorIn(before), undefined);
});

it("searches lines case-insensitively", () => {
  const lines = ["Listening on 3000", "GET /", "listening again"];
  assert.deepEqual(matchesOf(lines, "LISTEN"), [0, 2]);
  assert.deepEqual(matchesOf(lines, ""), [0, 1, 2]);
});

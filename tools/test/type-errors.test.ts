import assert from "node:assert/strict";
import { test } from "node:test";

import { distinctErrors } from "./type-errors.ts";

test("an error that several projects report is printed once, with its explanation", () => {
  const shared = (union) =>
    `src/a.ts(3,7): error TS2322: Not assignable to '${union}'.\n  Property 'b' is missing.`;
  const own = "src/a.ts(4,7): error TS2304: Cannot find name 'c'.";
  const reports = new Map([
    ["one", `${shared("1 | 2")}\n`],
    ["two", `${shared("2 | 1")}\n${own}\n`],
  ]);
  assert.deepEqual(distinctErrors(reports), [shared("1 | 2"), own]);
});

test("a failure without a source location names its project", () => {
  const reports = new Map([
    ["one", "error TS18003: No inputs were found."],
    ["two", ""],
  ]);
  assert.deepEqual(distinctErrors(reports), [
    "one: error TS18003: No inputs were found.",
    "two: the compiler exited without output",
  ]);
});

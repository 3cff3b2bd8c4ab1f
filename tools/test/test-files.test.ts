import assert from "node:assert/strict";
import { test } from "node:test";

import { phaseOf } from "./file-kinds.ts";
import { groupUnitFiles } from "./test-files.ts";

const filesOf = (workspace: string, count: number): string[] =>
  Array.from({ length: count }, (_, index) => `${workspace}/src/${index}.test.ts`);

test("every unit test file runs once, and a large workspace is split evenly", () => {
  const [small, large] = [filesOf("packages/small", 3), filesOf("packages/large", 161)];
  const groups = groupUnitFiles([...small, ...large]);
  assert.deepEqual(groups.flat(), [...large, ...small]);
  assert.deepEqual(
    groups.map(({ length }) => length),
    [54, 54, 53, 3],
  );
});

test("the suffix of a file selects its phase", () => {
  const names = [
    "slow.test.ts",
    "a.process.test.ts",
    "a.slow.test.ts",
    "a.slow.process.test.ts",
    "a.long.test.ts",
    "a.slow.ts",
  ];
  assert.deepEqual(names.map(phaseOf), ["unit", "process", "slow", "slow", "long", undefined]);
});

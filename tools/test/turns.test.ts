import assert from "node:assert/strict";
import { test } from "node:test";

import { listSourceFiles } from "../source-files.ts";
import { isInTurn, readTurn, TURNS, turnOf } from "./turns.ts";

const slow = listSourceFiles().filter((path) => /\.(long|build)\.test\.ts$/.test(path));
const turnsOf = (path) => [1, 2, 3, 4, 5].filter((turn) => isInTurn(path, turn));

test("a slow file runs in the turn that names it, and in all if none does", () => {
  for (const [index, beginnings] of TURNS.entries()) {
    for (const beginning of beginnings) {
      const within = TURNS.flat().filter((other) => other !== beginning && other.startsWith(beginning));
      const named = slow.filter(
        (path) => path.startsWith(beginning) && !within.some((other) => path.startsWith(other)),
      );
      assert.notEqual(named.length, 0, `tools/test/turns.ts names ${beginning}, where there is no slow test`);
      for (const path of named) assert.deepEqual(turnsOf(path), [index + 1], `two turns name ${path}`);
    }
  }
  assert.deepEqual(turnsOf("packages/new/src/new.long.test.ts"), [1, 2, 3, 4, 5]);
});

test("the packed product is tested in every turn", () => {
  const path = "packages/cli/src/init/supported-nodes.build.test.ts";
  assert.ok(slow.includes(path));
  assert.deepEqual(turnsOf(path), [1, 2, 3, 4, 5]);
});

test("commits have all five turns", () => {
  const commits = ["00000000ff", "00000001ff", "00000002ff", "00000003ff", "00000004ff", "ffffffffff"];
  assert.deepEqual(commits.map(turnOf), [1, 2, 3, 4, 5, 1]);
});

test("there are no other turns", () => {
  assert.equal(readTurn("5"), 5);
  for (const text of ["", "0", "6", "1.5", "all"]) assert.equal(readTurn(text), undefined, text);
});

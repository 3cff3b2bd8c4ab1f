import assert from "node:assert/strict";
import { test } from "node:test";

import { listSourceFiles } from "../source-files.ts";
import { ALWAYS_RUN, areaOf, AREAS, isInAreas } from "./areas.ts";
import { BUDGET_MINUTES, describeSelection, LIMIT_MINUTES, selectAreas } from "./selection.ts";

const files = listSourceFiles();
const longTests = files.filter((path) => /\.(long|build)\.test\.ts$/.test(path));
const namesOf = (areas) => Array.from(areas, ({ name }) => name);
const minutesOf = ({ selected }) => [...selected.keys()].reduce((sum, { minutes }) => sum + minutes, 0);
const rotations = Array.from({ length: AREAS.length * 5 }, (_, rotation) => rotation);
const everyArea = AREAS.map(({ paths }) => paths[0]);

test("every source file and long test has an area, and every area has a long test", () => {
  const sources = files.filter((path) => /^(packages|apps|sdks)\/.*\.(tsx?|go)$/.test(path));
  for (const path of [...sources, ...longTests]) assert.ok(areaOf(path), `tools/test/areas.ts lacks ${path}`);
  for (const area of AREAS)
    assert.ok(
      longTests.some((path) => areaOf(path) === area),
      `${area.name} has no long test`,
    );
});

test("every path in the area table exists", () => {
  for (const prefix of [...ALWAYS_RUN, ...AREAS.flatMap(({ paths, dependsOn }) => [...paths, ...dependsOn])])
    assert.ok(
      files.some((path) => path.startsWith(prefix)),
      `tools/test/areas.ts names ${prefix}`,
    );
});

test("the packed product is tested with every selection", () => {
  const path = "packages/cli/src/init/supported-nodes.build.test.ts";
  assert.ok(longTests.includes(path));
  assert.equal(isInAreas(path, []), true);
});

test("a change in one area runs that area within the budget, regardless of earlier commits", () => {
  for (const area of AREAS) {
    for (const rotation of rotations) {
      const selection = selectAreas({ changes: [[area.paths[0]], everyArea], rotation });
      assert.ok(selection.selected.has(area), area.name);
      assert.ok(minutesOf(selection) <= BUDGET_MINUTES, describeSelection(selection));
    }
  }
});

test("a change to the shared UI package runs the console and Slipway tests", () => {
  for (const rotation of rotations) {
    const { selected } = selectAreas({ changes: [["packages/ui/src/layout/app-shell.tsx"]], rotation });
    assert.deepEqual(namesOf(selected.keys()).slice(0, 2), ["console", "slipway"]);
  }
});

test("the rotation reaches every area and every shard, even in a busy repository", () => {
  const reached = new Set();
  for (const rotation of rotations) {
    const { selected, shard } = selectAreas({ changes: [["README.md"], everyArea], rotation });
    for (const { name } of selected.keys()) reached.add(`${name} ${shard}`);
  }
  assert.equal(reached.size, AREAS.length * 5);
});

test("dependent areas take priority over earlier commits, which take priority over further rotation", () => {
  const area = (name, dependsOn = []) => ({ name, minutes: 5, paths: [`${name}/`], dependsOn });
  const areas = [area("a"), area("b"), area("c"), area("d", ["c/"]), area("e"), area("f")];
  const selection = selectAreas({ changes: [["c/x"], ["f/x"], ["e/x"]], rotation: 0 }, areas);
  assert.deepEqual(namesOf(selection.selected.keys()), ["c", "a", "d", "f"]);
  assert.deepEqual(namesOf(selection.omitted), ["e"]);
  assert.match(describeSelection(selection), /over the time budget: npm run test:long -- --area e$/);
});

test("a commit that changes everything stays within the limit, and the omitted areas are listed", () => {
  const selection = selectAreas({ changes: [everyArea], rotation: 0 });
  assert.ok(minutesOf(selection) > BUDGET_MINUTES);
  assert.ok(minutesOf(selection) <= LIMIT_MINUTES + BUDGET_MINUTES / 2);
  assert.equal(selection.selected.size + selection.omitted.length, AREAS.length);
});

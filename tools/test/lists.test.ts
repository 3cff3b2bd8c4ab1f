// Checks the lists of areas, gate files, programs and skips against each other and against the repository.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { listSourceFiles, ROOT } from "../source-files.ts";
import { areaOf, AREAS } from "./areas.ts";
import { readDurations } from "./durations.ts";
import { kindOf } from "./file-kinds.ts";
import { FULL_RUN_AREAS, GATE_FILES } from "./gate.ts";
import { HEAVY_FILES } from "./heavy-files.ts";
import { expectedMinutes, PART_AREAS, PART_MINUTES_MAX, partOf, PARTS } from "./parts.ts";
import { isPermittedSkip, PERMITTED_SKIPS } from "./permitted-skips.ts";
import { DECLARED_INPUTS } from "./record/inputs.ts";
import { PROGRAM_USERS, requiredPrograms } from "./required-programs.ts";
import { SHARED_PROCESSES } from "./shared-processes.ts";

const files = listSourceFiles();
const longTests = files.filter((path) => /\.(long|build)\.test\.ts$/.test(path));
const areaNames = AREAS.map(({ name }) => name);

test("every source file and long test has an area, and every area has a long test", () => {
  const sources = files.filter((path) => /^(packages|apps|e2e|sdks)\/.*\.(tsx?|go)$/.test(path));
  for (const path of [...sources, ...longTests]) assert.ok(areaOf(path), `tools/test/areas.ts lacks ${path}`);
  assert.deepEqual(new Set(longTests.map((path) => areaOf(path).name)), new Set(areaNames));
});

test("every listed path and area exists", () => {
  for (const { paths = [], areas = [] } of [...AREAS, ...Object.values(PROGRAM_USERS)]) {
    for (const prefix of paths)
      assert.ok(
        files.some((path) => path.startsWith(prefix)),
        prefix,
      );
    for (const name of areas) assert.ok(areaNames.includes(name), name);
  }
});

test("the lists of heavy files, shared processes and declared inputs name long tests", () => {
  for (const prefix of [...HEAVY_FILES, ...SHARED_PROCESSES.flat(), ...Object.keys(DECLARED_INPUTS)])
    assert.ok(
      longTests.some((path) => path.startsWith(prefix)),
      prefix,
    );
});

test("every test belongs to one part of the full run, and no part is expected to exceed its limit", () => {
  assert.deepEqual(Object.values(PART_AREAS).flat().toSorted(), areaNames.toSorted());
  const parts = Map.groupBy(files.filter(kindOf), partOf);
  assert.deepEqual(new Set(parts.keys()), new Set(PARTS));
  for (const [part, tests] of parts) {
    const minutes = expectedMinutes(tests, readDurations());
    assert.ok(
      minutes <= PART_MINUTES_MAX,
      `The part ${part} takes ${minutes} minutes. Move an area to another part.`,
    );
  }
});

test("the gate lists existing long tests, each once", () => {
  assert.deepEqual(
    GATE_FILES.toSorted(),
    longTests.filter((path) => GATE_FILES.includes(path)),
  );
});

test("every area either has a file in the gate or is listed as belonging only to the full run", () => {
  const sampled = new Set(GATE_FILES.map((path) => areaOf(path).name));
  assert.deepEqual(FULL_RUN_AREAS.toSorted(), areaNames.filter((name) => !sampled.has(name)).toSorted());
});

test("a run requires only the programs of its files", () => {
  assert.deepEqual(requiredPrograms(["tools/platforms/arm64.long.test.ts"]), ["qemu"]);
  assert.deepEqual(requiredPrograms(["packages/console/src/quick.test.ts"]), []);
  assert.ok(requiredPrograms(["packages/console/src/console.long.test.ts"]).includes("chromium"));
});

test("the installation script knows every program", () => {
  const script = readFileSync(join(ROOT, ".ci/install"), "utf8");
  const known = [...script.matchAll(/^ {4}([\w| -]+)\)/gm)].flatMap(([, names]) => names.split(" | "));
  assert.deepEqual(new Set(known), new Set(["git", "npm-packages", ...requiredPrograms(files)]));
});

test("a skip is permitted only in its file and for its reason", () => {
  for (const { file, reason } of PERMITTED_SKIPS) {
    assert.ok(files.includes(file), file);
    assert.equal(isPermittedSkip(file, reason), true);
    assert.equal(isPermittedSkip(file, "needs Go"), false);
    assert.equal(isPermittedSkip("other.test.ts", reason), false);
  }
});

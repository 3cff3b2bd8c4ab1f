import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { temporaryDirectory } from "@holdfast/testkit";

import { carriedFrom, carryResults } from "./carry.ts";
import { withResults } from "./evidence.ts";
import { Fingerprints } from "./fingerprints.ts";
import { RunRecord } from "./run-record.ts";

const NAMES = ["affected", "edited", "fails", "fails-later", "flaky", "kept", "omitted", "reads"];
const TESTS = NAMES.map((name) => `${name}.test.ts`);

const CANDIDATE = new Map([...TESTS, "page.md", "server.ts"].map((path) => [path, "1"]));
const EDITED = new Map([...CANDIDATE, ["edited.test.ts", "2"], ["page.md", "2"]]);
const FIXED = new Map([...EDITED, ["server.ts", "2"]]);

function carriedRecord(t) {
  const recordPath = join(temporaryDirectory(t), "record");
  const open = (files) => new RunRecord(recordPath, new Fingerprints(files, "full"));
  const append = (commit, files, failures = [], reads = []) =>
    open(commit).append({ files, seconds: 1, skips: [], failures, tests: [], reads });
  append(CANDIDATE, ["affected.test.ts", "edited.test.ts", "fails-later.test.ts", "kept.test.ts"]);
  append(CANDIDATE, ["fails.test.ts"], ["lost"]);
  append(CANDIDATE, ["flaky.test.ts"], ["lost"]);
  append(CANDIDATE, ["flaky.test.ts"]);
  append(CANDIDATE, ["reads.test.ts"], [], ["page.md"]);
  // This pass belongs neither to the candidate nor to the fix.
  append(EDITED, ["edited.test.ts"]);
  append(FIXED, ["fails-later.test.ts"], ["lost"]);
  const fixed = { recordPath, depth: "full", tests: TESTS, affected: ["affected."] };
  const carry = (candidate, candidateFiles, files) =>
    carryResults({ ...fixed, candidate, candidateFiles, files });
  assert.equal(carry("aaa1111", CANDIDATE, FIXED), 1);
  return { recordPath, open, carry };
}

test("only a pass of an unaffected test with unchanged inputs and no failure is carried", (t) => {
  const { open, carry } = carriedRecord(t);
  assert.deepEqual(
    open(FIXED).remaining(TESTS),
    TESTS.filter((path) => path !== "kept.test.ts"),
  );
  assert.equal(carry("aaa1111", CANDIDATE, FIXED), 0);
});

test("a result keeps its first candidate through an export and a second fix", (t) => {
  const { recordPath, open, carry } = carriedRecord(t);
  writeFileSync(recordPath, open(FIXED).export());
  const fixedAgain = new Map([...FIXED, ["server.ts", "3"]]);
  assert.equal(carry("bbb2222", FIXED, fixedAgain), 1);
  assert.equal(carriedFrom(open(fixedAgain).latest("kept.test.ts", "passed")), "aaa1111");
});

test("the evidence page names the candidate of a carried result", (t) => {
  const tested = { commit: "bbb2222", version: "1.2.3", depth: "full", date: "2030-01-02", tests: TESTS };
  const row = "| Kills | [Test](../../kept.test.ts) | `.ci/run cli` | Not run on this release |";
  const page = withResults(row, carriedRecord(t).open(FIXED), tested);
  assert.match(page, /cli` \| Passed on `aaa1111` \|/);
  assert.match(page, /1 passed, 1 failed, and 6 did not run/);
  assert.match(page, /were not repeated after a fix: 1 on `aaa1111`/);
});

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { temporaryDirectory } from "@holdfast/testkit";

import { carriedFrom, carryResults } from "./carry.ts";
import { withResults } from "./evidence.ts";
import { Fingerprints } from "./fingerprints.ts";
import { RunRecord } from "./run-record.ts";

const TESTS = ["affected", "edited", "fails", "flaky", "kept", "omitted", "reads"].map(
  (name) => `${name}.test.ts`,
);
const UNAFFECTED = TESTS.filter((path) => path !== "affected.test.ts");

const commit = (changes) =>
  new Map(
    Object.entries({ ...Object.fromEntries(TESTS.map((path) => [path, "1"])), "page.md": "1", ...changes }),
  );
const CANDIDATE = commit({ "server.ts": "1" });
const FIXED = commit({ "server.ts": "2", "edited.test.ts": "2", "page.md": "2" });

function carriedRecord(t) {
  const recordPath = join(temporaryDirectory(t), "record");
  const open = (files) => new RunRecord(recordPath, new Fingerprints(files, "full"));
  const append = (files, failures = [], reads = []) =>
    open(CANDIDATE).append({ files, seconds: 1, skips: [], failures, tests: [], reads });
  append(["affected.test.ts", "edited.test.ts", "kept.test.ts"]);
  append(["fails.test.ts"], ["lost"]);
  append(["flaky.test.ts"], ["lost"]);
  append(["flaky.test.ts"]);
  append(["reads.test.ts"], [], ["page.md"]);
  const carry = (earlierCommit, earlierFiles, files) =>
    carryResults({ recordPath, depth: "full", earlierCommit, earlierFiles, files, tests: UNAFFECTED });
  assert.equal(carry("aaa1111", CANDIDATE, FIXED), 1);
  return { recordPath, open, carry };
}

test("only a pass of an unaffected test with unchanged inputs is carried", (t) => {
  const { open, carry } = carriedRecord(t);
  assert.deepEqual(
    open(FIXED).remaining(TESTS),
    TESTS.filter((path) => path !== "kept.test.ts"),
  );
  assert.equal(carry("aaa1111", CANDIDATE, FIXED), 0);
});

test("a result keeps the commit that it ran on through an export and a second fix", (t) => {
  const { recordPath, open, carry } = carriedRecord(t);
  writeFileSync(recordPath, open(FIXED).export());
  const fixedAgain = new Map([...FIXED, ["server.ts", "3"]]);
  assert.equal(carry("bbb2222", FIXED, fixedAgain), 1);
  assert.equal(carriedFrom(open(fixedAgain).latest("kept.test.ts", "passed")), "aaa1111");
});

test("the evidence page names the commit that a carried result ran on", (t) => {
  const tested = { commit: "bbb2222", version: "1.2.3", depth: "full", date: "2030-01-02", tests: TESTS };
  const row = "| Kills | [Test](../../kept.test.ts) | `.ci/run cli` | Not run on this release |";
  const page = withResults(row, carriedRecord(t).open(FIXED), tested);
  assert.match(page, /cli` \| Passed on `aaa1111` \|/);
  assert.match(page, /1 passed, 0 failed, and 6 did not run/);
  assert.match(page, /These passed on an earlier commit: 1 on `aaa1111`/);
});

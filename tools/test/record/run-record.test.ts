import assert from "node:assert/strict";
import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { temporaryDirectory } from "@holdfast/testkit";

import { Fingerprints } from "./fingerprints.ts";
import { FILE_NAMES } from "./inputs.ts";
import { parseRuns, RunRecord } from "./run-record.ts";

const [A, B, C] = ["a.test.ts", "b.test.ts", "ä.test.ts"];
const GO = "tools/go/integration.long.test.ts";
const SEEDED_BUGS = "packages/simulator/src/mutants/mutation-testing.long.test.ts";
const TESTS = [A, B, C, GO, SEEDED_BUGS];
const PAGES = Array.from({ length: 20 }, (_, index) => `docs/guides/${index}.md`);
const FILES = [...TESTS, ...PAGES, "sdks/go/a_test.go", "server.ts", "testing/harness.ts"];

const passed = (files, reads = []) => ({ files, seconds: 1, skips: [], failures: [], tests: [], reads });
const failed = (files, reads) => ({ ...passed(files, reads), failures: ["lost\nstack"], logs: "/logs" });

/** Returns a function that opens one record for a commit in which these files are changed or added. */
function recordIn(t) {
  const path = join(temporaryDirectory(t), "record");
  const open = (changed = [], depth = "full") => {
    const files = new Map([...FILES.map((file) => [file, "old"]), ...changed.map((file) => [file, "new"])]);
    return new RunRecord(path, new Fingerprints(files, depth));
  };
  return { path, open };
}

test("a change repeats only the tests that depend on it", (t) => {
  const { open } = recordIn(t);
  open().append(passed([A], [PAGES[0]]));
  open().append(passed([B], [FILE_NAMES]));
  open().append(passed([C], PAGES.slice(2)));
  open().append(passed([GO]));
  open().append(passed([SEEDED_BUGS]));
  const repeated = (file) => open([file]).remaining(TESTS);
  assert.deepEqual(open().remaining(TESTS), []);
  assert.deepEqual(repeated(A), [A]);
  assert.deepEqual(repeated(PAGES[0]), [A, C]);
  assert.deepEqual(repeated(PAGES[2]), [C]);
  assert.deepEqual(repeated("docs/start/new.md"), [B]);
  assert.deepEqual(repeated("new.test.ts"), [B]);
  assert.deepEqual(repeated("sdks/go/a_test.go"), [GO]);
  for (const shared of [
    "server.ts",
    "testing/harness.ts",
    "a.contract.ts",
    "sdks/go/integration/starter/a_test.go",
  ])
    assert.deepEqual(repeated(shared), [A, B, C, GO], shared);
  assert.deepEqual(repeated("packages/simulator/src/run.ts"), TESTS);
  assert.deepEqual(open([], "sample").remaining(TESTS), TESTS);
});

test("a changed file keeps the results of the other files of its process, unless they read it", (t) => {
  const { open } = recordIn(t);
  open().append(passed([A, B, C], [C]));
  assert.deepEqual(open([A]).remaining([A, B, C]), [A]);
  assert.deepEqual(open([C]).remaining([A, B, C]), [A, B, C]);
});

test("a failure counts after a pass, until a file or an input of its process changes", (t) => {
  const { open } = recordIn(t);
  open().append(failed([A, B], [PAGES[0]]));
  assert.deepEqual(open().remaining([A, B]), [A, B]);
  open().append(passed([A, B]));
  assert.match(open().unrepeatedFailures([A, B]).join(), /^lost \(logs in \/logs\)\nFLAKY[^\n]*$/);
  assert.deepEqual(open([B]).unrepeatedFailures([A, B]), []);
  assert.deepEqual(open([PAGES[0]]).unrepeatedFailures([A, B]), []);
});

test("a fix in the product clears a failure of the seeded bugs", (t) => {
  const { open } = recordIn(t);
  open().append(failed([SEEDED_BUGS]));
  assert.ok(open().latest(SEEDED_BUGS, "failed"));
  assert.equal(open(["server.ts"]).latest(SEEDED_BUGS, "failed"), undefined);
});

test("a later pass replaces a skip, but not a failure next to a permitted skip", (t) => {
  const record = recordIn(t).open();
  record.append({ ...failed([A]), tests: [{ kind: "skip" }] });
  record.append({ ...failed([B]), skips: ["permitted"], tests: [{ kind: "skip" }, { kind: "fail" }] });
  assert.deepEqual(record.remaining([A, B]), [A, B]);
  record.append(passed([A, B]));
  assert.deepEqual(record.unrepeatedFailures([A]), []);
  assert.equal(record.unrepeatedFailures([B]).length, 1);
});

test("a truncated line loses no other result, and never hides a changed input", (t) => {
  const { path, open } = recordIn(t);
  open().append(passed([A]));
  const start = readFileSync(path).length;
  open().append(passed([B], PAGES.slice(0, 2)));
  const complete = readFileSync(path);
  for (let end = start; end < complete.length; end++) {
    writeFileSync(path, complete.subarray(0, end));
    open().append(passed([C]));
    assert.deepEqual(open([PAGES[1]]).remaining([A, B, C]), [B]);
  }
  assert.deepEqual(open().remaining([A, B, C]), []);
});

test("an export has the valid passes and failures, and survives quoting and Windows line endings", (t) => {
  const [source, target] = [recordIn(t), recordIn(t)];
  source.open(["server.ts"]).append(passed([C]));
  source.open().append(failed([A]));
  source.open().append(passed([A, B], [PAGES[0]]));
  const text = source.open().export();
  assert.equal(parseRuns(text).length, 2);
  appendFileSync(target.path, `\uFEFFThe results:\r\n${text.replaceAll(/^(.+)\n/gm, "> $1\r\n")}`);
  assert.deepEqual(target.open().remaining([A, B, C]), [C]);
  assert.equal(target.open().unrepeatedFailures([A]).length, 1);
  assert.equal(target.open().export(), text);
});

import assert from "node:assert/strict";
import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { temporaryDirectory } from "@holdfast/testkit";

import { RunRecord } from "./run-record.ts";

const IDENTITY = { tree: "one", depth: "sample" };
const passed = (...files) => ({ files, seconds: 1, passed: 1, skips: [], failures: [], tests: [] });

test("a recorded result counts only for its tree and depth", (t) => {
  const path = join(temporaryDirectory(t), "record");
  new RunRecord(path, IDENTITY).append(passed("a", "b"));
  const open = (change) => new RunRecord(path, { ...IDENTITY, ...change });
  assert.deepEqual(open({}).remaining(["a", "b", "c"]), ["c"]);
  assert.equal(open({}).passedRuns(["a", "b", "c"]).length, 1);
  assert.deepEqual(open({ tree: "two" }).remaining(["a"]), ["a"]);
  assert.deepEqual(open({ depth: "full" }).remaining(["a"]), ["a"]);
});

test("an incomplete last line of a record loses no other result", (t) => {
  const path = join(temporaryDirectory(t), "record");
  new RunRecord(path, IDENTITY).append(passed("ä"));
  appendFileSync(path, '{"tree":"one","depth":"sample","result":"passed","files":["b"]');
  new RunRecord(path, IDENTITY).append(passed("c"));
  assert.deepEqual(new RunRecord(path, IDENTITY).remaining(["ä", "b", "c"]), ["b"]);
});

test("a complete last line of a record counts without its newline", (t) => {
  const path = join(temporaryDirectory(t), "record");
  appendFileSync(path, JSON.stringify({ ...IDENTITY, result: "failed", files: ["a"], failures: ["lost"] }));
  new RunRecord(path, IDENTITY).append(passed("a"));
  assert.equal(new RunRecord(path, IDENTITY).unrepeatedFailures(["a"]).length, 1);
});

test("a later pass replaces a skip, but not a failure", (t) => {
  const record = new RunRecord(join(temporaryDirectory(t), "record"), IDENTITY);
  record.append({ ...passed("a"), failures: ["needs Go"], tests: [{ kind: "skip" }] });
  record.append({
    ...passed("b"),
    failures: ["lost"],
    skips: ["permitted"],
    tests: [{ kind: "skip" }, { kind: "fail" }],
  });
  assert.deepEqual(record.remaining(["a", "b"]), ["a", "b"]);
  record.append(passed("a", "b"));
  assert.deepEqual(record.unrepeatedFailures(["a"]), []);
  assert.match(record.unrepeatedFailures(["b"]).join(), /^lost\nFLAKY/);
});

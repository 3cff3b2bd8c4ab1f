import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";

import { TemporaryDirectory } from "@holdfast/testkit";

import { runNode } from "./run-command.ts";
import { parseReport, testArguments } from "./test-process.ts";

test("unit tests run without promise tracking, and an uncaught error still fails its test", async () => {
  using directory = new TemporaryDirectory();
  const [file, events] = [directory.file("uncaught.test.ts"), directory.file("events.jsonl")];
  writeFileSync(
    file,
    `import assert from "node:assert/strict";
    import { it } from "node:test";
    import { setImmediate as tick } from "node:timers/promises";
    it("rejects", async () => { await tick(); Promise.reject(new Error("lost rejection")); await tick(); });
    it("throws", async () => { await tick(); setImmediate(() => { throw new Error("lost exception"); }); await tick(); });
    it("is untracked", () => assert.deepEqual(Object.getOwnPropertySymbols(Promise.resolve()), []));`,
  );
  const { exitCode, output } = await runNode(testArguments([file], events, 180_000), 180_000);
  assert.equal(exitCode, 1, output);
  const [rejects, throws, untracked] = parseReport(readFileSync(events, "utf8"));
  assert.deepEqual([rejects.kind, throws.kind, untracked.kind], ["fail", "fail", "pass"]);
  assert.match(rejects.error, /lost rejection/);
  assert.match(throws.error, /lost exception/);
});

import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";

import { runNode } from "./run-command.ts";
import { hangs, parseReport, runningTests, testArguments } from "./test-process.ts";

test("a test that blocks its process is identified by name after the process is killed", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "holdfast-blocked-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const file = join(folder, "blocks.test.mjs");
  writeFileSync(
    file,
    `import { describe, it } from "node:test";
    describe("a loop", () => {
      it("ends", () => {});
      it("does not end", () => { for (;;); });
    });`,
  );
  const events = join(folder, "events.jsonl");
  const isBlocked = () => runningTests(events).some((name) => name.endsWith("a loop > does not end"));
  const outcome = await runNode(testArguments([file], events, 60_000), 60_000, {
    hangs: isBlocked,
    graceMs: 0,
  });
  assert.equal(outcome.timedOut, true, outcome.output);
  assert.equal(isBlocked(), true);
});

test("a process of any kind hangs if it outlives its tests, but only a quick one if a test takes long", (t) => {
  const folder = mkdtempSync(join(tmpdir(), "holdfast-hangs-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const events = join(folder, "events.jsonl");
  const hanging = (running, minutes) => {
    const changedAt = new Date(Date.now() - minutes * 60_000);
    writeFileSync(`${events}.running`, running);
    utimesSync(`${events}.running`, changedAt, changedAt);
    return ["unit", "process", "long", "build"].filter((kind) => hangs([`a.${kind}.test.ts`], events));
  };
  assert.deepEqual(hanging("\n", 0), []);
  assert.deepEqual(hanging("\n", 6), ["unit", "process"]);
  assert.deepEqual(hanging("\n", 16), ["unit", "process", "long", "build"]);
  assert.deepEqual(hanging("a test", 16), ["unit", "process"]);
});

test("a file that throws after declaring a test is reported as failed", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "holdfast-throws-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const [file, events] = [join(folder, "throws.test.mjs"), join(folder, "events.jsonl")];
  writeFileSync(
    file,
    'import { it } from "node:test"; it("passes", () => {}); throw new Error("bad fixture");',
  );
  await runNode(testArguments([file], events, 60_000), 60_000);
  const [passed, failed, ...rest] = parseReport(readFileSync(events, "utf8"));
  assert.deepEqual([passed.kind, failed.kind, failed.file, rest], ["pass", "fail", file, []]);
  assert.match(failed.error, /bad fixture/);
});

/** The whole benchmark at its smallest: one scenario, Holdfast alone. That it runs and counts right, not how fast it is. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

import { Child, temporaryDirectory } from "@holdfast/testkit";

import { figuresOf } from "./report/results.ts";
import { readResults } from "./report/write-report.ts";

const PROGRAM = fileURLToPath(new URL("main.ts", import.meta.url));

test("a run has figures; one that is interrupted keeps them, and says what is missing", async (t) => {
  const json = join(temporaryDirectory(t), "results.json");
  const words = ["--contenders", "holdfast", "--only", "steps-10,stored", "--quick", "--rounds", "1"];
  const args = [PROGRAM, ...words, "--duration", "100", "--json", json];
  await using run = new Child({ command: process.execPath, args });
  await run.says(/steps-10, 1 connection: workflow of 10 durable steps/);
  run.signal("SIGTERM");
  const { code, stderr } = await run.ended;
  assert.equal(code, 143);
  assert.match(
    stderr,
    /The run ended early\. Not measured: .*stored @ 50\. The others are in .*results\.json/,
  );
  const { scenarios, missing = [], generator, floor } = readResults(json);
  assert.ok(generator.perSecond > 0 && floor.samples > 0);
  assert.ok((figuresOf(scenarios[0]?.holdfast)?.median ?? 0) > 0);
  assert.ok(missing.includes("stored @ 50"));
});

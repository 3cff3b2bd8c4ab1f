/**
 * Smoke tests of the whole benchmark, with small scenarios and Holdfast only. They check that the benchmark runs and counts
 * correctly, not its speed.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

import { Child, temporaryDirectory } from "@holdfast/testkit";

import { figuresOf } from "./report/results.ts";
import { readResults } from "./report/write-report.ts";

const PROGRAM = fileURLToPath(new URL("main.ts", import.meta.url));
const SCALING = fileURLToPath(new URL("partitions/scaling.ts", import.meta.url));
const STEADY_STATE = fileURLToPath(new URL("steady-state/main.ts", import.meta.url));
const SOAK = fileURLToPath(new URL("soak/main.ts", import.meta.url));

test("a run produces results, and an interrupted run keeps them and lists the missing scenarios", async (t) => {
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
  const { scenarios, missing = [], generator, floor, loopbackOnly } = readResults(json);
  assert.equal(loopbackOnly, !stderr.includes("The contenders can reach the network"));
  assert.ok(generator.perSecond > 0 && floor.samples > 0);
  assert.ok((figuresOf(scenarios[0]?.holdfast)?.median ?? 0) > 0);
  assert.ok(missing.includes("stored @ 50"));
});

test("the scaling benchmark counts the appends of both setups", async () => {
  const sizes = ["--rounds", "1", "--workflows", "300", "--warm-up", "300"];
  await using run = new Child({
    command: process.execPath,
    args: [SCALING, "--only", "partitions-local", ...sizes],
  });
  const { code, stdout } = await run.ended;
  assert.equal(code, 0);
  assert.match(stdout, /^\| Appends \| [1-9][^|]+\| [1-9]/m);
});

test("every stall scenario completes and verifies its work", async (t) => {
  const json = join(temporaryDirectory(t), "results.json");
  const args = [PROGRAM, "--only", "stall", "--quick", "--stall-percent", "1", "--json", json];
  await using run = new Child({ command: process.execPath, args });
  assert.equal((await run.ended).code, 0);
  const { scenarios } = readResults(json);
  assert.equal(scenarios.length, 7);
  for (const { name, holdfast } of scenarios)
    assert.ok((figuresOf(holdfast)?.median ?? 0) > 0, `${name}: ${JSON.stringify(holdfast)}`);
});

test("the streams and chat scenarios complete and verify their work", async (t) => {
  const json = join(temporaryDirectory(t), "results.json");
  const args = [PROGRAM, "--only", "streams,chat", "--quick", "--json", json];
  await using run = new Child({ command: process.execPath, args });
  assert.equal((await run.ended).code, 0);
  const { scenarios } = readResults(json);
  assert.equal(scenarios.length, 3);
  for (const { name, holdfast } of scenarios)
    assert.ok((figuresOf(holdfast)?.median ?? 0) > 0, `${name}: ${JSON.stringify(holdfast)}`);
  for (const { holdfast } of scenarios.slice(0, 2)) assert.equal(figuresOf(holdfast)?.extra?.["lost"], 0);
});

test("every growth scenario completes, and counts bytes at both sizes", async (t) => {
  const json = join(temporaryDirectory(t), "results.json");
  const args = [PROGRAM, "--only", "growth", "--contenders", "holdfast", "--quick", "--json", json];
  await using run = new Child({ command: process.execPath, args });
  assert.equal((await run.ended).code, 0);
  const { scenarios } = readResults(json);
  assert.equal(scenarios.length, 5);
  for (const { name, holdfast = { failed: "no outcome" } } of scenarios) {
    if ("absent" in holdfast) {
      t.skip(holdfast.absent);
      continue;
    }
    const { bytesAtTenth = 0, bytes = 0 } = figuresOf(holdfast)?.extra ?? {};
    assert.ok(bytesAtTenth > 0 && bytes > 0, `${name}: ${JSON.stringify(holdfast)}`);
  }
});

test("the steady-state benchmark charges checkpoints and expiry to their setup", async () => {
  const args = [STEADY_STATE, "--only", "steps-10", "--expiry", "--rounds", "1", "--percent", "2"];
  await using run = new Child({ command: process.execPath, args });
  const { code, stdout } = await run.ended;
  assert.equal(code, 0);
  assert.match(stdout, /^\| Server: main thread \| [1-9][^|]+\| [1-9]/m);
  assert.match(stdout, /^\| Store writes \(bytes\) \| [1-9][^|]+\| [1-9]/m);
});

test("the soak completes every order, and samples the resources", async () => {
  await using run = new Child({ command: process.execPath, args: [SOAK, "--seconds", "15", "--rate", "4"] });
  const { stdout, stderr } = await run.ended;
  assert.match(stdout, /^6\d orders in 15 seconds$/m, stderr);
  assert.match(stdout, /^\| Server: descriptors( \| [1-9][\d.]+){3} \| (Level|Growing) \|$/m);
});

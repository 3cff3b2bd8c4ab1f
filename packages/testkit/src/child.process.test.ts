import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

import { Child } from "./child.ts";
import { isRunning } from "./is-running.ts";
import { until } from "./until.ts";

const PARENT = fileURLToPath(new URL("testing/parent-program.ts", import.meta.url));

for (const signal of ["SIGHUP", "SIGINT", "SIGTERM"] as const) {
  test(`a program terminated by ${signal} leaves no process or directory behind`, async (t) => {
    if (process.platform !== "linux") return t.skip("descendants are found in /proc");
    await using parent = new Child({ command: process.execPath, args: [PARENT] });
    const { pids, directory } = await parent.line("what it started", (line) => JSON.parse(line));
    assert.ok(pids.every(isRunning) && existsSync(directory));
    parent.signal(signal);
    await parent.exited;
    await until(() => !pids.some(isRunning));
    assert.ok(!existsSync(directory));
  });
}

test("a process's output can be awaited, and its exit is reported with its output", async () => {
  const program = 'console.log("one\\ntwo"); console.error("three"); process.exitCode = 3';
  await using child = new Child({ command: process.execPath, args: ["-e", program] });
  assert.equal(await child.line("a long line", (line) => (line === "two" ? line : undefined)), "two");
  await child.says(/three/);
  await assert.rejects(
    child.says(/four/),
    /exited \(exit code 3\) before it printed \/four\/\none\ntwo\nthree/,
  );
  assert.deepEqual(await child.ended, { code: 3, signal: null, stdout: "one\ntwo\n", stderr: "three\n" });
});

test("a missing program fails immediately", async () => {
  await using child = new Child({ command: "/no/such/program", args: [] });
  await assert.rejects(child.says(/anything/), /ENOENT/);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

import { Child, isRunning, TemporaryDirectory, until } from "@holdfast/testkit";

const PROGRAM = fileURLToPath(new URL("testing/orphan-program.ts", import.meta.url));

test("a query does not outlive an engine that is killed", async (t) => {
  const dir = new TemporaryDirectory().path;
  await using engine = new Child({ command: process.execPath, args: [PROGRAM, dir] });
  const pid = await engine.line("the id of the query's process", Number);
  assert.ok(pid > 1);
  t.after(() => isRunning(pid) && process.kill(pid, "SIGKILL"));
  assert.ok(isRunning(pid));
  // Do not use `kill`, which would also kill the query process.
  engine.signal("SIGKILL");
  await engine.exited;
  // The query would run for an hour, so the process exits only if it detects the engine's death.
  await until(() => !isRunning(pid));
});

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
  // Not `kill`, which would end the query too.
  engine.signal("SIGKILL");
  await engine.exited;
  // The query would go on for an hour: only a process that noticed is gone.
  await until(() => !isRunning(pid));
});

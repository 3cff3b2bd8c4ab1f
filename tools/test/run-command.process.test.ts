import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { Child, isRunning, needsPosix, temporaryDirectory, until } from "@holdfast/testkit";

import { runNode } from "./run-command.ts";

const PROGRAM = `
  import { runNode, stopChildrenOnSignal } from ${JSON.stringify(new URL("run-command.ts", import.meta.url).href)};
  stopChildrenOnSignal();
  // The child writes its process id, and reports SIGTERM instead of exiting.
  const child = "process.on('SIGTERM', () => fs.writeFileSync(process.argv[1] + '.term', '')); fs.writeFileSync(process.argv[1], String(process.pid)); setInterval(() => {}, 1000)";
  await runNode(["--eval", child, process.argv[1]], 60_000);
`;

test(
  "a runner that receives SIGTERM twice leaves no child running",
  { skip: needsPosix("signals between processes") },
  async (t) => {
    const file = join(temporaryDirectory(t), "pid");
    await using parent = new Child({
      command: process.execPath,
      args: ["--input-type=module-typescript", "--eval", PROGRAM, "--", file],
    });
    const pid = await until(() => (existsSync(file) && Number(readFileSync(file, "utf8"))) || undefined);
    parent.signal("SIGTERM");
    // The kernel coalesces pending signals, so wait until the first has been handled.
    await until(() => existsSync(`${file}.term`) || parent.exit !== undefined);
    parent.signal("SIGTERM");
    await parent.exited;
    await until(() => !isRunning(pid));
    assert.equal(parent.exit?.code, 143);
  },
);

test(
  "a hanging child can clean up before it ends",
  { skip: needsPosix("signals between processes") },
  async (t) => {
    const file = join(temporaryDirectory(t), "started");
    const program =
      "process.on('SIGTERM', () => { console.log('cleaned up'); process.exit(1); }); fs.writeFileSync(process.argv[1], ''); setInterval(() => {}, 1000)";
    const outcome = await runNode(["--eval", program, file], 600_000, { hangs: () => existsSync(file) });
    assert.deepEqual(outcome, { exitCode: 1, output: "cleaned up\n", timedOut: true });
  },
);

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { Child } from "@holdfast/testkit";

import { readSlipwayProcessInfo } from "../platform/data-lock.ts";
import { TestData } from "../testing/slipway-process.ts";

const LAUNCHER = join(import.meta.dirname, "../../bin/slipway.mjs");

test("kill -9 of the launcher stops Slipway and releases the data directory", async () => {
  await using data = new TestData();
  const args = [LAUNCHER, "serve", "--data", data.directory, "--edge-port", "0", "--control-port", "0"];
  const launcher = new Child({ command: process.execPath, args, environment: { TMPDIR: data.temporary } });
  await launcher.says(/traffic on port/);
  assert.notEqual(readSlipwayProcessInfo(data.directory).pid, launcher.pid);
  launcher.signal("SIGKILL");
  await launcher.ended; // Resolves only after Slipway exits, because Slipway holds the same output open.
  await data.start("serve").says(/traffic on port/);
});

test(
  "the process list does not show secrets from the command line",
  { skip: process.platform !== "linux" },
  async () => {
    await using data = new TestData();
    const ports = ["--edge-port", "0", "--control-port", "0"];
    const args = [LAUNCHER, "serve", "--data", data.directory, ...ports, "--token=hunter2"];
    const launcher = new Child({ command: process.execPath, args, environment: { TMPDIR: data.temporary } });
    await launcher.says(/traffic on port/);
    const lines = [launcher.pid, readSlipwayProcessInfo(data.directory).pid].map((pid) =>
      readFileSync(`/proc/${pid}/cmdline`, "utf8"),
    );
    launcher.signal("SIGTERM");
    await launcher.ended;
    assert.doesNotMatch(lines.join(), /hunter2/);
  },
);

test(
  "kill -9 of npm start also stops Slipway",
  { skip: process.platform !== "linux" && "needs /proc" },
  async () => {
    await using data = new TestData();
    const options = ["--data", data.directory, "--edge-port", "0", "--control-port", "0"];
    const args = ["--prefix", join(import.meta.dirname, "../../../.."), "start", "--", "serve", ...options];
    const npm = new Child({ command: "npm", args, environment: { TMPDIR: data.temporary } });
    await npm.says(/traffic on port/);
    process.kill(npm.pid, "SIGKILL");
    await npm.ended; // Resolves when Slipway has closed the same output.
    await data.start("serve").says(/traffic on port/);
  },
);

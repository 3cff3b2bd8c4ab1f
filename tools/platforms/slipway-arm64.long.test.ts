import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { runProgram, TemporaryDirectory } from "@holdfast/testkit";

import { ROOT } from "../source-files.ts";
import { NEEDS_QEMU, Qemu } from "./testing/qemu.ts";

test("Slipway from its tarball deploys the sample on Linux arm64", { skip: NEEDS_QEMU }, async () => {
  using work = new TemporaryDirectory();
  await runProgram(process.execPath, [join(ROOT, "tools/package/slipway/main.ts"), work.path]);
  const tarball = work.file(readdirSync(work.path)[0]);
  const directory = work.make("project");
  await runProgram("npm", ["install", "--prefix", directory, "--omit=optional", "--no-audit", tarball], {
    directory,
  });
  await using qemu = await Qemu.create();
  const options = ["--data", "data", "--once", "--edge-port", "0", "--control-port", "0"];
  assert.match(
    await qemu.run(["node_modules/slipway/bin/slipway.mjs", ...options], { directory }),
    /sample-app is live/,
  );
});

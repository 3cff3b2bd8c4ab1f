/** Tests npm's behavior in a clone whose dependencies are not installed. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { cpSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { temporaryDirectory } from "@holdfast/testkit";

import { ROOT } from "../source-files.ts";

test("packing fails if the code cannot be built, but installing the clone succeeds", (t) => {
  const clone = temporaryDirectory(t);
  for (const path of ["package.json", "tools/package", "packages/cli/bin"])
    cpSync(join(ROOT, path), join(clone, path), { recursive: true });
  const npm = (args, variables = {}) =>
    spawnSync(["npm", ...args].join(" "), {
      shell: true, // On Windows, npm is a batch file.
      cwd: clone,
      encoding: "utf8",
      env: { PATH: process.env["PATH"], HOME: clone, npm_config_update_notifier: "false", ...variables },
    });

  const packed = npm(["pack"]);
  assert.equal(packed.status, 1);
  assert.match(packed.stderr, /Run `npm ci`/);
  assert.deepEqual(
    readdirSync(clone).filter((name) => name.endsWith(".tgz")),
    [],
  );

  assert.equal(npm(["run", "postprepare"]).status, 0);
  assert.equal(npm(["run", "postprepare"], { _PACOTE_NO_PREPARE_: "a git URL" }).status, 1);
});

/**
 * Validates the manifests in deploy/kubernetes against the Kubernetes schemas. `kubernetes-validate` includes them and needs
 * no cluster.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { runProgram, TemporaryDirectory } from "@holdfast/testkit";

import { ROOT } from "../source-files.ts";

const VALIDATOR = "kubernetes-validate==1.37.0";
const MANIFESTS = join(ROOT, "deploy/kubernetes");
const hasPython = spawnSync("python3", ["-c", "import ensurepip"]).status === 0;

test(
  "the manifests are valid against the Kubernetes schemas",
  { skip: !hasPython && "needs python3 with venv" },
  async () => {
    using python = new TemporaryDirectory();
    await runProgram("python3", ["-m", "venv", python.path]);
    await runProgram(python.file("bin/pip"), ["install", "--quiet", VALIDATOR]);
    for (const name of readdirSync(MANIFESTS).filter((each) => each.endsWith(".yaml"))) {
      const said = await runProgram(python.file("bin/kubernetes-validate"), [
        "--strict",
        join(MANIFESTS, name),
      ]);
      assert.match(said, /passed for resource/);
      assert.doesNotMatch(said, /did not validate/);
    }
  },
);

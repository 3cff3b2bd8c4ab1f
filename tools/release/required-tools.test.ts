import assert from "node:assert/strict";
import { test } from "node:test";

import { temporaryDirectory } from "@holdfast/testkit";

import { describeMissingTools } from "./required-tools.ts";

test("only the missing tools of the selected artifacts are named", (t) => {
  const environment = { PATH: temporaryDirectory(t), CODESIGN_ALLOCATE: process.execPath };
  const lines = describeMissingTools(["charts", "darwin-arm64"], environment);
  assert.deepEqual(
    lines.map((line) => line.split(" ")[0]),
    ["git", "tar", "helm", "codesign"],
  );
  assert.equal(lines[2], "helm is missing, and is required for charts. Install Helm.");
});

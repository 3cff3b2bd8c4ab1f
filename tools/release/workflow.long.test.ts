import assert from "node:assert/strict";
import { test } from "node:test";

import { runProgram } from "@holdfast/testkit";

import { ROOT } from "../source-files.ts";
import { lacksTools, TOOL_VARIABLES } from "./testing/release-tools.ts";

test("actionlint accepts the workflow for GitHub Actions", { skip: lacksTools("actionlint") }, async () => {
  const options = { directory: ROOT, environment: TOOL_VARIABLES };
  assert.equal(await runProgram("actionlint", [".github/workflows/test.yml"], options), "");
});

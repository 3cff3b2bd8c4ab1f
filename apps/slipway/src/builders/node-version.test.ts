import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";

import { temporaryDirectory } from "@holdfast/testkit";

import { planBuild } from "./build-plan.ts";
import { nodeVersionWarnings } from "./node-plan.ts";

it("warns about a range only if it excludes the running major version", () => {
  const warns = (range) => nodeVersionWarnings([], range, "24.3.0").length > 0;
  const allowing = ["*", "24.x", "^24.9", ">= 18", ">24.1", "<24.5", "^20 || ^24", "18 - 24", "lts/*", ""];
  assert.deepEqual(allowing.filter(warns), []);
  const others = ["18.x", "v20.1.0", "~22.1", ">=18 <24.0.0", ">24", ">=26", "^18 || ^20", "18 - 22"];
  assert.deepEqual(others.filter(warns), others);
});

it("names the file that requests another Node version, and the running version", (t) => {
  const root = temporaryDirectory(t);
  writeFileSync(join(root, "server.js"), "");
  writeFileSync(join(root, ".nvmrc"), "v16.20.2 # old\r\n");
  assert.deepEqual(planBuild({ root, folder: "", settings: {} }).warnings, [
    `.nvmrc requests Node v16.20.2, but Slipway builds and runs applications with Node ${process.versions.node}.`,
  ]);
});

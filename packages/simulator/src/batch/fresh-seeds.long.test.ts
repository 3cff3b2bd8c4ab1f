import assert from "node:assert/strict";
import { it } from "node:test";

import { byDepth } from "@holdfast/testkit";

import { simulate } from "./simulate.ts";

const SECONDS = byDepth({ sample: 20, full: 20 * 60 });
const BASE = Date.now().toString(36);

// The record of a full run keeps only the name of a failed test, so the name includes a command that repeats the seeds, with
// time for a slower machine.
it(`fresh seeds of every kind violate no invariant (npm run sim -- --base ${BASE} --minutes 60)`, async () => {
  const problems = await simulate({ base: BASE, minutes: String(SECONDS / 60) });
  assert.ok(problems.length === 0, problems.join("\n"));
});

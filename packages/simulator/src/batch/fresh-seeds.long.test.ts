import assert from "node:assert/strict";
import { it } from "node:test";

import { byDepth } from "@holdfast/testkit";

import { simulate } from "./simulate.ts";

const SECONDS = byDepth({ sample: 20, full: 20 * 60 });

it("fresh seeds of every kind violate no invariant", async (t) => {
  const base = Date.now().toString(36);
  t.diagnostic(`base ${base}`);
  const problems = await simulate({ base, minutes: String(SECONDS / 60) });
  assert.ok(problems.length === 0, [`The batch with the base ${base} failed:`, ...problems].join("\n"));
});

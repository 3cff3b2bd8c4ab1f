import assert from "node:assert/strict";
import { test } from "node:test";

import { compactAge, compactDuration, compactPercent } from "./compact.ts";

test("a share is never rounded to none or to all", () => {
  assert.deepEqual([0, 0.000_01, 0.0025, 0.305, 0.999_99, 1].map(compactPercent), [
    "0%",
    "<0.01%",
    "0.25%",
    "30.5%",
    "99.9%",
    "100%",
  ]);
});

test("a duration has one unit", () => {
  assert.deepEqual([0.25, 118.4, 999.7, 1_500, 90_000, 8_100_000].map(compactDuration), [
    "0.25 ms",
    "118 ms",
    "1 s",
    "1.5 s",
    "1.5 min",
    "2.25 h",
  ]);
  assert.deepEqual([-5, 59_999, 119_999, 86_400_000].map(compactAge), [
    "under 1 min",
    "under 1 min",
    "1 min",
    "1 d",
  ]);
});

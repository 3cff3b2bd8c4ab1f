import assert from "node:assert/strict";
import { test } from "node:test";

import { compactPercent } from "./compact-number.ts";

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

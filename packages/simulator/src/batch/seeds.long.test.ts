import assert from "node:assert/strict";
import { it } from "node:test";

import { byDepth } from "@holdfast/testkit";

import { simulate } from "./simulate.ts";
import { SEEDS_FOR_COVERAGE } from "./summary.ts";

/** At full depth, the batch is large enough to also check coverage. */
const SEEDS = byDepth({ sample: 20, full: SEEDS_FOR_COVERAGE });

/** A fixed base, so that only a code change can alter the result. `fresh-seeds.long.test.ts` uses a new one in each run. */
const BASE = "long-day-2026-12-21";

it("fixed seeds violate no invariant", async () => {
  assert.deepEqual(await simulate({ seeds: String(SEEDS), base: BASE }), []);
});

import assert from "node:assert/strict";
import { it } from "node:test";

import { MessageType } from "@holdfast/protocol";
import { byDepth } from "@holdfast/testkit";

import { THEMES } from "../themes.ts";
import { THEME_PREFIXES } from "./rotation.ts";
import { simulate } from "./simulate.ts";
import { SEEDS_FOR_THEME } from "./summary.ts";
import { runTrapped } from "./worker.ts";

/** A fixed base, so that only a code change can alter the result. `fresh-seeds.long.test.ts` uses a new one in each run. */
const BASE = "long-day-2026-12-21";

/** Too few seeds for the batch to check coverage. */
const SEEDS = byDepth({ sample: 2, full: 10 });
/** The number of seeds within which a rare message must occur. */
const SEARCHED_SEEDS_MAX = 50;

for (const theme of THEME_PREFIXES) {
  it(`fixed seeds with the verbs of ${theme} violate no invariant`, async () => {
    assert.deepEqual(await simulate({ seeds: String(SEEDS), base: `${theme}-${BASE}` }), []);
  });
}

it("the callees theme records CancelCalls", async () => {
  for (let number = 0; number < SEARCHED_SEEDS_MAX; number++) {
    const { coverage } = await runTrapped(`callees-${BASE}-${number}`);
    if (new Map(coverage.counts().messages).has(MessageType.CancelCalls)) return;
  }
  assert.fail("No seed recorded it");
});

for (const [theme, { markers }] of Object.entries(THEMES)) {
  if (markers === undefined) continue;
  it(`the ${theme} theme reaches its markers`, async () => {
    let unreached = markers;
    for (let number = 0; number < SEEDS_FOR_THEME && unreached.length > 0; number++) {
      const seed = `${theme}-${BASE}-${number}`;
      // Without an event budget, a run ends soon after its last fault.
      const result = await runTrapped(seed, undefined, { eventBudget: 0 });
      assert.equal(result.failure, undefined, `${seed}: ${result.failure?.message}`);
      unreached = unreached.filter((marker) => !result.markers.has(marker));
    }
    assert.deepEqual(unreached, []);
  });
}

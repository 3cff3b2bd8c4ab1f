import assert from "node:assert/strict";
import { it } from "node:test";

import { SHARD, SHARDS } from "../testing/shard.ts";
import { THEMES } from "../themes.ts";
import { simulate } from "./simulate.ts";

/** Enough for the batch to judge as well whether everything was reached that there is. In a shard it judges only the verbs. */
const SEEDS = 500;

/** The same in every run, so that nothing but a change of the code decides how it ends. `npm run sim` draws fresh ones. */
const BASE = "long-day-2026-12-21";

it("fixed seeds break no invariant", async () => {
  const seeds = Math.ceil(SEEDS / SHARDS);
  const skipped = seeds * (SHARD - 1);
  assert.equal(await simulate({ seeds: String(seeds), skipped, base: BASE, write: false }), 0);
});

/** Too few for the batch to ask whether everything was reached. */
const THEME_SEEDS = 50;

// A change of the leader must not repeat a time of a schedule.
for (const theme of [...Object.keys(THEMES), "cluster-schedules"]) {
  it(`fixed seeds with the verbs of ${theme} break no invariant`, async () => {
    const seeds = Math.ceil(THEME_SEEDS / SHARDS);
    const options = {
      seeds: String(seeds),
      skipped: seeds * (SHARD - 1),
      base: `${theme}-${BASE}`,
      write: false,
    };
    assert.equal(await simulate(options), 0);
  });
}

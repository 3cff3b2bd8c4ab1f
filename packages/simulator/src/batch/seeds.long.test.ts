import assert from "node:assert/strict";
import { it } from "node:test";

import { SHARD, SHARDS } from "../testing/shard.ts";
import { simulate } from "./simulate.ts";

/** Enough seeds for the batch to also check coverage. A single shard checks only that every verb was used. */
const SEEDS = 500;

/** A fixed base, so that only a code change can alter the result. `npm run sim` uses fresh seeds. */
const BASE = "long-day-2026-12-21";

it("fixed seeds violate no invariant", async () => {
  const seeds = Math.ceil(SEEDS / SHARDS);
  const skipped = seeds * (SHARD - 1);
  assert.equal(await simulate({ seeds: String(seeds), skipped, base: BASE, write: false }), 0);
});

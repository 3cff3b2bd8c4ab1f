import assert from "node:assert/strict";
import { it } from "node:test";

import { SHARD, SHARDS } from "../testing/shard.ts";
import { compareVerdicts, problemsOf } from "./verdicts.ts";

it("the check predicts what happens to thousands of changed programs", async () => {
  const tally = await compareVerdicts(SHARDS === 1 ? "long" : `long${SHARD}`, 25_000 / SHARDS);
  assert.deepEqual(problemsOf(tally), []);
});

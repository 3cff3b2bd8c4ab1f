/** The gate omits this file, because the larger store needs tens of thousands of sequential steps to reach a checkpoint. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { postgresPrograms, temporaryDirectory } from "@holdfast/testkit";

import { NO_POSTGRES } from "../contenders/holdfast-clusters.ts";
import { CHECKPOINT_ENTRIES, measureSharedLog } from "../scenarios/growth/shared-log.ts";

const skip = postgresPrograms() === undefined && NO_POSTGRES;

test("with ten times the store, a step writes at most twice the bytes to PostgreSQL", { skip }, async (t) => {
  const measure = (storedBytes) =>
    measureSharedLog({
      directory: temporaryDirectory(t),
      storedBytes,
      checkpointEntries: CHECKPOINT_ENTRIES,
    });
  const [small, large] = [await measure(20_000_000), await measure(200_000_000)];
  t.diagnostic(JSON.stringify({ small, large }));
  assert.ok(large.bytes <= 2 * small.bytes, `the bytes per step grew from ${small.bytes} to ${large.bytes}`);
});

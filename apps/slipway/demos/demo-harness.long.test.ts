import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";

import { DemoHarness } from "./demo-harness.ts";

test("a demo's Slipway does not inherit the user's settings", async () => {
  await using harness = new DemoHarness(() => undefined);
  // Any of these would prevent Slipway from starting.
  process.env.SLIPWAY_CONFIG = join(harness.folder, "missing.json");
  process.env.SLIPWAY_DATABASE = "no address";
  process.env.SLIPWAY_STORE = "no bucket";
  await harness.start();
  assert.deepEqual(await harness.client.projects(), []);
});

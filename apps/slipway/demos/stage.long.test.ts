import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";

import { Stage } from "./stage.ts";

test("a demo's Slipway does not inherit the user's settings", async () => {
  await using stage = new Stage(() => undefined);
  // Any of these would prevent Slipway from starting.
  process.env.SLIPWAY_CONFIG = join(stage.folder, "missing.json");
  process.env.SLIPWAY_DATABASE = "no address";
  process.env.SLIPWAY_STORE = "no bucket";
  await stage.start();
  assert.deepEqual(await stage.client.projects(), []);
});

import assert from "node:assert/strict";
import { test } from "node:test";

import { object } from "@holdfast/sdk";

import { QueryHarness } from "../testing/query-harness.ts";

const MIB = 1024 * 1024;
const cart = object("cart", {
  fill: async (ctx, owner: string) => {
    ctx.state.set("note", "x".repeat(MIB) + owner);
    return true;
  },
});

test("the erasure search does not hold the searched data in memory", async (t) => {
  const harness = await QueryHarness.start(t, [cart], {
    "query.memoryBytesMax": 384 * MIB,
    "query.timeLimit": "5m",
  });
  // The state and the journals have 200 MiB, and a scan in SQLite would retain two copies.
  for (let key = 0; key < 100; key++) await harness.call(`/cart/${key}/fill`, key === 99 ? "O'Neil" : "");
  const search = "SELECT DISTINCT key FROM sys_retained_data WHERE payload_contains";
  assert.deepEqual(await harness.rows(`${search}(raw, 'O''Neil')`), [{ key: "99" }]);
  assert.deepEqual(await harness.rows(`${search}(raw, ?)`, ["O'Neil"]), [{ key: "99" }]);
});

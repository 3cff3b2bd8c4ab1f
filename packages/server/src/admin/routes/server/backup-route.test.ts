import assert from "node:assert/strict";
import { test } from "node:test";

import { withStallTimeout } from "./backup-route.ts";

const MINUTE_MS = 60_000;

async function* chunks(): AsyncGenerator<Uint8Array> {
  for (let count = 0; count < 3; count++) yield new Uint8Array(1);
}

test("a backup that is not read is aborted, and a slow reader receives all of it", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const onStalled = t.mock.fn();
  const reader = withStallTimeout(chunks(), onStalled);
  for (let count = 0; count < 3; count++) {
    assert.equal((await reader.next()).done, false);
    t.mock.timers.tick(9 * MINUTE_MS);
  }
  assert.equal(onStalled.mock.callCount(), 0);
  t.mock.timers.tick(MINUTE_MS);
  assert.equal(onStalled.mock.callCount(), 1);
  assert.equal((await reader.next()).done, true);
});

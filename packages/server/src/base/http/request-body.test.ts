import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";

import { chunkMemoryBytes, ReceiveBudget } from "./receive-budget.ts";
import { readBody } from "./request-body.ts";

test("a large body is read over several ticks, even if all of it has arrived", async () => {
  const chunks = Array.from({ length: 32 }, (_, index) => Buffer.alloc(64 * 1024, index));
  const expected = Buffer.concat(chunks);
  const req = Object.assign(Readable.from(chunks), { headers: { "transfer-encoding": "chunked" } });
  const budget = new ReceiveBudget(Infinity, "budget");
  const tick = setImmediate();
  const body = new Promise((resolve, reject) => {
    readBody(req, { bytesMax: expected.length, name: "limit", budget }, resolve, reject);
  });
  await tick;
  assert.equal(budget.bytes, 4 * chunkMemoryBytes(chunks[0]));
  assert.ok(expected.equals(await body));
  assert.equal(budget.bytes, 0);
});

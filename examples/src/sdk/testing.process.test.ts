// The tests that docs/guides/testing.md shows.

import assert from "node:assert/strict";
import { test } from "node:test";

import { createTestEngine } from "@holdfast/server/testing";

import { bank } from "./outside.ts";
import { checkout } from "./replay.ts";

const order = { id: "o1", item: "lamp", cents: 4_200 };

test("checkout completes after three days", async () => {
  await using engine = await createTestEngine({ services: [checkout], replay: "always", whenPaused: "fail" });
  const handle = await engine.send(checkout.complete, order);
  await engine.advance("2d");
  assert.equal(await handle.output(), undefined);
  await engine.advance("1d");
  assert.match(await handle.attach(), /^o1/);
});

test("a crash does not repeat the charge", async (t) => {
  const charge = t.mock.method(bank, "charge");
  await using engine = await createTestEngine({ services: [checkout] });
  const { invocationId } = await engine.send(checkout.complete, order);
  await engine.advance("1d");

  await using restarted = await engine.restart();
  await restarted.advance("2d");
  await restarted.handle(invocationId).attach();
  assert.equal(charge.mock.callCount(), 1);
});

/** Earlier releases logged an embedded engine's settings without validation. Such data must recover. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";

import { defaultApplySettings } from "@holdfast/engine";
import { event, service } from "@holdfast/sdk";

import { createTestEngine } from "./test-engine.ts";

const paid = event("paid");

for (const settings of [
  { idempotencyRetentionMs: undefined },
  { idempotencyRetentionMs: "7d", journalRetentionMs: "soon" },
  { streamRetentionMs: "7d", eventRetentionMs: "7d" },
  { retryPolicy: { maxAttempts: 50 } },
  { retryPolicy: undefined },
]) {
  test(`work continues from a log with invalid settings: ${inspect(settings)}`, async () => {
    let [charges, isDown] = [0, true];
    const shop = service("shop", {
      charge: (ctx) => {
        ctx.stream("charges").write("started");
        return ctx.run("charge", () => ++charges);
      },
      ship: async (ctx) => {
        if (isDown) throw new Error("down");
        await ctx.sleep("1s");
        return "shipped";
      },
    });
    const old = await createTestEngine({ services: [shop], log: () => {} });
    const { epoch } = old.engine.tables.meta;
    await old.engine.propose({
      kind: "engine-started",
      epoch,
      settings: { ...defaultApplySettings, ...settings },
    });
    await old.emit(paid, 1, { id: "a" });
    const { invocationId } = await old.send(shop.ship);
    await old.call(shop.charge, undefined, { idempotencyKey: "a" });

    await using engine = await old.restart();
    isDown = false;
    await engine.engine.checkpoint();
    await engine.advance("2h");
    assert.deepEqual(await engine.handle(invocationId).output(), { value: "shipped" });
    assert.equal(await engine.call(shop.charge, undefined, { idempotencyKey: "a" }), 1);
    assert.equal((await engine.emit(paid, 1, { id: "a" })).status, "PreviouslyAccepted");
  });
}

test("an event whose stored timer has the time NaN gets the current retention", async () => {
  const old = await createTestEngine({ services: [] });
  await old.emit(paid, 1, { id: "a" });
  const { timers } = old.engine.tables;
  const [[key, timer]] = timers.all();
  timers.delete(key);
  timers.insert(key.replace(/^\d+/, "NaN".padStart(16, "0")), timer);
  await old.engine.checkpoint();

  await using engine = await old.restart();
  await engine.advance("6d");
  assert.equal((await engine.emit(paid, 1, { id: "a" })).status, "PreviouslyAccepted");
  await engine.advance("2d");
  assert.equal((await engine.emit(paid, 1, { id: "a" })).status, "Accepted");
});

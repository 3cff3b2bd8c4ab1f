/** A cancel that comes long after one that the handler has caught. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { CANCELLED, start, statusOf } from "./testing/semantics-rig.ts";

describe("a second cancel", () => {
  it("ends a handler that swallowed the first, after an hour and not before, with its undo", async () => {
    let undone = 0;
    const { engine, id, outcome } = await start(async (ctx) => {
      await ctx.run("subscribe", () => {}, { undo: () => void undone++ });
      await ctx.sleep("30d").catch(() => {});
      await ctx.sleep("30d");
    });
    await using _ = engine;
    for (const wait of ["1m", "59m", "1m"]) {
      await engine.advance(wait);
      assert.equal(statusOf(engine, id), "suspended");
      await engine.handle(id).cancel();
    }
    await assert.rejects(outcome(), CANCELLED);
    assert.equal(undone, 1);
  });

  it("does not interrupt a refund that has been failing for hours", async () => {
    let isUp = false;
    const refund = () => (isUp ? "refunded" : Promise.reject(new Error("503")));
    const { engine, id, outcome } = await start((ctx) =>
      ctx.sleep("30d").catch(() => ctx.run("refund", refund, { retry: { initial: "10m", max: "10m" } })),
    );
    await using _ = engine;
    for (const wait of ["1m", "5h"]) {
      await engine.advance(wait);
      await engine.handle(id).cancel();
    }
    isUp = true;
    await engine.advance("1h");
    assert.equal(await outcome(), "refunded");
  });
});

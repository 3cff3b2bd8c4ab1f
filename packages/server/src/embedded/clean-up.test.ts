/** Clean-up and undo run to their end, once, whatever happens meanwhile. */

import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { defaultFoldSettings } from "@holdfast/engine";
import { service, type Context } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { createTestEngine } from "./test-engine.ts";
import { CANCELLED, Gate } from "./testing/semantics-rig.ts";

describe("a clean-up after a cancel", () => {
  function rental() {
    const gate = new Gate();
    const done: string[] = [];
    const depot = service("depot", {
      takeBack: async (ctx) => {
        await ctx.run("inspect", ({ signal }) => gate.pass(signal));
        await ctx.sleep("1h");
        await ctx.run("shelve", () => void done.push("shelved"));
      },
    });
    const rent = async (ctx: Context) => {
      try {
        await ctx.sleep("7d");
      } finally {
        await ctx.call(depot.takeBack);
        await ctx.run("bill", () => void done.push("billed"));
      }
    };
    const shop = service("shop", { rent });
    const agency = service("agency", { book: (ctx) => ctx.call(shop.rent) });
    return { gate, done, shop, agency, services: [depot, shop, agency] };
  }

  it("goes on through further cancels, live and after a crash", async () => {
    const { gate, done, shop, services } = rental();
    await using engine = await createTestEngine({ services });
    const handle = await engine.send(shop.rent);
    await engine.settle();
    await handle.cancel();
    await until(() => gate.arrivals === 1);
    await handle.cancel();
    gate.open();
    await engine.settle();
    await handle.cancel();
    await using next = await engine.restart();
    await next.advance("2h");
    await assert.rejects(next.handle(handle.invocationId).attach(), CANCELLED);
    assert.deepEqual([gate.arrivals, ...done], [1, "shelved", "billed"]);
  });

  it("goes on when its caller is cancelled as well", async () => {
    const { gate, done, agency, services } = rental();
    await using engine = await createTestEngine({ services });
    const caller = await engine.send(agency.book);
    await engine.settle();
    const [call] = engine.engine.tables.invocations.get(caller.invocationId)?.open.values() ?? [];
    await engine.handle(call?.detail ?? "").cancel();
    await until(() => gate.arrivals === 1);
    await caller.cancel();
    gate.open();
    await engine.advance("2h");
    assert.deepEqual(done, ["shelved", "billed"]);
  });

  it("that an earlier edition has interrupted is replayed as it went", async () => {
    const went: string[] = [];
    const stubborn = service("stubborn", {
      go: async (ctx) => {
        for (const name of ["first", "second"])
          await ctx.sleep("7d").catch(() => ctx.run(name, () => void went.push(name)));
        await ctx.sleep("1h");
        return "through";
      },
    });
    const settings = { edition: 4 };
    await using engine = await createTestEngine({ services: [stubborn], settings });
    const handle = await engine.send(stubborn.go);
    for (let time = 0; time < 2; time++) {
      await engine.settle();
      await handle.cancel();
    }
    await engine.settle();
    settings.edition = defaultFoldSettings.edition;
    await using next = await engine.restart();
    await next.advance("2h");
    assert.equal(await next.handle(handle.invocationId).attach(), "through");
    assert.deepEqual(went, ["first", "second"]);
  });
});

/** Tests the features that only protocol version 7 has: nested futures, steps that pause their invocation, and scopes. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { until } from "@holdfast/testkit";
import * as restate from "@restatedev/restate-sdk";
import type { EndpointOptions } from "@restatedev/restate-sdk";

import { serveOverHttp2 } from "./restate-endpoint.ts";
import { WAYS } from "./ways.ts";
import { ref, World } from "./world.ts";

const settings = { restateVersionMax: 7 };

const waiting = restate.service({
  name: "waiting",
  handlers: {
    /** Waits for several sleeps that complete one after another. */
    all: async (ctx: restate.Context, count: number) => {
      const sleeps = Array.from({ length: count }, (_, index) => ctx.sleep(5 * (index + 1)));
      return (await restate.RestatePromise.all(sleeps)).length;
    },
    /** Builds a race that is nested `depth` levels deep. */
    nested: async (ctx: restate.Context, depth: number) => {
      let race = ctx.sleep(20).map(() => "slept");
      for (let level = 0; level < depth; level++)
        race = restate.RestatePromise.race([race, ctx.awakeable<string>().promise]);
      return race;
    },
    twice: async (ctx: restate.Context) => [await ctx.signal<string>("go"), await ctx.signal<string>("go")],
  },
});

describe("a handler on protocol version 7", () => {
  it("starts with that version", async () => {
    const world = await World.open([await serveOverHttp2({ services: [waiting] })], { settings });
    const { invocationId, attach } = await world.client.send(ref<number, number>("waiting/all"), 3);
    assert.equal(await attach(), 3);
    assert.equal(world.row(invocationId).restateVersion, 7);
  });

  it("that waits for all of several futures is woken at most once for each", async () => {
    const always = { settings: { ...settings, inactivityTimeoutMs: 0 } };
    const world = await World.open([await serveOverHttp2({ services: [waiting] })], always);
    const count = 8;
    const { invocationId, attach } = await world.client.send(ref<number, number>("waiting/all"), count);
    assert.equal(await attach(), count);
    const { attempt } = world.row(invocationId);
    assert.ok(attempt <= count + 1, `${attempt} attempts`);
  });

  it("that waits for a deeply nested future is woken by the innermost one", async () => {
    const always = { settings: { ...settings, inactivityTimeoutMs: 0 } };
    const world = await World.open([await serveOverHttp2({ services: [waiting] })], always);
    assert.equal(await world.client.call(ref<number, string>("waiting/nested"), 300), "slept");
  });

  it("that waits for a second signal of the same name stays suspended until it arrives", async () => {
    const always = { settings: { ...settings, inactivityTimeoutMs: 0 } };
    const world = await World.open([await serveOverHttp2({ services: [waiting] })], always);
    const { invocationId, attach } = await world.client.send(ref<unknown, unknown[]>("waiting/twice"));
    const tell = async (text: string): Promise<void> => {
      await until(() => world.status(invocationId) === "suspended", "a suspension");
      const value = new TextEncoder().encode(JSON.stringify(text));
      const result = { kind: "value", value } as const;
      await world.propose({
        kind: "signal",
        id: invocationId,
        index: undefined,
        name: "go",
        result,
        cause: "",
      });
    };
    await tell("first");
    await until(() => world.row(invocationId).attempt === 2, "the second attempt");
    await until(() => world.status(invocationId) === "suspended", "the second suspension");
    assert.equal(world.row(invocationId).attempt, 2, "nothing wakes it that it has consumed");
    await tell("second");
    assert.deepEqual(await attach(), ["first", "second"]);
    assert.equal(world.row(invocationId).attempt, 3);
  });
});

for (const { name, mode, serve } of WAYS) {
  describe(`a handler on protocol version 7, ${name}`, () => {
    const open = async (services: EndpointOptions["services"]): Promise<World> =>
      World.open([await serve({ services })], {
        settings: { ...settings, inactivityTimeoutMs: mode.inactivityTimeoutMs },
      });

    it("is paused after one execution by a step that throws PauseError, and continues when resumed", async () => {
      let executions = 0;
      const charge = async (ctx: restate.Context): Promise<string> =>
        ctx.run("charge", () => {
          executions += 1;
          if (executions === 1) throw new restate.PauseError("look at the card");
          return "charged";
        });
      const world = await open([restate.service({ name: "card", handlers: { charge } })]);
      const { invocationId, attach } = await world.client.send(ref<unknown, string>("card/charge"));
      await until(() => world.status(invocationId) === "paused", "the pause");
      assert.equal(executions, 1);
      assert.match(world.row(invocationId).events.at(-1)?.message ?? "", /look at the card/);
      await world.propose({ kind: "resume", id: invocationId, deployment: undefined });
      assert.equal(await attach(), "charged");
      assert.equal(executions, 2);
    });

    it("calls other handlers in a scope, and each scope has separate keys", async () => {
      const totals = restate.object({
        name: "totals",
        handlers: {
          add: async (ctx: restate.ObjectContext) => {
            const total = ((await ctx.get<number>("total")) ?? 0) + 1;
            ctx.set("total", total);
            return [total, ctx.request().scope ?? null, ctx.request().limitKey ?? null];
          },
        },
      });
      const add = async (ctx: restate.Context): Promise<unknown[]> => {
        const options = restate.rpc.opts<unknown, (string | number | null)[]>({ limitKey: "shop/main" });
        return [
          await ctx.scope("acme").objectClient(totals, "k").add(options),
          await ctx.scope("acme").objectClient(totals, "k").add(),
          await ctx.scope("other").objectClient(totals, "k").add(),
          await ctx.objectClient(totals, "k").add(),
        ];
      };
      const world = await open([totals, restate.service({ name: "shop", handlers: { add } })]);
      assert.deepEqual(await world.client.call(ref<unknown, unknown>("shop/add")), [
        [1, "acme", "shop/main"],
        [2, "acme", null],
        [1, "other", null],
        [1, null, null],
      ]);
    });
  });
}

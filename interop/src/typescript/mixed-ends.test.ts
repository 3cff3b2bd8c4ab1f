/** Tests cancelling and killing call chains that mix handlers of both SDKs. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { CancelledError, serve, service } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";
import * as restate from "@restatedev/restate-sdk";

import { SUSPENDED } from "../modes.ts";
import { WAYS } from "./ways.ts";
import { fresh, ref, World } from "./world.ts";

type Whose = "ours" | "theirs";
/** The handler calls the first entry of `next` and passes on the rest. It waits forever if `next` is empty. */
type Link = { readonly name: string; readonly next: readonly Whose[] };

const notes = new Map<string, string[]>();
function note(name: string, what: string): void {
  notes.set(name, [...(notes.get(name) ?? []), what]);
}

const ours = service("ours", {
  link: async (ctx, { name, next }: Link): Promise<string> => {
    const [callee, ...further] = next;
    try {
      if (callee !== undefined)
        return await ctx.call(ref<Link, string>(`${callee}/link`), { name, next: further });
      const { promise } = ctx.awakeable<string>();
      await ctx.run("say so", () => note(name, "waits"));
      return await promise;
    } catch (error) {
      if (!(error instanceof CancelledError)) throw error;
      await ctx.run("clean up", () => note(name, `ours before ${next.length} cleaned up`));
      throw error;
    }
  },
});

/** The type of either service, for Restate's SDK clients. */
type Chain = { link: (ctx: restate.Context, link: Link) => Promise<string> };

const theirs = restate.service({
  name: "theirs",
  handlers: {
    link: async (ctx: restate.Context, { name, next }: Link): Promise<string> => {
      const [callee, ...further] = next;
      try {
        if (callee !== undefined)
          return await ctx.serviceClient<Chain>({ name: callee }).link({ name, next: further });
        const { promise } = ctx.awakeable<string>();
        await ctx.run("say so", () => note(name, "waits"));
        return await promise;
      } catch (error) {
        if (!(error instanceof restate.CancelledError)) throw error;
        await ctx.run("clean up", () => note(name, `theirs before ${next.length} cleaned up`));
        throw error;
      }
    },
  },
});

const CHAINS: readonly (readonly [Whose, Whose, Whose])[] = [
  ["ours", "theirs", "ours"],
  ["theirs", "ours", "theirs"],
];

for (const { name: way, mode, serve: serveTheirs } of WAYS) {
  describe(`call chains that mix Restate's SDK and ours, ${way}`, () => {
    for (const [first, ...next] of CHAINS) {
      const name = [first, ...next].join(", ");
      const [second, third] = next;

      /** Starts a chain and resolves when all of its handlers are waiting. */
      const begin = async (under: string) => {
        const { inactivityTimeoutMs } = mode;
        const endpoints = [
          await serveTheirs({ services: [theirs] }),
          await serve({ services: [ours], port: 0, drainTimeout: "1s" }),
        ];
        const world = await World.open(endpoints, { settings: { inactivityTimeoutMs } });
        const top = await world.client.send(ref<Link, string>(`${first}/link`), { name: under, next });
        await until(() => notes.get(under)?.includes("waits") === true, "the last one");
        if (mode === SUSPENDED)
          await until(() => world.rows().every(({ status }) => status === "suspended"), "the suspensions");
        assert.equal(world.rows().length, 3);
        return { world, top };
      };

      it(`receive a cancellation, and each handler cleans up in a step: ${name}`, async () => {
        const under = fresh("cancelled");
        const { world, top } = await begin(under);
        await top.cancel();
        await assert.rejects(top.attach(), { status: 409 });
        await until(() => world.rows().every(({ status }) => status === "completed"), "the ends");
        for (const { result } of world.rows()) assert.equal(result?.kind, "failure");
        const cleanUps = [`${first} before 2`, `${second} before 1`, `${third} before 0`];
        const expected = ["waits", ...cleanUps.map((who) => `${who} cleaned up`)];
        assert.deepEqual(notes.get(under)?.toSorted(), expected.toSorted());
      });

      it(`end immediately when killed, without running cleanup: ${name}`, async () => {
        const under = fresh("killed");
        const { world, top } = await begin(under);
        await world.propose({ kind: "kill", id: top.invocationId });
        for (const { result } of world.rows())
          assert.deepEqual(result, { kind: "failure", failure: { code: 409, message: "killed" } });
        await assert.rejects(top.attach(), { status: 409, message: "killed" });
        await until(() => world.engine.health().runningAttempts === 0, "the ends of the attempts");
        assert.deepEqual(notes.get(under), ["waits"]);
      });
    }
  });
}

/** Tests Restate SDK handlers whose steps outlast the inactivity timeout. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { until } from "@holdfast/testkit";
import * as restate from "@restatedev/restate-sdk";

import { serveOverHttp2 } from "./restate-endpoint.ts";
import { ref, World } from "./world.ts";

const HOUR_MS = 3_600_000;
const YEAR_MS = 365 * 24 * HOUR_MS;

async function setUp(restateVersionMax: number, abortTimeoutMs?: number) {
  const log: string[] = [];
  const finished = Promise.withResolvers<void>();
  const build = (ctx: restate.Context, name: string): restate.RestatePromise<void> =>
    ctx.run("build", () => {
      const isFirst = !log.includes(name);
      log.push(name);
      if (name === "retried" && isFirst) throw new Error("No builder is available");
      return finished.promise;
    });
  const handlers = {
    build: async (ctx: restate.Context, name: string) => {
      try {
        await ctx.sleep(1);
        await (name === "raced" ? build(ctx, name).orTimeout(YEAR_MS) : build(ctx, name));
      } catch (error) {
        await ctx.run("clean up", () => void log.push(`cleaned ${name}`));
        throw error;
      }
      await ctx.sleep(YEAR_MS);
    },
    abandon: async (ctx: restate.Context) => {
      await restate.RestatePromise.race([build(ctx, "loser"), ctx.sleep(1)]);
      await ctx.sleep(YEAR_MS);
    },
    idle: (ctx: restate.Context) => ctx.sleep(YEAR_MS),
  };
  const endpoint = await serveOverHttp2({ services: [restate.service({ name: "images", handlers })] });
  const settings = {
    restateVersionMax,
    inactivityTimeoutMs: HOUR_MS,
    ...(abortTimeoutMs && { abortTimeoutMs }),
  };
  const world = await World.open([endpoint], { settings });
  const skipUntil = (isDone: () => boolean): Promise<unknown> =>
    until(() => {
      if (isDone()) return true;
      world.skippedMs += HOUR_MS / 10;
      return false;
    });
  /** The check that suspends a newer idle handler has also examined every older attempt. */
  const passTimeout = async (): Promise<void> => {
    const { invocationId: id } = await world.client.send(ref("images/idle"));
    await until(() => world.countOf(id, "Sleep") === 1, "the sleep");
    world.skippedMs += HOUR_MS;
    await until(() => world.status(id) === "suspended", "the suspension");
  };
  return { world, log, finished, passTimeout, skipUntil };
}

for (const version of [6, 7]) {
  describe(`a step that outlasts the inactivity timeout, in protocol version ${version}`, () => {
    it("is interrupted by a cancellation, and otherwise finishes once before its handler suspends", async () => {
      const { world, log, finished, passTimeout } = await setUp(version);
      const names = ["plain", "raced", "retried"];
      const builds = await Promise.all(names.map((name) => world.client.send(ref("images/build"), name)));
      const { invocationId: spared } = await world.client.send(ref("images/build"), "spared");
      await until(() => log.length === 5, "the steps");
      for (const id of [spared, ...builds.map((each) => each.invocationId)])
        await until(() => world.countOf(id, "Run") === 1, "the recorded step");
      await passTimeout();
      for (const each of builds) {
        await each.cancel();
        await until(() => world.status(each.invocationId) === "completed", "the cleanup");
        await assert.rejects(each.attach(), { status: 409 });
      }
      finished.resolve();
      await until(() => world.countOf(spared, "Sleep") === 2, "the sleep after the step");
      await passTimeout();
      await until(() => world.status(spared) === "suspended", "the suspension");
      assert.deepEqual(log.slice(5), ["cleaned plain", "cleaned raced", "cleaned retried"]);
      assert.deepEqual(world.failures(spared), []);
    });

    it("does not keep a handler running whose replay no longer awaits it", async () => {
      const { world, passTimeout } = await setUp(version);
      const { invocationId: id } = await world.client.send(ref("images/abandon"));
      await until(() => world.countOf(id, "Sleep") === 2, "the end of the race");
      await world.propose({ kind: "pause", id });
      await world.propose({ kind: "resume", id, deployment: undefined });
      await world.propose({
        kind: "signal",
        id,
        index: undefined,
        name: "unrelated",
        result: { kind: "void" },
        cause: "",
      });
      await passTimeout();
      await until(() => world.status(id) === "suspended", "the suspension");
    });
  });
}

it("an explicit abort timeout still interrupts a long step", async () => {
  const { world, log, skipUntil } = await setUp(7, HOUR_MS);
  const { invocationId: id } = await world.client.send(ref("images/build"), "plain");
  await until(() => log.length === 1, "the step");
  await skipUntil(() => world.failures(id).length > 0);
  assert.match(world.failures(id).join(), /^abort-timeout: /);
});

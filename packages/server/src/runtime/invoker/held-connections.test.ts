/** Tests held attempts when their connection or one of its ends stops. */
import assert from "node:assert/strict";
import { it } from "node:test";

import { serve, service } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { quickRetries, SessionWorld, settle } from "./testing/session-harness.ts";
import { TcpProxy } from "./testing/tcp-proxy.ts";

const HOUR = 3_600_000;
const sleeps = (ctx) => ctx.sleep("10m");

async function held(wait) {
  const watch = service("watch", { run: async (ctx, _input: string) => (await ctx.signal("go"), wait(ctx)) });
  const served = await serve({ services: [watch], port: 0, drainTimeout: "1h", log: () => {} });
  const proxy = await TcpProxy.listen([served.port]);
  const close = async () => void (await Promise.all([proxy.close(), served.close()]));
  const settings = { retryPolicy: { ...quickRetries(1).retryPolicy, onMaxAttempts: "kill" } };
  const world = await SessionWorld.open({ url: proxy.url, close }, { drainMs: HOUR, settings });
  const { invocationId: id } = await world.client.send(watch.run, "x".repeat(200_000));
  await until(() => (world.engine.askToSuspend(id), world.status(id) === "suspended"));
  await world.signal(id, "go", null);
  await until(async () => world.row(id).attempt === 2 && (await world.engine.queryWaits([id])).has(id));
  await settle();
  assert.equal(world.status(id), "running");
  return { world, served, proxy, id, [Symbol.asyncDispose]: () => world.close() };
}

it("a held invocation suspends when its handler's process stops", async () => {
  await using test = await held(sleeps);
  await test.served.close();
  await until(() => test.world.status(test.id) === "suspended");
  assert.equal(test.world.row(test.id).lostAttempts, 0);
});

it("a held invocation suspends when the server stops", async () => {
  await using test = await held(sleeps);
  await test.world.engine.close();
  assert.equal(test.world.status(test.id), "suspended");
});

for (const [name, wait] of Object.entries({
  sleep: sleeps,
  "wait for a signal": (ctx) => ctx.signal("stop"),
}))
  it(`a connection that breaks during a held ${name} does not count against the retry policy`, async () => {
    await using test = await held(wait);
    const { world, id } = test;
    test.proxy.cutAll();
    await until(() => world.row(id).attempt > 2 || world.status(id) === "completed");
    assert.notEqual(world.status(id), "completed");
  });

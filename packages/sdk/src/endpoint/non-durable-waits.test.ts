import assert from "node:assert/strict";
import { it } from "node:test";
import { setImmediate } from "node:timers/promises";

import { MessageType } from "@holdfast/protocol";

import type { Context } from "../context.ts";
import type { SessionOptions } from "../replay/environment.ts";
import { drive } from "../testing/drive-handler.ts";

const never = (): Promise<never> => new Promise(() => {});

/** Runs an attempt for twenty checks. The handler's `tick` resolves at the next check. */
async function watch(
  run: (ctx: Context, tick: () => Promise<void>) => unknown,
  session: SessionOptions = {},
  signalCount = 0,
) {
  const timers: Array<() => void> = [];
  const tick = (): Promise<void> => new Promise((resolve) => void timers.push(resolve));
  const environment = { inBackground: (_: number, callback: () => void) => void timers.push(callback) };
  // Unrelated signals keep the fake engine from requesting a suspension.
  const signal = { type: MessageType.Signal, name: "other", result: { kind: "void" } } as const;
  const signals = Array.from({ length: signalCount }, () => signal);
  const { engine, logged } = drive((ctx) => run(ctx, tick), { session, environment, engine: { signals } });
  // The fake engine eventually gives up on a handler that never continues.
  engine.attempt().catch(() => undefined);
  for (let checks = 0; checks < 20; checks++) {
    for (let ticks = 0; ticks < 10; ticks++) await setImmediate();
    for (const callback of timers.splice(0)) callback();
  }
  return { messages: logged.map(({ message }) => message), timers: timers.length };
}

it("a long wait outside ctx is reported once", async () => {
  for (const run of [never, (ctx: Context) => ctx.run("first", () => 1).then(never)]) {
    const { messages } = await watch(run);
    assert.equal(messages.length, 1);
    assert.match(messages.join(), /waiting outside ctx/);
  }
});

it("signals that the handler does not receive do not hide its wait", async () => {
  assert.match((await watch(never, {}, 300)).messages.join(), /waiting outside ctx/);
});

it("an interceptor that does not start the handler is reported", async () => {
  const { messages } = await watch(() => 1, { interceptors: [{ attempt: never }] });
  assert.match(messages.join(), /has not called next/);
});

it("long steps, ctx waits and a series of short waits are not reported", async () => {
  assert.deepEqual(await watch((ctx) => ctx.run("build", never)), { messages: [], timers: 1 });
  assert.deepEqual(await watch((ctx) => ctx.signal("approval"), {}, 300), { messages: [], timers: 1 });
  const series = await watch(async (ctx, tick) => {
    for (let page = 0; page < 15; page++) await ctx.run("page", () => page).then(tick);
  });
  assert.deepEqual(series, { messages: [], timers: 0 });
});

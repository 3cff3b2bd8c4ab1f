import assert from "node:assert/strict";
import { test } from "node:test";

import { event, object, service, TerminalError } from "@holdfast/sdk";
import pLimit from "p-limit";

import { WatchHarness } from "./testing/watch-harness.ts";

const never = () => new Promise(() => {});
const outsideWaits = ({ open }) => open.filter(({ title }) => title.includes("waiting outside ctx"));

test("a promise that never settles sends an alert within minutes, and its incident outlasts the abort timeout", async (t) => {
  let wait = never;
  const crm = service("crm", {
    async sync(ctx) {
      await ctx.run("load", () => 1);
      await wait();
    },
    all: (ctx) => ctx.call(crm.sync),
  });
  const harness = await WatchHarness.start(t, [crm]);
  await harness.past.client.send(crm.all);
  assert.deepEqual(await harness.kindsAfter(1), []);
  const [{ id, title, impact }] = (await harness.after(1)).open;
  assert.match(title, /^crm\/sync has been waiting outside ctx for 2m/);
  assert.equal(impact, "1 call; 1 call to crm is blocked by it");
  assert.deepEqual(await harness.sent(1), ["began slow-step ticket"]);
  for (let minute = 0; minute < 10; minute++) assert.equal(outsideWaits(await harness.after(1))[0]?.id, id);
  wait = async () => {};
  assert.deepEqual(await harness.kindsAfter(12), []);
});

for (const calls of [1, 10]) {
  test(`an exhausted limiter is reported for ${calls} calls, including the retry of the step that took its slot`, async (t) => {
    const limit = pLimit(1);
    const crm = service("crm", {
      sync: (ctx) => limit(() => ctx.run("sync", () => Promise.reject(new Error("503")))),
    });
    const harness = await WatchHarness.start(t, [crm]);
    for (let count = 0; count < calls; count++) await harness.past.client.send(crm.sync);
    const [incident] = outsideWaits(await harness.after(3));
    assert.deepEqual([incident.calls, incident.severity], [calls, calls === 1 ? "ticket" : "page"]);
  });
}

const SHORT_TIMEOUTS = { inactivityTimeout: "10s", abortTimeout: "20s" } as const;

test("a wait accumulates across attempts that short timeouts abort, and the alert names the key", async (t) => {
  let wait = never;
  const cart = object("cart", SHORT_TIMEOUTS, { sync: () => wait() });
  const harness = await WatchHarness.start(t, [cart]);
  await harness.past.client.send(cart.sync, "ada");
  assert.deepEqual(outsideWaits(await harness.after(1)), []);
  const [incident] = outsideWaits(await harness.after(2));
  assert.equal(incident?.impact, "1 call (key ada)");
  assert.deepEqual(await harness.sent(1), ["began slow-step ticket"]);
  for (let minute = 0; minute < 5; minute++)
    assert.equal(outsideWaits(await harness.after(1))[0]?.id, incident.id);
  wait = async () => {};
  assert.deepEqual(await harness.kindsAfter(15), []);
});

test("aborted attempts are not reported if they make progress or run a step", async (t) => {
  let attempts = 0;
  const crm = service("crm", SHORT_TIMEOUTS, {
    async progress(ctx) {
      attempts++;
      for (let count = 0; count < attempts; count++) await ctx.run("tick", () => count);
      await never();
    },
    step: (ctx) => ctx.run("long", never),
  });
  const harness = await WatchHarness.start(t, [crm]);
  for (const handler of [crm.progress, crm.step]) await harness.past.client.send(handler);
  for (let minute = 0; minute < 4; minute++) assert.deepEqual(outsideWaits(await harness.after(1)), []);
  assert.ok(attempts > 3);
});

test("aborted calls move to the incident about failing calls", async (t) => {
  const crm = service("crm", { sync: never });
  const harness = await WatchHarness.start(t, [crm]);
  for (let count = 0; count < 3; count++) await harness.past.client.send(crm.sync);
  assert.deepEqual(await harness.kindsAfter(3), ["slow-step ticket"]);
  assert.deepEqual(await harness.kindsAfter(12), ["failing page"]);
});

test("a long inactivity timeout delays the incident only for an SDK that does not report its waits", async (t) => {
  const crm = service("crm", { inactivityTimeout: "5m" }, { sync: never });
  for (const tellsAwaited of [true, undefined]) {
    const harness = await WatchHarness.start(t, [crm]);
    for (const [, { manifest }] of harness.past.engine.tables.deployments.loaded())
      Object.assign(manifest, { tellsAwaited });
    await harness.past.client.send(crm.sync);
    assert.deepEqual(await harness.kindsAfter(3), tellsAwaited ? ["slow-step ticket"] : []);
    assert.deepEqual(await harness.kindsAfter(3), ["slow-step ticket"]);
  }
});

for (const inactivityTimeout of ["1m", "1h"]) {
  test(`steps, durable waits and short pauses are not reported with an inactivity timeout of ${inactivityTimeout}`, async (t) => {
    const failsOnce =
      (hasFailed = false) =>
      () =>
        hasFailed ? never() : ((hasFailed = true), Promise.reject(new Error("503")));
    const [retried, undo] = [failsOnce(), failsOnce()];
    const handlers = {
      step: (ctx) => ctx.run("long", never),
      unawaitedStep: (ctx) => (void ctx.run("long", never), never()),
      retriedStep: (ctx) => ctx.run("long", retried),
      async undoStep(ctx) {
        await ctx.run("charge", () => 1, { undo });
        throw new TerminalError("out of stock");
      },
      sleep: (ctx) => ctx.sleep("1d"),
      awakeable: (ctx) => ctx.awakeable("approval").promise,
      signal: (ctx) => ctx.signal("go"),
      event: (ctx) => ctx.waitFor(event("paid"), "ada"),
      call: (ctx) => ctx.call(shop.sleep),
      async pauses(ctx) {
        for (let count = 0; count < 10; count++) {
          await harness.takes(100_000);
          await ctx.run("tick", () => count);
        }
      },
    };
    const shop = service("shop", { inactivityTimeout }, handlers);
    const harness = await WatchHarness.start(t, [shop]);
    for (const name of Object.keys(handlers)) await harness.past.client.send(shop[name]);
    for (let minute = 0; minute < 4; minute++) assert.deepEqual(outsideWaits(await harness.after(1)), []);
    const statuses = new Set(
      harness.past.engine.store
        .countInvocations()
        .filter(({ count }) => count > 0)
        .map(({ status }) => status),
    );
    assert.deepEqual([...statuses].toSorted(), ["running", "suspended"]);
  });
}

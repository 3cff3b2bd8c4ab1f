import assert from "node:assert/strict";
import { test } from "node:test";

import { repairExclusions } from "@holdfast/engine";
import { service, TerminalError } from "@holdfast/sdk";

import { runCallAction } from "../../admin/operations/actions/invocation-actions.ts";
import { WatchHarness } from "./testing/watch-harness.ts";

async function start(t) {
  const bank = { isBroken: true };
  const cards = service("cards", {
    charge: (ctx, customer: number) =>
      ctx.run("charge", () => {
        if (bank.isBroken && customer % 10 === 0) throw new TerminalError("Unknown price");
      }),
    slow: (ctx) => ctx.sleep("1d"),
  });
  const billing = service("billing", {
    async nightly(ctx, { count = 1, minutes = 0, fails = false }) {
      await Promise.allSettled(
        Array.from({ length: count }, (_, customer) => ctx.call(cards.charge, customer)),
      );
      if (minutes > 0) await ctx.sleep(`${minutes}m`);
      if (fails) throw new TerminalError("Some charges failed");
    },
    race: (ctx) => ctx.race([ctx.call(cards.slow), ctx.sleep("1s")], { cancelLosers: true }),
  });
  const services = [cards, billing];
  const harness = await WatchHarness.start(t, services);
  const nightly = (input = {}) => harness.past.client.send(billing.nightly, input);
  const noteAfter = async (minutes = 0) =>
    (await harness.after(minutes)).failed.find((each) => each.service === "cards");
  return { harness, bank, billing, services, nightly, noteAfter };
}

test("20 failures among 200 settled calls are a note until they are restarted by ID", async (t) => {
  const { harness, bank, nightly, noteAfter } = await start(t);
  await nightly({ count: 200 });
  const { severity, title, impact, cause, invocations } = await noteAfter(2);
  assert.deepEqual(
    [severity, title, impact, cause, invocations.length],
    [
      "note",
      "Calls to cards/charge failed, but their callers succeeded",
      "20 calls failed permanently",
      "Unknown price",
      20,
    ],
  );
  const { engine } = harness.past;
  bank.isBroken = false;
  for (const id of invocations) {
    const row = engine.tables.invocations.get(id);
    assert.deepEqual(
      repairExclusions(engine.tables, row).map(({ kind }) => kind),
      ["handled"],
    );
    await runCallAction(engine, row, { action: "restart", fromCommand: "failed" });
  }
  assert.deepEqual([await noteAfter(), harness.taken], [undefined, []]);
});

test("a failure is not listed if its caller is still running or has failed, or if the call lost a race", async (t) => {
  const { harness, billing, nightly, noteAfter } = await start(t);
  await nightly({ minutes: 5 });
  await nightly({ fails: true });
  await harness.past.client.send(billing.race);
  assert.equal(await noteAfter(1), undefined);
  await harness.after(5);
  const { failed } = await harness.after(0);
  assert.deepEqual(failed.map(({ handler, calls }) => `${handler} ${calls}`).toSorted(), [
    "charge 1",
    "nightly 1",
  ]);
});

test("an acknowledgement hides the listed failures, but not an older one whose caller succeeds later", async (t) => {
  const { harness, services, nightly, noteAfter } = await start(t);
  await nightly({ minutes: 5 });
  await harness.after(1);
  await nightly();
  const first = await noteAfter();
  await harness.acknowledge(first.id);
  await harness.release("first", services);
  assert.equal(await noteAfter(), undefined);
  const second = await noteAfter(5);
  assert.equal(second.calls, 1);
  assert.notDeepEqual(second.invocations, first.invocations);
});

test("a failure stays listed after a restart of the server, and after its caller has expired", async (t) => {
  const { harness, services, nightly, noteAfter } = await start(t);
  const { invocationId } = await nightly();
  const { id } = await noteAfter();
  await harness.outage(2 * 24 * 3_600_000, "first", services);
  // The harness applies retention every 12 hours.
  assert.equal((await noteAfter(13 * 60)).id, id);
  assert.equal(harness.past.engine.tables.invocations.get(invocationId), undefined);
});

test("a large fan-out lists a bounded number of failures", async (t) => {
  const fail = () => Promise.reject(new TerminalError("Unknown price"));
  const cards = service("cards", {
    charge: async (_ctx, customer: number) => (customer % 2 === 0 ? fail() : 0),
  });
  const billing = service("billing", {
    nightly: async (ctx) =>
      void (await Promise.allSettled(Array.from({ length: 1_020 }, (_, n) => ctx.call(cards.charge, n)))),
  });
  const harness = await WatchHarness.start(t, [cards, billing]);
  await harness.past.client.send(billing.nightly);
  const [{ impact, invocations }] = (await harness.after(0)).failed;
  assert.deepEqual([impact, invocations.length], ["At least 500 calls failed permanently", 200]);
});

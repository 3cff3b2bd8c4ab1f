import assert from "node:assert/strict";
import { test } from "node:test";

import { event, handler, service } from "@holdfast/sdk";

import { WatchHarness } from "./testing/watch-harness.ts";

const shop = service("shop", {
  ship: handler({ on: event("order/paid"), cancelOn: event("order/unpaid") }, async () => {}),
  wait: (ctx, name: string) => ctx.waitFor(event(name), "", { lookBack: "1h" }),
});

test("an unused event name that resembles a declared one is a note for a day", async (t) => {
  const harness = await WatchHarness.start(t, [shop]);
  for (const name of ["order/payed", "order/payed", "order/paid", "order/unpaid", "order/shipped"])
    await harness.past.client.emit(event(name, { key: String }), 1);
  const { open } = await harness.after(1);
  assert.deepEqual(
    open.map(({ severity, calls, actions }) => [severity, calls, actions[0].command]),
    [["note", 2, "holdfast events list order/payed"]],
  );
  assert.match(open[0].cause, /order\/paid$/);
  assert.deepEqual(await harness.kindsAfter(24 * 60), []);
});

test("a name is in use if a wait precedes a restart of the server, or follows the event", async (t) => {
  const harness = await WatchHarness.start(t, [shop]);
  await harness.past.client.send(shop.wait, "order/paid1");
  await harness.after(1);
  await harness.release("first", [shop]);
  for (const name of ["order/paid1", "order/paid2"]) await harness.past.client.emit(event(name), 1);
  assert.deepEqual(await harness.kindsAfter(1), ["missed-events note"]);
  await harness.past.client.send(shop.wait, "order/paid2");
  assert.deepEqual(await harness.kindsAfter(1), []);
});

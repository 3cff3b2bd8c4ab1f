import assert from "node:assert/strict";
import { test } from "node:test";

import { service, TerminalError } from "@holdfast/sdk";
import { seededRandom } from "@holdfast/testkit";

import { serveAdmin } from "./testing/harness-admin.ts";
import { WatchHarness } from "./testing/watch-harness.ts";

const billing = service("billing", {
  charge: (ctx, { card, isDeclined }) =>
    ctx.run("pay", () => {
      if (isDeclined) throw new TerminalError(`card ${card} was declined`, { code: "card-declined" });
    }),
  settle: async (ctx) => {
    await ctx.sleep("3h");
    throw new TerminalError("the account is closed");
  },
});

async function markDeclinedCards(t, harness) {
  const { url, token } = await serveAdmin(t, harness);
  const response = await fetch(`${url}/expected-failures`, {
    method: "POST",
    headers: { authorization: `Bearer ${token}`, "content-type": "application/json" },
    body: JSON.stringify({ service: "billing", handler: "charge", step: "pay", code: "card-declined" }),
  });
  assert.equal(response.status, 200, await response.text());
}

test("a week with 3% declined cards sends one alert before they are marked and none afterward, until the rate rises", async (t) => {
  const harness = await WatchHarness.start(t, [billing], { alertsOnFirstFailure: true });
  const random = seededRandom(1);
  const charge = async (count, share) => {
    const cards = Array.from({ length: count }, (_, card) => ({ card, isDeclined: random() < share }));
    await Promise.all(cards.map((card) => harness.past.client.send(billing.charge, card)));
  };
  const passDays = async (days) => {
    for (let hour = 0; hour < days * 24; hour += 4) {
      await charge(80, 0.03);
      await harness.after(4 * 60);
    }
  };
  await passDays(3);
  assert.deepEqual(await harness.sent(1), ["began failed ticket"]);

  await markDeclinedCards(t, harness);
  await passDays(4);
  const quiet = ["began failed ticket", "healed failed ticket"];
  assert.deepEqual(await harness.sent(2), quiet);
  const [note] = (await harness.after(0)).failed;
  assert.ok(note.severity === "note" && note.calls > 50);

  await charge(200, 0.4);
  await harness.after(10);
  assert.deepEqual(await harness.sent(3), [...quiet, "began failing ticket"]);
});

test("thousands of newer expected failures do not hide a failure, or resolve its incident", async (t) => {
  const harness = await WatchHarness.start(t, [billing], { alertsOnFirstFailure: true });
  await markDeclinedCards(t, harness);
  const { invocationId } = await harness.past.client.send(billing.settle);
  await harness.after(1);
  const cards = Array.from({ length: 2_000 }, (_, card) => ({ card, isDeclined: true }));
  await Promise.all(cards.map((card) => harness.past.client.send(billing.charge, card)));
  for (const minutes of [3 * 60 + 1, 2 * 60]) {
    const tickets = (await harness.after(minutes)).failed.filter(({ severity }) => severity === "ticket");
    assert.deepEqual(
      tickets.map(({ invocations }) => invocations),
      [[invocationId]],
    );
  }
});

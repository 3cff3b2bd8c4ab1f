import assert from "node:assert/strict";
import { test } from "node:test";

import { MINUTE } from "@holdfast/protocol";
import { handler, service, TerminalError } from "@holdfast/sdk";

import { mergeFindings } from "./finding.ts";
import { WatchHarness } from "./testing/watch-harness.ts";

const dns = service("dns", {
  update: async (_ctx, fails: boolean) => {
    if (fails) throw new TerminalError("zone is locked");
  },
});

async function runInterval(harness: WatchHarness, successes: number, failures: number): Promise<void> {
  const calls = Array.from({ length: successes + failures }, (_, n) => n < failures);
  await Promise.all(calls.map((fails) => harness.past.client.send(dns.update, fails)));
  await harness.after(5);
}

/** Each pair is the number of successes and failures in one five-minute interval. */
for (const [name, intervals, impact] of [
  [
    "a short history",
    [
      [16, 0],
      [1, 4],
      [1, 4],
    ],
    /^8 calls failed permanently .*80%, normally 0%/,
  ],
  [
    "a gradual start",
    [
      [40, 0],
      [3, 3],
      [1, 8],
    ],
    /^11 calls failed permanently .*89%, normally 0%/,
  ],
] as const) {
  test(`the first failures of a surge do not count as normal after ${name}`, async (t) => {
    const harness = await WatchHarness.start(t, [dns]);
    for (const [successes, failures] of intervals) await runInterval(harness, successes, failures);
    assert.match((await harness.after(0)).open[0]?.impact ?? "no incident", impact);
  });
}

test("a new surge does not include an earlier one that was resolved", async (t) => {
  const harness = await WatchHarness.start(t, [dns]);
  await runInterval(harness, 60, 0);
  await runInterval(harness, 0, 30);
  await runInterval(harness, 40, 0);
  assert.deepEqual(await harness.kindsAfter(60), []);
  const began = harness.past.clock.now();
  await runInterval(harness, 0, 10);
  const [{ impact, since }] = (await harness.after(0)).open;
  assert.match(impact, /^10 calls failed permanently/);
  assert.ok(Date.parse(since) > began - 5 * MINUTE, since);
});

test("a surge at the end of an undo outage does not page, and notes that its rate may be overstated", async (t) => {
  let isDown = false;
  const undo = () => assert.ok(!isDown, "the provider is down");
  const retry = { attempts: 100, initial: "5m", max: "5m" } as const;
  const book = handler({ retry }, async (ctx, fails: boolean) => {
    await ctx.run("hold", () => {}, { undo });
    if (fails) throw new TerminalError("sold out");
  });
  const seats = service("seats", { book });
  const harness = await WatchHarness.start(t, [seats]);
  const run = async (intervals: number): Promise<void> => {
    for (let interval = 0; interval < intervals; interval++) {
      await Promise.all(Array.from({ length: 20 }, (_, n) => harness.past.client.send(seats.book, n < 4)));
      await harness.after(5);
    }
  };
  await run(4);
  isDown = true;
  await run(8);
  isDown = false;
  // The harness writes a checkpoint only at the end of `after`, and a check sees no failed rows before that.
  for (let minutes = 0; minutes < 20; minutes += 2) await harness.after(2);
  const { open, healed } = await harness.after(0);
  const { impact, actions, severity } = [...open, ...healed].find(({ kind }) => kind === "failing");
  assert.equal(severity, "ticket");
  assert.match(impact, /rate \d+%\)\. An undo step was failing, .* the rate may be overstated$/);
  assert.deepEqual(
    actions.map(({ kind }) => kind),
    ["open"],
  );
  assert.match(harness.taken.find(({ kind }) => kind === "failing").text, /the rate may be overstated/);
});

test("an incident begins with its first failure, not with the interval that contains it", async (t) => {
  const harness = await WatchHarness.start(t, [dns]);
  await runInterval(harness, 60, 0);
  await runInterval(harness, 60, 0);
  await harness.after(3);
  const began = harness.past.clock.now();
  assert.notEqual(began % (5 * MINUTE), 0);
  await runInterval(harness, 0, 30);
  const [{ id, since }] = (await harness.after(0)).open;
  assert.equal(Date.parse(since), began);
  assert.equal((await harness.watch.detail(id)).events.find(({ kind }) => kind === "started").at, began);
  // The server reads only a limited number of failures.
  await runInterval(harness, 0, 250);
  assert.equal((await harness.after(0)).open[0].since, since);
});

test("an incident still begins with its first failed attempt after the retries are exhausted", async (t) => {
  const retry = { attempts: 3, initial: "1m", max: "1m", whenExhausted: "kill" } as const;
  const bank = service(
    "bank",
    { retry },
    {
      pay: async () => {
        throw new Error("no connection");
      },
    },
  );
  const harness = await WatchHarness.start(t, [bank]);
  await harness.after(1);
  const began = harness.past.clock.now();
  for (let n = 0; n < 30; n++) await harness.past.client.send(bank.pay);
  assert.equal(Date.parse((await harness.after(1.5)).open[0].since), began);
  const [{ impact, since }] = (await harness.after(3)).open;
  assert.match(impact, /failed permanently/);
  assert.equal(Date.parse(since), began);
});

test("a merged finding has an exact start only if its earliest part has one", () => {
  const part = { kind: "failing", identity: "failing bank/pay", severity: "page", calls: 1, actions: [] };
  const retrying = { ...part, since: 9 * MINUTE };
  const startWith = (final) => mergeFindings([retrying, { ...part, ...final }])[0].firstFailureAt;
  assert.equal(startWith({ since: 5 * MINUTE }), undefined);
  assert.equal(startWith({ since: 5 * MINUTE, firstFailureAt: 6 * MINUTE }), 6 * MINUTE);
  assert.equal(startWith({ since: 10 * MINUTE }), 9 * MINUTE);
  const rounded = { ...part, since: 5 * MINUTE };
  const exact = { ...rounded, firstFailureAt: 8 * MINUTE };
  assert.equal(mergeFindings([exact, rounded])[0].firstFailureAt, undefined);
  assert.equal(mergeFindings([rounded, exact])[0].firstFailureAt, undefined);
});

for (const [sends, calls, recipients] of [
  [20, 0, "No caller received the error"],
  [0, 20, "Their callers have received the error"],
  [10, 10, "Some of the errors reached no caller"],
] as const) {
  test(`the incident says who received the errors of ${sends} sends and ${calls} calls`, async (t) => {
    const site = service("site", { publish: (ctx) => ctx.call(dns.update, true).catch(() => {}) });
    const harness = await WatchHarness.start(t, [dns, site]);
    await runInterval(harness, 60, 0);
    for (let count = 0; count < calls; count++) await harness.past.client.send(site.publish);
    await runInterval(harness, 0, sends);
    const failing = (await harness.after(0)).open.find(({ kind }) => kind === "failing");
    assert.equal(failing?.outlook, `The failed calls are not retried. ${recipients}`);
  });
}

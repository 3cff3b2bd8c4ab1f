import assert from "node:assert/strict";
import { test } from "node:test";

import { handler, object, RetryableError, service, TerminalError } from "@holdfast/sdk";

import { findUnservedCalls } from "../../admin/operations/versions/unserved-invocations.ts";
import { findFailingOrPausedCalls } from "./failing-calls.ts";
import { InvocationScan } from "./invocation-scan.ts";
import { WatchHarness } from "./testing/watch-harness.ts";
import { UnservedCallDetector } from "./unserved-calls.ts";

const retry = { attempts: 100, initial: "1h", max: "1h" } as const;
const repeat = <Sent>(count: number, send: (n: number) => Promise<Sent>) =>
  Promise.all(Array.from({ length: count }, (_, n) => send(n)));

test("an object that fails for every key pages, although its newest calls are queued", async (t) => {
  const cart = object("cart", { add: handler({ retry }, () => Promise.reject(new Error("no price"))) });
  const harness = await WatchHarness.start(t, [cart]);
  await repeat(3, (n) => harness.past.client.send(cart.add, `key${n}`));
  await harness.after(0);
  await repeat(30, (n) => harness.past.client.send(cart.add, `key${n % 3}`));
  assert.deepEqual(await harness.kindsAfter(2), ["failing page"]);
});

test("the incidents for a pause and for the calls that expire during it are consistent", async (t) => {
  const otp = service("otp", { send: async () => {} });
  const harness = await WatchHarness.start(t, [otp]);
  await harness.setRule("handler:otp/*", { concurrency: 0 });
  await repeat(6, () => harness.past.client.send(otp.send, undefined, { expireAfter: "1m" }));
  const [expiring, pause] = (await harness.after(2)).open;
  assert.match(expiring.cause, /^The handler is paused\. /);
  assert.match(pause.outlook, /may expire first/);
});

test("calls that fail after the last search for unserved calls are not a second incident", async (t) => {
  const gone = new Error('this endpoint serves no handler "geo/find" any more');
  const geo = service("geo", { find: handler({ retry }, () => Promise.reject(gone)) });
  const harness = await WatchHarness.start(t, [geo]);
  const { engine, client } = harness.past;
  const unreachable = new Set<string>();
  await client.send(geo.find);
  await harness.after(0);
  const report = await findUnservedCalls(engine, {
    missing: [],
    incompatible: new Map(),
    away: unreachable,
    listsUnreachable: false,
  });
  await repeat(3, () => client.send(geo.find));
  await harness.after(2);
  const scan = new InvocationScan(engine, new Map());
  const [{ outlook }] = await new UnservedCallDetector().find(scan, { away: unreachable, report });
  assert.match(outlook, /runs out of retries/);
  assert.deepEqual(await findFailingOrPausedCalls(scan, unreachable), []);
});

test("the list of unserved calls suggests a move only if there is a later deployment", async (t) => {
  const geo = service("geo", { find: (ctx) => ctx.sleep("1d") });
  const harness = await WatchHarness.start(t, [geo]);
  await harness.past.client.send(geo.find);
  await harness.after(0);
  const unreachable = new Set([harness.past.engine.tables.service("geo").deployment]);
  const advice = async () =>
    (
      await findUnservedCalls(harness.past.engine, {
        missing: [],
        incompatible: new Map(),
        away: unreachable,
        listsUnreachable: true,
      })
    ).groups[0].edit;
  assert.doesNotMatch(await advice(), /invocations move/);
  await harness.release("second", [geo]);
  assert.match(await advice(), /invocations move --deployment/);
});

for (const [ending, error] of [
  ["are retried", new Error("502")],
  ["fail permanently", new TerminalError("502")],
] as const) {
  test(`a pause is not suggested if calls with an expiry ${ending}`, async (t) => {
    const otp = service("otp", { send: handler({ retry }, () => Promise.reject(error)) });
    const harness = await WatchHarness.start(t, [otp]);
    await harness.setRule("handler:otp/send", { queueing: { expireAfterMs: 300_000 } });
    await repeat(6, () => harness.past.client.send(otp.send));
    const [{ severity, actions }] = (await harness.after(2)).open;
    assert.equal(severity, "page");
    assert.ok(actions.every(({ kind }) => kind !== "pause"));
  });
}

test("an incident whose failing calls are killed is closed, but not reported as resolved", async (t) => {
  const points = service("points", { add: handler({ retry }, () => Promise.reject(new Error("502"))) });
  const harness = await WatchHarness.start(t, [points]);
  const sent = await repeat(3, () => harness.past.client.send(points.add));
  await harness.after(2);
  await harness.after(2);
  for (const { invocationId: id } of sent) await harness.past.engine.propose({ kind: "kill", id });
  await harness.after(0);
  assert.equal((await harness.after(6)).healed[0].wasCancelled, true);
  assert.deepEqual(await harness.sent(2), ["began failing page", "healed failing page"]);
  assert.match(harness.taken[1].text, /^Closed: .*\nIts calls were cancelled or killed/);
});

test("a retry does not reset the time since which a call has been failing", async (t) => {
  const points = service("points", { add: handler({ retry }, () => Promise.reject(new Error("502"))) });
  const harness = await WatchHarness.start(t, [points]);
  const { invocationId: id } = await harness.past.client.send(points.add);
  const [{ title }] = (await harness.after(10)).open;
  await harness.past.engine.propose({ kind: "resume", id });
  assert.equal((await harness.after(1)).open[0].title, title);
});

test("a pause is not suggested while other calls of the handler succeed", async (t) => {
  const add = handler({ retry }, (_ctx, isBad: boolean) =>
    isBad ? Promise.reject(new Error("502")) : Promise.resolve(),
  );
  const points = service("points", { add });
  const harness = await WatchHarness.start(t, [points]);
  await repeat(12, () => harness.past.client.send(points.add, true));
  const kinds = async () => (await harness.after(2)).open[0].actions.map(({ kind }) => kind);
  assert.deepEqual(await kinds(), ["pause", "retry"]);
  await repeat(5, () => harness.past.client.send(points.add, false));
  await harness.after(0);
  await harness.past.client.send(points.add, true);
  assert.deepEqual(await kinds(), ["retry"]);
});

test("a retry is not suggested for a step that has its own attempt limit", async (t) => {
  const options = { retry: { attempts: 2, initial: "1h", max: "1h" } } as const;
  const points = service("points", {
    add: (ctx) => ctx.run("add", () => Promise.reject(new Error("502")), options),
  });
  const harness = await WatchHarness.start(t, [points]);
  await repeat(3, () => harness.past.client.send(points.add));
  const [{ actions }] = (await harness.after(2)).open;
  assert.deepEqual(
    actions.map(({ kind }) => kind),
    ["pause"],
  );
});

test("a step's own attempt limit also applies after an earlier failure of the handler", async (t) => {
  const options = { retry: { attempts: 2, initial: "1h", max: "1h" } } as const;
  const add = handler({ retry: { ...retry, initial: "1s" } }, async (ctx) => {
    await ctx.run("add", () => Promise.reject(new Error("502")), isConfigured ? options : {});
  });
  let isConfigured = false;
  const points = service("points", { add });
  const harness = await WatchHarness.start(t, [points]);
  await repeat(3, () => harness.past.client.send(points.add));
  await harness.after(0);
  isConfigured = true;
  const [{ actions, outlook }] = (await harness.after(2)).open;
  assert.match(
    outlook,
    /^Retries continue according to the step's retry policy or .*\. The next attempt is at 2030-01-07T10:/,
  );
  assert.ok(actions.every(({ kind }) => kind !== "retry"));
});

test("a retry is not suggested for an error that is shared by a call with a requested delay", async (t) => {
  const add = handler({ retry }, (_ctx, retryAfter?: string) =>
    Promise.reject(new RetryableError("busy", retryAfter ? { retryAfter } : {})),
  );
  const points = service("points", { add });
  const harness = await WatchHarness.start(t, [points]);
  const isRetrySuggested = async () =>
    (await harness.after(2)).open[0].actions.some(({ kind }) => kind === "retry");
  await repeat(6, () => harness.past.client.send(points.add));
  assert.equal(await isRetrySuggested(), true);
  await harness.past.client.send(points.add, "1h");
  assert.equal(await isRetrySuggested(), false);
});

test("a call that is paused by a different error sends an alert, even if its handler's incident was acknowledged", async (t) => {
  const add = handler({ retry: { attempts: 1 } }, (_ctx, message: string) =>
    Promise.reject(new Error(message)),
  );
  const points = service("points", { add });
  const harness = await WatchHarness.start(t, [points]);
  await harness.past.client.send(points.add, "no card");
  await harness.after(0);
  await harness.acknowledge((await harness.after(2)).open[0].id);
  await harness.sent(2);
  await harness.past.client.send(points.add, "no account");
  await harness.after(0);
  assert.equal((await harness.after(2)).open[0].acknowledged, undefined);
  await harness.sent(3);
  assert.match(harness.taken[2].text, /^Non-urgent: .*\nNew error in 1 call: no account\n/);
  await harness.release("first", [points]);
  await harness.after(20);
  assert.deepEqual(
    await harness.sent(3),
    ["began", "acknowledged", "worsened"].map((event) => `${event} poisoned ticket`),
  );
});

const actionsOf = async (harness: WatchHarness, minutes: number) =>
  (await harness.after(minutes)).open[0].actions.map(({ kind }) => kind);

test("a pause that would block other handlers of a key is not suggested, and reports the calls that it blocks", async (t) => {
  const cart = object("cart", { pay: () => Promise.reject(new TerminalError("502")), add: async () => {} });
  const harness = await WatchHarness.start(t, [cart]);
  const { client } = harness.past;
  await repeat(6, () => client.send(cart.pay, "ada"));
  assert.deepEqual(await actionsOf(harness, 2), ["open"]);
  await harness.setRule("handler:cart/pay", { concurrency: 0 });
  await client.send(cart.pay, "ada");
  await repeat(4, () => client.send(cart.add, "ada"));
  const { impact, calls } = (await harness.after(2)).open.find(({ kind }) => kind === "pause");
  assert.deepEqual([impact, calls], ["1 call is waiting; 4 calls to cart are blocked by it", 5]);
});

test("a failing singleton that drops calls needs attention, and counts them", async (t) => {
  const exports = service("exports", { run: handler({ retry }, () => Promise.reject(new Error("502"))) });
  const harness = await WatchHarness.start(t, [exports]);
  await harness.setRule("handler:exports/run", { queueing: { singleton: "drop" } });
  const { invocationId: id } = await harness.past.client.send(exports.run);
  assert.deepEqual(await harness.kindsAfter(20), ["poisoned note"]);
  await repeat(7, () => harness.past.client.send(exports.run));
  const [{ severity, impact, outlook }] = (await harness.after(1)).open;
  assert.deepEqual(
    [severity, impact],
    ["ticket", "1 call; 7 later calls were dropped by the singleton option"],
  );
  assert.match(outlook, /is then paused\. New calls are dropped/);
  await harness.past.engine.propose({ kind: "kill", id });
  const { invocationId: next } = await harness.past.client.send(exports.run);
  assert.equal(
    harness.past.engine.meters.dropped.causedBy(harness.past.engine.tables.invocations.get(next)),
    0,
  );
});

test("calls that were killed when their retries ran out are reported as having skipped their undo steps", async (t) => {
  const options = { retry: { attempts: 2, initial: "1s", whenExhausted: "kill" } } as const;
  const seats = service("seats", {
    hold: handler(options, () => Promise.reject(new Error("503"))),
    sell: handler(options, () => Promise.reject(new TerminalError("sold out"))),
  });
  const harness = await WatchHarness.start(t, [seats]);
  for (const each of [seats.hold, seats.sell]) await repeat(6, () => harness.past.client.send(each));
  const { open } = await harness.after(2);
  const warned = Object.fromEntries(
    open.map((one) => [one.handler, one.outlook.includes("no undo step ran")]),
  );
  assert.deepEqual(warned, { hold: true, sell: false });
});

test("a paused handler gets neither a retry suggestion nor a retry forecast", async (t) => {
  const points = service("points", { add: handler({ retry }, () => Promise.reject(new Error("502"))) });
  const harness = await WatchHarness.start(t, [points]);
  await harness.past.client.send(points.add);
  assert.deepEqual(await actionsOf(harness, 2), ["open", "retry"]);
  await harness.setRule("handler:points/add", { concurrency: 0 });
  const { actions, outlook } = (await harness.after(1)).open.find(({ kind }) => kind === "poisoned");
  assert.deepEqual(
    [actions.length, outlook],
    [1, "The handler is paused. Retries continue when the pause ends"],
  );
});

test("a pause is not suggested for permanent failures if calling invocations would then wait", async (t) => {
  const auth = service("auth", { run: () => Promise.reject(new TerminalError("502")) });
  const payments = service("payments", { charge: (ctx) => ctx.call(auth.run) });
  const basket = object("basket", { pay: (ctx) => ctx.call(payments.charge), add: async () => {} });
  const harness = await WatchHarness.start(t, [auth, payments, basket]);
  await repeat(6, (n) => harness.past.client.send(basket.pay, `key${n}`));
  assert.deepEqual(await actionsOf(harness, 2), ["open"]);
});

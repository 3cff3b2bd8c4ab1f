import assert from "node:assert/strict";
import { test } from "node:test";

import { handler, object, service, TerminalError } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { toSample } from "../../base/metrics/metric-families.ts";
import { findFailingOrPausedCalls } from "./failing-calls.ts";
import { InvocationScan } from "./invocation-scan.ts";
import { START, WatchHarness } from "./testing/watch-harness.ts";

const tags = (customer: string) => ({ customer });
const kinds = ({ open }) => open.map(({ kind, severity }) => `${kind} ${severity}`);

/** `failure` returns the error that a customer's call throws, if any. */
function shop(failure: (customer: string) => Error | undefined) {
  const retry = { attempts: 10, initial: "2m", max: "2m" } as const;
  const charge = handler({ tags, retry }, (ctx, customer: string) =>
    ctx.run("charge", () => {
      const error = failure(customer);
      if (error !== undefined) throw error;
    }),
  );
  const billing = service("billing", { charge });
  const orders = service("orders", { place: (ctx, customer: string) => ctx.call(billing.charge, customer) });
  return [billing, orders] as const;
}

async function order(harness: WatchHarness, customers: string): Promise<void> {
  const [, orders] = shop(() => undefined);
  await Promise.all(customers.split(" ").map((customer) => harness.past.client.send(orders.place, customer)));
}

const times = (count: number, name: string) => Array.from({ length: count }, (_, n) => name + n).join(" ");

test("a release that fails every call pages once, across a restart and a receiver outage, and alerts on resolution", async (t) => {
  let isDown = true;
  const broken = shop((customer) => (isDown ? new Error(`<!channel> 401 for ${customer}`) : undefined));
  const harness = await WatchHarness.start(
    t,
    shop(() => undefined),
  );
  await order(harness, "ada bo");
  assert.equal((await harness.after(1)).headline, "No incidents");
  await harness.release("second", broken);
  harness.status = 503;
  await order(harness, "ada ada bo cy");
  const early = await harness.after(0);
  assert.deepEqual(kinds(early), ["poisoned note"]);
  assert.match(early.headline, /^4 calls to billing\/charge have been failing/);

  const { open, healed } = await harness.after(1);
  assert.deepEqual([kinds({ open }), healed], [["failing page"], []]);
  const [incident] = open;
  assert.equal(incident.title, "billing/charge has been failing since the release at 2030-01-07T09:01Z");
  assert.equal(
    incident.impact,
    "4 calls from 3 customers are failing; 4 calls to orders are blocked by them",
  );
  assert.match(incident.outlook, /^Retries run out .*T09:2[1-3]Z\. Each call is then paused/);
  assert.match(incident.tags[0].values[0].page, /^\/invocations\?service=billing&.*&tags=customer%3Dada$/);
  // The earlier release ran in the engine's process, so a rollback is not possible.
  assert.equal(incident.actions[0].kind, "pause");

  await harness.after(1);
  await until(async () => kinds(await harness.after(0)).includes("server ticket"), "the webhook's problem");
  assert.doesNotMatch(JSON.stringify(await harness.watch.report()), /secret-path/);
  await harness.release("second", broken);
  harness.status = 200;
  assert.deepEqual(await harness.sent(1), ["began failing page"]);
  const url = `https://ops.example/holdfast/#/incidents/${incident.id}`;
  assert.deepEqual([harness.taken[0].service, harness.taken[0].url], ["billing", url]);
  assert.match(
    harness.taken[0].text,
    /^Urgent: billing\/charge has been failing since the release at 2030-01-07 09:01 UTC\n4 calls/,
  );
  assert.doesNotMatch(harness.taken[0].text, /<!channel>/);
  assert.equal((await harness.after(0)).open[0].id, incident.id);
  assert.deepEqual(harness.watch.measure()[0].labels, ["failing", "page", "billing", "charge", "", url]);

  isDown = false;
  assert.deepEqual(kinds(await harness.after(3)), []);
  await harness.after(5);
  assert.deepEqual(await harness.sent(2), ["began failing page", "healed failing page"]);
  await harness.release("second", broken);
  const past = (await harness.after(0)).healed.find(({ id }) => id === incident.id);
  assert.deepEqual([past.impact, past.since], ["8 calls were affected at the peak", incident.since]);
  assert.deepEqual(harness.watch.measure(), [toSample("holdfast_incidents", 0)]);
  assert.ok(past.healedAt > past.since);
});

test("an old release is not blamed when its successes are no longer retained", async (t) => {
  const working = shop(() => undefined);
  const harness = await WatchHarness.start(t, working);
  await harness.after(1);
  let isDown = false;
  await harness.release(
    "second",
    shop(() => (isDown ? new Error("down") : undefined)),
  );
  await order(harness, "ada bo");
  await harness.after(2 * 24 * 60);
  isDown = true;
  await order(harness, "ada bo cy");
  const [{ title, actions }] = (await harness.after(1)).open;
  assert.match(title, /^billing\/charge has been failing since 2030-01-09/);
  assert.equal(actions[0].kind, "pause");
});

test("an old incident that is fixed as soon as it is detected is listed as resolved, without an alert", async (t) => {
  let error = new Error("down");
  const services = shop(() => error);
  const harness = await WatchHarness.start(t, services);
  harness.watch.close();
  await order(harness, "ada bo cy");
  // Their second attempts run 120 to 160 seconds after the first.
  await harness.past.advanceTo(START + 105_000);
  await harness.release("first", services);
  const [{ id }] = (await harness.after(0)).open;
  error = undefined;
  const { open, healed } = await harness.after(1);
  assert.deepEqual([open, healed.map((one) => [one.id, one.severity])], [[], [[id, "page"]]]);
  assert.equal(healed[0].impact, `${healed[0].calls} calls were affected at the peak`);
  assert.deepEqual([(await harness.after(6)).healed.length, harness.asked], [1, 0]);
});

test("poisoned orders among good ones are a note while they are retried, and a ticket when they are paused", async (t) => {
  const harness = await WatchHarness.start(
    t,
    shop((customer) => (customer.startsWith("z") ? new Error("no postcode") : undefined)),
  );
  for (const poisoned of ["zoe", "zed", "zia"]) {
    await order(harness, poisoned);
    await harness.after(0);
    await order(harness, times(4, "good"));
    await harness.after(0);
  }
  assert.deepEqual(kinds(await harness.after(3)), ["poisoned note"]);
  assert.equal(harness.asked, 0);
  const paused = await harness.after(25);
  assert.deepEqual(kinds(paused), ["poisoned ticket"]);
  assert.match(paused.open[0].outlook, /^A paused call is not retried/);
  await harness.after(1);
  assert.deepEqual(await harness.sent(1), ["began poisoned ticket"]);
});

test("normal rejections and cancels are not incidents, but permanent failure of all calls is one, excluding callers", async (t) => {
  const reject = (customer: string) =>
    customer.startsWith("no") ? new TerminalError("declined") : undefined;
  const naps = service("naps", { take: (ctx) => ctx.sleep("1h") });
  const harness = await WatchHarness.start(t, [...shop(reject), naps]);
  for (let round = 0; round < 2; round++) {
    await order(harness, `${times(6, "no")} ${times(14, "yes")}`);
    const sleepers = await Promise.all(Array.from({ length: 6 }, () => harness.past.client.send(naps.take)));
    await harness.past.advanceTo(harness.past.clock.now());
    await Promise.all(sleepers.map((one) => one.cancel()));
    assert.deepEqual(kinds(await harness.after(5)), []);
  }
  await order(harness, times(20, "no"));
  const { open } = await harness.after(1);
  assert.deepEqual(kinds({ open }), ["failing page"]);
  assert.equal(
    open[0].impact,
    "20 calls from 20 customers failed permanently (recent failure rate 100%, normally 30%)",
  );
  await harness.after(5);
  await order(harness, times(20, "yes"));
  assert.deepEqual(kinds(await harness.after(1)), []);
});

test("a queue blocked by an awakeable and a hung step are detected, and a queue blocked by that step is part of it", async (t) => {
  const accounts = object("accounts", {
    raise: (ctx) => ctx.awakeable().promise,
    note: handler({ tags }, async (_ctx, _customer: string) => {}),
    load: (ctx, ms: number) =>
      ctx.run("download", () => new Promise<void>((done) => void harness.past.clock.after(ms, done))),
  });
  const harness = await WatchHarness.start(t, [accounts]);
  const { client } = harness.past;
  for (let n = 0; n < 5; n++) await client.send(accounts.load, `file-${n}`, 4_000);
  await client.send(accounts.raise, "ada");
  await client.send(accounts.load, "bo", 86_400_000);
  for (const key of ["ada", "ada", "bo"]) await client.send(accounts.note, key, key);
  assert.deepEqual(kinds(await harness.after(2)), []);
  const { open } = await harness.after(15);
  assert.deepEqual(
    open.map(({ title, impact }) => `${title.replace(/17m.*,/, "17m,")}: ${impact}`).toSorted(),
    [
      "Queue accounts/ada has been blocked since 2030-01-07T09:00Z by an unresolved promise or awakeable: 2 calls from customer ada are waiting for accounts/ada",
      'Step "download" of accounts/load has been running for 17m, normally 4s: 1 call; 1 call to accounts is blocked by it',
    ],
  );
  await harness.after(1);
  await harness.sent(2);
  assert.equal(harness.taken.find(({ kind }) => kind === "queue").key, "ada");
});

test("a flapping problem alerts once, a brief handler outage and a pause never do, and a filling disk is detected", async (t) => {
  const naps = service("naps", { take: (ctx) => ctx.sleep("30d") });
  const harness = await WatchHarness.start(t, [naps]);
  harness.freeBytes = () => 3 * 86_400_000 - (harness.past.clock.now() - START);
  const nap = await harness.past.client.send(naps.take);
  harness.away.add(harness.past.engine.tables.service("naps").deployment);
  assert.deepEqual(kinds(await harness.after(1)), ["unserved note"]);
  harness.away.clear();
  assert.deepEqual((await harness.after(0)).healed, []);
  const rule = { concurrency: 0, description: "gateway is down", disabled: false };
  const changes = [{ pattern: "handler:naps/*", rule, expectedVersion: -1 }];
  await harness.past.engine.propose({ kind: "change-limit-rules", changes });
  assert.match((await harness.after(0)).headline, /^naps has been paused since /);
  for (let round = 0; round < 6; round++) {
    harness.problems = round % 2 === 0 ? [{ code: "backup-failed", message: `try ${round}` }] : [];
    await harness.after(1.5);
  }
  await harness.after(5);
  assert.deepEqual(await harness.sent(2), ["began server ticket", "healed server ticket"]);
  await harness.past.engine.propose({ kind: "pause", id: nap.invocationId });
  const { open } = await harness.after(8 * 60);
  assert.deepEqual(kinds({ open }), ["disk ticket", "paused-runs note", "pause note"]);
  assert.equal(open[0].title, "The disk will be full in about 2d");
});

test("an incident whose calls become part of an outage is closed with a reference to it, not marked resolved", async (t) => {
  const sync = handler({ retry: { attempts: 1 } }, () => Promise.reject(new Error("down")));
  const crm = service("crm", { sync });
  const harness = await WatchHarness.start(t, [crm]);
  await harness.past.client.send(crm.sync);
  await harness.after(0);
  assert.deepEqual(await harness.kindsAfter(0.1), ["poisoned ticket"]);
  await Promise.all([1, 2, 3].map(() => harness.past.client.send(crm.sync)));
  await harness.after(2);
  await harness.release("first", [crm]);
  const { open, healed } = await harness.after(6);
  assert.deepEqual([kinds({ open }), healed.map((one) => one.continuedIn)], [["failing page"], [open[0].id]]);
  assert.doesNotMatch(JSON.stringify(open), /callIds/);
  // A restart may repeat an alert.
  const { text } = await until(
    () => harness.taken.find(({ event }) => event === "healed"),
    "the closing alert",
  );
  assert.match(
    text,
    new RegExp(`^Closed: .*\\nSome of its calls are still affected. See incident ${open[0].id}`),
  );
});

test("during a pause, incidents do not suggest a pause, and list the calls that must be resumed separately", async (t) => {
  const crm = service("crm", {
    sync: handler({ retry: { attempts: 1 } }, () => Promise.reject(new Error("down"))),
    push: () => Promise.reject(new TerminalError("down")),
  });
  const harness = await WatchHarness.start(t, [crm]);
  for (let n = 0; n < 6; n++)
    await Promise.all([crm.sync, crm.push].map((one) => harness.past.client.send(one)));
  const pauses = ({ open }) => open.flatMap(({ actions }) => actions).filter(({ kind }) => kind === "pause");
  assert.equal(pauses(await harness.after(2)).length, 2);
  await harness.setRule("handler:crm/*", { concurrency: 0 });
  const report = await harness.after(0);
  assert.deepEqual(pauses(report), []);
  assert.equal(
    report.open.find((one) => one.handler === "sync").outlook,
    "The handler is paused. 6 calls are also paused individually, and must be resumed separately",
  );
});

test("an incident neither suggests repeating a step whose result was not stored, nor quotes the result", async (t) => {
  const crm = service("crm", {
    sync: (ctx) => ctx.run("login", (): unknown => ({ token: "secret", close() {} })),
  });
  const harness = await WatchHarness.start(t, [crm]);
  await harness.past.client.send(crm.sync);
  const [incident] = (await harness.after(2)).open;
  assert.match(incident.outlook, /Supply it with complete-step/);
  assert.doesNotMatch(JSON.stringify(incident), /invocations resume|secret/);
});

test("a release that fails every call permanently pages, although the service has only a minute of history", async (t) => {
  const harness = await WatchHarness.start(
    t,
    shop(() => undefined),
  );
  await order(harness, times(25, "early"));
  await harness.after(1);
  let error = new TerminalError("no such column");
  await harness.release(
    "second",
    shop(() => error),
  );
  await order(harness, times(12, "late"));
  const { open } = await harness.after(1);
  assert.deepEqual(kinds({ open }), ["failing page"]);
  assert.match(open[0].impact, /^12 calls from 12 customers failed permanently .*100%, normally 0%/);
  error = undefined;
  await order(harness, "ada");
  assert.deepEqual(await harness.kindsAfter(1), []);
});

test("the failing calls of other partitions count toward an outage", async (t) => {
  const harness = await WatchHarness.start(
    t,
    shop(() => new Error("401")),
  );
  await order(harness, "ada");
  assert.deepEqual(await harness.kindsAfter(2), ["poisoned note"]);
  const check = async (elsewhere) => {
    const sharing = { elsewhere, failing: new Map(), failedAt: new Map() };
    const open = await findFailingOrPausedCalls(
      new InvocationScan(harness.past.engine, new Map(), sharing),
      new Set(),
    );
    return { open, samples: sharing.failing };
  };
  const { samples } = await check([]);
  assert.deepEqual(kinds(await check([samples])), ["poisoned note"]);
  // The failures of one customer are a ticket, and those of several are an outage.
  assert.deepEqual(kinds(await check([samples, samples])), ["failing ticket"]);
  const ofAnotherCustomer = new Map(
    [...samples].map(([name, sample]) => [
      name,
      { ...sample, failing: sample.failing.map((call) => ({ ...call, tags: { customer: "bob" } })) },
    ]),
  );
  assert.deepEqual(kinds(await check([samples, ofAnotherCustomer])), ["failing page"]);
});

import assert from "node:assert/strict";
import { test } from "node:test";

import { handler, object, service, TerminalError } from "@holdfast/sdk";

import { findBacklogs } from "./backlogs.ts";
import { InvocationScan } from "./invocation-scan.ts";
import { WatchHarness } from "./testing/watch-harness.ts";
import { readWaitingCalls } from "./waiting-calls.ts";

const tags = (customer: string) => ({ customer });
const repeat = (count: number, send: (n: number) => Promise<unknown>) =>
  Promise.all(Array.from({ length: count }, (_, n) => send(n)));
const mail = service("mail", { send: handler({ tags }, async () => {}) });
const ONE_A_MINUTE = { rate: { limit: 1, periodMs: 60_000, burst: 1 } };

test("a tenant whose backlog delays the others is named, and pages when they have waited 15 minutes", async (t) => {
  const harness = await WatchHarness.start(t, [mail]);
  await harness.setRule("handler:mail/*", ONE_A_MINUTE);
  await repeat(130, () => harness.past.client.send(mail.send, "big"));
  await harness.after(0);
  await repeat(3, (n) => harness.past.client.send(mail.send, `small${n}`));
  const [{ severity, title, tags: affected }] = (await harness.after(1)).open;
  assert.match(
    `${severity}: ${title}`,
    /^ticket: A backlog from customer big is delaying other calls to mail/,
  );
  assert.deepEqual(affected[0].values.map(({ value }) => value).toSorted(), ["small0", "small1", "small2"]);
  assert.deepEqual(await harness.kindsAfter(15), ["backlog page"]);
});

test("with scopes, the same backlog starves no tenant: it is a note, and a ticket after 15 minutes", async (t) => {
  const harness = await WatchHarness.start(t, [mail]);
  await harness.setRule("handler:mail/*", ONE_A_MINUTE);
  await repeat(25, () => harness.past.client.send(mail.send, "big", { scope: "big" }));
  await harness.past.client.send(mail.send, "small", { scope: "small" });
  assert.deepEqual(await harness.kindsAfter(3), []);
  assert.deepEqual(await harness.kindsAfter(3), ["backlog note"]);
  const [{ severity, title }] = (await harness.after(10)).open;
  assert.match(`${severity}: ${title}`, /^ticket: Calls to mail have been waiting to start for up to 1\dm/);
  const { open, healed } = await harness.after(10);
  assert.deepEqual(open, []);
  assert.match(healed[0].title, /for up to 2\dm/);
});

test("a backlog names its rule when its oldest call starts during the check", async (t) => {
  const harness = await WatchHarness.start(t, [mail]);
  await harness.setRule("handler:mail/*", ONE_A_MINUTE);
  await repeat(12, () => harness.past.client.send(mail.send, "big"));
  await harness.after(6);
  harness.watch.close();
  const scan = new InvocationScan(harness.past.engine, new Map());
  const waiting = await readWaitingCalls(scan);
  await harness.past.advanceTo(harness.past.clock.now() + 60_000);
  const [{ cause }] = await findBacklogs(scan, waiting, []);
  assert.match(cause, /the rule "mail\/\*" allows/);
});

test("calls that wait for the slot of a hung step belong to its incident", async (t) => {
  const files = service("files", { load: (ctx) => ctx.run("download", () => harness.takes(86_400_000)) });
  const harness = await WatchHarness.start(t, [files]);
  await harness.setRule("handler:files/*", { concurrency: 1 });
  await repeat(2, () => harness.past.client.send(files.load));
  const { open } = await harness.after(61);
  assert.deepEqual(
    open.map(({ kind, impact }) => [kind, impact]),
    [["slow-step", "1 call; 1 call is waiting for a concurrency slot"]],
  );
});

test("a hung provider that holds every slot pages, and names the customers who are waiting", async (t) => {
  let ms = 1_000;
  const load = handler({ tags }, (ctx) => ctx.run("download", () => harness.takes(ms)));
  const files = service("files", { load, poll: (ctx) => ctx.run("poll", () => harness.takes(86_400_000)) });
  const harness = await WatchHarness.start(t, [files]);
  await repeat(12, () => harness.past.client.send(files.load, "earlier"));
  await harness.after(10);
  ms = 86_400_000;
  await harness.setRule("handler:files/load", { concurrency: 3 });
  await repeat(3, (n) => harness.past.client.send(files.load, `holder${n}`));
  await repeat(30, () => harness.past.client.send(files.load, "waiting"));
  // A running call of another handler does not hold a slot.
  await harness.past.client.send(files.poll);
  const [incident, ...others] = (await harness.after(7)).open;
  assert.deepEqual([incident.kind, incident.severity, incident.calls, others], ["slow-step", "page", 33, []]);
  assert.equal(incident.tags[0].values[0].value, "waiting");
  assert.match(incident.outlook, /pause and resume/);
});

test("a hung step does not page while the other slots of its limit serve short calls", async (t) => {
  const files = service("files", { load: (ctx, ms: number) => ctx.run("download", () => harness.takes(ms)) });
  const harness = await WatchHarness.start(t, [files]);
  await harness.setRule("handler:files/*", { concurrency: 2 });
  await harness.past.client.send(files.load, 86_400_000);
  await repeat(110, () => harness.past.client.send(files.load, 5_000));
  assert.deepEqual((await harness.kindsAfter(7)).toSorted(), ["backlog note", "slow-step ticket"]);
});

test("the steps of other services count among the holders of a scope's slots", async (t) => {
  const load = (ctx) => ctx.run("download", () => harness.takes(86_400_000));
  const files = service("files", { load });
  const harness = await WatchHarness.start(t, [files, mail]);
  await harness.setRule("acme", { concurrency: 1 });
  await harness.past.client.send(files.load, undefined, { scope: "acme" });
  await repeat(10, () => harness.past.client.send(mail.send, "waiting", { scope: "acme" }));
  assert.deepEqual(await harness.kindsAfter(61), ["slow-step page"]);
});

test("a backlog behind long steps without a history names the step before it suggests a higher limit", async (t) => {
  const files = service("files", { load: (ctx) => ctx.run("download", () => harness.takes(86_400_000)) });
  const harness = await WatchHarness.start(t, [files]);
  await harness.setRule("handler:files/*", { concurrency: 1 });
  await repeat(2, () => harness.past.client.send(files.load));
  const [{ kind, cause, outlook }] = (await harness.after(16)).open;
  assert.equal(kind, "backlog");
  assert.match(cause, /Step "download" has been running for 1\dm/);
  assert.match(outlook, /^If these steps are hung, .*pause and resume/);
});

test("a key whose queue moves too slowly is a backlog", async (t) => {
  const ledger = object("ledger", { post: (ctx) => ctx.sleep("1m") });
  const harness = await WatchHarness.start(t, [ledger]);
  await repeat(20, () => harness.past.client.send(ledger.post, "main"));
  const { open } = await harness.after(16);
  assert.deepEqual(
    open.map(({ kind, severity }) => `${kind} ${severity}`),
    ["backlog ticket"],
  );
  assert.match(open[0].cause, /the lock of ledger\/main/);
});

for (const pattern of ["handler:mail/*", "acme"]) {
  test(`the pause of ${pattern} becomes a ticket when it has held a call for an hour`, async (t) => {
    const harness = await WatchHarness.start(t, [mail]);
    await harness.setRule(pattern, { concurrency: 0 });
    assert.deepEqual(await harness.kindsAfter(90), ["pause note"]);
    await harness.past.client.send(mail.send, "ada", { scope: "acme" });
    assert.deepEqual(await harness.kindsAfter(30), ["pause note"]);
    assert.deepEqual(await harness.kindsAfter(31), ["pause ticket"]);
  });
}

test("calls that expire in a queue are an incident, and a pause is not suggested", async (t) => {
  const harness = await WatchHarness.start(t, [mail]);
  await harness.setRule("handler:mail/*", ONE_A_MINUTE);
  await repeat(12, () => harness.past.client.send(mail.send, "ada", { expireAfter: "150s" }));
  const [{ title, actions }] = (await harness.after(4)).open;
  assert.match(title, /^Calls to mail\/send have been expiring in the queue/);
  assert.deepEqual(
    actions.map(({ kind }) => kind),
    ["open", "open"],
  );
});

test("an outage stays a page when a few calls of one customer are also being retried, and does not resolve without a success", async (t) => {
  let isDown = true;
  const retry = { attempts: 4, initial: "1m", max: "1m", whenExhausted: "kill" };
  const charge = handler({ tags, retry }, async (_ctx, customer: string) => {
    if (isDown) throw customer === "ada" ? new Error("timeout") : new TerminalError("declined");
  });
  const billing = service("billing", { charge });
  const harness = await WatchHarness.start(t, [billing]);
  await repeat(50, (n) => harness.past.client.send(billing.charge, `c${n}`));
  await repeat(3, () => harness.past.client.send(billing.charge, "ada"));
  harness.watch.close();
  await harness.past.advanceTo(harness.past.clock.now() + 90_000);
  await harness.release("first", [billing]);
  await harness.past.client.send(billing.charge, "bo");
  const { open } = await harness.after(0);
  assert.deepEqual(
    open.map(({ severity, calls }) => [severity, calls >= 53]),
    [["page", true]],
  );
  await harness.after(10);
  assert.deepEqual(await harness.kindsAfter(8 * 60), ["failing page"]);
  isDown = false;
  await harness.past.client.send(billing.charge, "bo");
  assert.deepEqual(await harness.kindsAfter(1), []);
});

test("a step that becomes 100 times slower is one incident, even across a restart, but one slow execution is not", async (t) => {
  const search = service("search", { index: (ctx, ms: number) => ctx.run("write", () => harness.takes(ms)) });
  const pages = service("pages", { save: (ctx, ms: number) => ctx.call(search.index, ms) });
  const harness = await WatchHarness.start(t, [search, pages]);
  const save = (count: number, ms: number) => repeat(count, () => harness.past.client.send(pages.save, ms));
  await save(20, 30);
  await harness.after(0);
  await save(1, 9_000);
  assert.deepEqual(await harness.kindsAfter(0.2), []);
  await save(6, 3_000);
  const titles = async (minutes: number) => (await harness.after(minutes)).open.map(({ title }) => title);
  const expected = ['Step "write" of search/index has slowed down: it takes 3s, normally 30ms'];
  assert.deepEqual(await titles(0.2), expected);
  await harness.after(2);
  await harness.release("first", [search, pages]);
  assert.deepEqual(await titles(10), expected);
  await save(9, 40);
  assert.deepEqual(await titles(0.2), []);
});

test("a handler without steps that slows down with a release is compared with the stored history", async (t) => {
  const reports = (ms: number) => service("reports", { build: () => harness.takes(ms) });
  const harness = await WatchHarness.start(t, [reports(20)]);
  await repeat(10, () => harness.past.client.send(reports(0).build));
  await harness.after(11);
  await harness.release("second", [reports(2_000)]);
  await repeat(5, () => harness.past.client.send(reports(0).build));
  assert.equal(
    (await harness.after(0.2)).headline,
    "reports/build has slowed down: it takes 2s, normally 20ms",
  );
});

test("calls that wait for the server's attempt limit are a ticket after five minutes", async (t) => {
  const files = service("files", { load: (ctx) => ctx.run("download", () => harness.takes(240_000)) });
  const harness = await WatchHarness.start(t, [files]);
  harness.past.limits = { attemptsMax: 2 };
  await harness.release("first", [files]);
  await repeat(6, () => harness.past.client.send(files.load));
  assert.deepEqual(await harness.kindsAfter(1), ["backlog note"]);
  const { open } = await harness.after(5);
  assert.deepEqual(
    open.map(({ severity, impact, cause }) => [severity, impact, cause]),
    [
      [
        "ticket",
        "2 calls cannot start",
        "2 attempts are running, the maximum that session.attemptsMax allows",
      ],
    ],
  );
  assert.deepEqual(await harness.kindsAfter(2), []);
});

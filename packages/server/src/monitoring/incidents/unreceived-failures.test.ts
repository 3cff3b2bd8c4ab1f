import assert from "node:assert/strict";
import { test } from "node:test";

import { DAY, HoldfastError, HOUR } from "@holdfast/protocol";
import { handler, service, TerminalError, workflow } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { runCallAction } from "../../admin/operations/actions/invocation-actions.ts";
import { HttpServer } from "../../base/http/http-server.ts";
import { createIngress } from "../../ingress/ingress.ts";
import { listenOptions, settings } from "../../ingress/testing/ingress-harness.ts";
import { IncidentLedger } from "./ledger.ts";
import { serveAdmin } from "./testing/harness-admin.ts";
import { postToIngress } from "./testing/harness-ingress.ts";
import { WatchHarness } from "./testing/watch-harness.ts";

const DECLINED = { service: "billing", handler: "charge", step: "pay", code: "402" };

async function start(t) {
  const world = { error: "no capacity", started: Promise.withResolvers() };
  const deploy = workflow("deploy", (ctx) =>
    ctx.run("start", () => {
      if (world.error !== undefined) throw new TerminalError(world.error);
    }),
  );
  const pager = service("pager", { report: async () => {} });
  const pay = (status) => () => Promise.reject(new TerminalError(`the bank returned ${status}`, { status }));
  const billing = service("billing", {
    charge: (ctx, status) => ctx.run("pay", pay(status ?? 402)),
    slowly: async (ctx) => {
      world.started.resolve();
      await ctx.sleep("1m");
      await pay(402)();
    },
    reported: handler({ onFailure: pager.report }, pay(402)),
  });
  const shop = service("shop", {
    fallBack: (ctx) => ctx.call(billing.charge, 402).catch(() => "invoice"),
  });
  const services = [deploy, pager, billing, shop];
  const harness = await WatchHarness.start(t, services, { alertsOnFirstFailure: true });
  const send = async (...call) => (await harness.past.client.send(...call)).invocationId;
  const failed = async (minutes = 1) =>
    (await harness.after(minutes)).failed
      .map((each) => `${each.severity} ${each.handler} ${each.calls}`)
      .toSorted();
  const admin = async (method, path, body) => {
    const { url, token } = await serveAdmin(t, harness);
    const headers = {
      authorization: `Bearer ${token}`,
      "content-type": "application/json",
      connection: "close",
    };
    const response = await fetch(url + path, { method, headers, body: JSON.stringify(body) });
    return { status: response.status, body: await response.json() };
  };
  return { harness, world, deploy, billing, shop, services, send, failed, admin };
}

test("one failed workflow sends an alert with its key, although a client attached, and a restart resolves it", async (t) => {
  const { harness, world, deploy, send } = await start(t);
  const id = await send(deploy, "web-13");
  await assert.rejects(harness.past.client.handle(id).attach());
  const [incident, ...others] = (await harness.after(1)).failed;
  assert.deepEqual([incident.invocationKeys, others], [{ [id]: "web-13" }, []]);
  assert.deepEqual(await harness.sent(1), ["began failed ticket"]);
  assert.match(harness.taken[0].text, /\(key web-13\)\nno capacity/);
  assert.equal(incident.actions[0].dryRunCommand, `holdfast repair --incident ${incident.id} --dry-run`);

  world.error = undefined;
  const { engine } = harness.past;
  await runCallAction(engine, engine.tables.invocations.get(id), {
    action: "restart",
    fromCommand: "failed",
  });
  await harness.after(7);
  assert.deepEqual(await harness.sent(2), ["began failed ticket", "healed failed ticket"]);
});

test("a group sends one alert, also across a restart; another group and a failure after an acknowledgement send their own", async (t) => {
  const { harness, world, deploy, services, send, failed } = await start(t);
  await send(deploy, "web-1");
  await harness.after(1);
  await harness.sent(1);
  await harness.release("first", services);
  await send(deploy, "web-2");
  assert.deepEqual(await failed(10), ["ticket run 2"]);
  world.error = "the image is missing";
  await send(deploy, "web-3");
  const [{ id }] = (await harness.after(2)).failed;
  await harness.sent(2);
  await harness.acknowledge(id);
  await harness.sent(3);
  assert.deepEqual(await failed(), []);
  await send(deploy, "web-4");
  assert.deepEqual(await failed(), ["ticket run 1"]);
  await harness.sent(4);
  assert.deepEqual(
    harness.taken.map(({ event }) => event),
    ["began", "worsened", "healed", "began"],
  );
  assert.match(harness.taken[1].text, /New failure \(key web-3\): the image is missing/);
  assert.match(harness.taken[3].text, /\(key web-4\)/);
});

test("a failure that a call, a calling handler or onFailure received sends no alert, also after a restart", async (t) => {
  const { harness, billing, shop, services, send, failed } = await start(t);
  await assert.rejects(harness.past.client.call(billing.charge, 402));
  assert.equal(await postToIngress(harness, "/billing/charge", {}), 402);
  await send(shop.fallBack);
  await send(billing.reported);
  assert.deepEqual(await failed(), ["note charge 1", "note charge 2", "note reported 1"]);
  await harness.release("first", services);
  assert.deepEqual(await failed(), ["note charge 1", "note charge 2", "note reported 1"]);
  assert.deepEqual(harness.taken, []);
});

test("a call whose client has disconnected sends an alert", async (t) => {
  const { harness, world, failed } = await start(t);
  const ingress = createIngress(harness.past.engine, settings, assert.ifError);
  const client = new AbortController();
  let served;
  const server = await HttpServer.listen(
    listenOptions((req, res) => {
      served = res;
      ingress(req, res);
    }),
  );
  t.after(() => server.close());
  const response = fetch(`${server.url}/billing/slowly`, { method: "POST", signal: client.signal });
  await world.started.promise;
  client.abort();
  await assert.rejects(response);
  await until(() => served.destroyed, "the server to notice the disconnection");
  assert.deepEqual(await failed(2), ["ticket slowly 1"]);
});

test("a failure whose receipt can still arrive is not listed in a note", async (t) => {
  const { harness, deploy, send, failed } = await start(t);
  await assert.rejects(harness.past.client.handle(await send(deploy, "web-1")).attach());
  await harness.past.engine.checkpoint();
  assert.deepEqual((await harness.watch.report()).open, []);
  assert.deepEqual(await failed(), ["ticket run 1"]);
});

test("with first-failure alerts off, a failure is a note", async (t) => {
  const { harness, deploy, services, send, failed } = await start(t);
  harness.alertsOnFirstFailure = false;
  await harness.release("first", services);
  await send(deploy, "web-13");
  assert.deepEqual(await failed(), ["note run 1"]);
});

test("a mark silences only its own step and code, survives a restart, and is audited and removable", async (t) => {
  const { harness, billing, services, send, failed, admin } = await start(t);
  await send(billing.charge, 402);
  const [{ actions }] = (await harness.after(1)).failed;
  assert.equal(actions.at(-1).command, "holdfast expected-failures add billing/charge --step pay --code 402");
  await admin("POST", "/expected-failures", { ...DECLINED, step: undefined });
  assert.deepEqual(await failed(), ["ticket charge 1"]);

  const { body: mark } = await admin("POST", "/expected-failures", DECLINED);
  assert.deepEqual((await admin("POST", "/expected-failures", DECLINED)).body, mark);
  await harness.release("first", services);
  assert.deepEqual((await admin("GET", "/expected-failures")).body.items[1], {
    ...mark,
    ...DECLINED,
    markedBy: "ada",
  });
  assert.deepEqual(await failed(), ["note charge 1"]);
  // This message is in the same group.
  await send(billing.charge, 401);
  assert.deepEqual(await failed(), ["note charge 1", "ticket charge 1"]);

  await admin("DELETE", `/expected-failures/${mark.id}`);
  assert.deepEqual(await failed(), ["ticket charge 2"]);
  const { items } = (await admin("GET", "/audit")).body;
  assert.deepEqual(
    items.map(({ action, detail }) => `${action}: ${detail}`),
    [
      "unmark expected failure: code 402 in pay",
      "mark expected failure: code 402 in pay",
      "mark expected failure: code 402 outside any step",
    ],
  );
});

test("another code in the same group sends its own alert, and an acknowledgement leaves marked failures in their note", async (t) => {
  const { harness, billing, send, failed, admin } = await start(t);
  await send(billing.charge, 402);
  await harness.after(1);
  await send(billing.charge, 401);
  await harness.after(10);
  assert.deepEqual(await harness.sent(2), ["began failed ticket", "worsened failed ticket"]);
  await admin("POST", "/expected-failures", DECLINED);
  const ticket = (await harness.after(1)).failed.find(({ severity }) => severity === "ticket");
  await harness.acknowledge(ticket.id);
  assert.deepEqual(await failed(), ["note charge 1"]);
});

test("no mark is suggested for an error without a code or a status", async (t) => {
  const { harness, deploy, send } = await start(t);
  await send(deploy, "web-13");
  const [{ actions }] = (await harness.after(1)).failed;
  assert.deepEqual(
    actions.filter(({ command }) => command?.includes("expected-failures")),
    [],
  );
});

test("the handlers beyond ten share one incident, whose acknowledgement covers only them", async (t) => {
  const names = Array.from({ length: 14 }, (_, index) => `job${index}`);
  const fail = () => Promise.reject(new TerminalError("the database is gone"));
  const jobs = service("jobs", Object.fromEntries(names.map((name) => [name, fail])));
  const harness = await WatchHarness.start(t, [jobs], { alertsOnFirstFailure: true });
  for (const name of names) await harness.past.client.send(jobs[name]);
  const { failed } = await harness.after(1);
  const shared = failed.find((each) => each.handler === undefined);
  assert.deepEqual([failed.length, shared.severity, shared.calls], [11, "ticket", 4]);
  assert.match(shared.impact, /^4 calls failed permanently in jobs\/job/);
  const [first, second] = failed.filter((each) => each !== shared);
  await harness.acknowledge(first.id);
  const { failed: rest } = await harness.after(1);
  assert.deepEqual([rest.length, rest.find(({ id }) => id === shared.id).calls], [10, 4]);
  await harness.acknowledge(shared.id);
  await harness.acknowledge(second.id);
  assert.equal((await harness.after(1)).failed.length, 8);
});

async function restart({ past: { engine } }, id) {
  await runCallAction(engine, engine.tables.invocations.get(id), {
    action: "restart",
    fromCommand: "failed",
  });
}

const eventsOf = ({ taken }) => taken.map(({ event }) => event);

for (const minutes of [0, 2])
  test(`a failure ${minutes} minutes after a repair sends an alert`, async (t) => {
    const { harness, world, deploy, send } = await start(t);
    const id = await send(deploy, "web-1");
    await harness.after(1);
    world.error = undefined;
    await restart(harness, id);
    await until(
      () => harness.past.engine.tables.invocations.get(id).extras.isUnhandledFailure !== true,
      "the repair",
    );
    if (minutes > 0) await harness.after(minutes);
    world.error = "no capacity";
    await send(deploy, "web-2");
    await harness.after(2);
    await harness.sent(2);
    assert.match(harness.taken[1].text, /New failure \(key web-2\): no capacity/);
  });

test("a mark that is deleted after three minutes sends an alert", async (t) => {
  const { harness, billing, send, admin } = await start(t);
  await send(billing.charge, 402);
  await harness.after(1);
  const { body: mark } = await admin("POST", "/expected-failures", DECLINED);
  await harness.after(3);
  await admin("DELETE", `/expected-failures/${mark.id}`);
  await harness.after(2);
  assert.deepEqual(await harness.sent(2), ["began failed ticket", "worsened failed ticket"]);
});

test("a restart that fails again sends one alert", async (t) => {
  const { harness, deploy, send } = await start(t);
  const id = await send(deploy, "web-1");
  await send(deploy, "web-2");
  await harness.after(1);
  await restart(harness, id);
  await harness.after(20);
  await harness.sent(2);
  assert.deepEqual(eventsOf(harness), ["began", "worsened"]);
  assert.match(harness.taken[1].text, /A restart failed \(key web-1\): no capacity/);
});

test("a burst of expected failures does not hide the failure of another handler", async (t) => {
  const { harness, deploy, billing, send, admin } = await start(t);
  await admin("POST", "/expected-failures", DECLINED);
  await send(billing.slowly);
  await harness.acknowledge((await harness.after(2)).failed[0].id);
  await send(deploy, "web-1");
  await harness.past.advanceTo(harness.past.clock.now() + 1);
  await Promise.all(Array.from({ length: 2_000 }, () => send(billing.charge, 402)));
  const { failed } = await harness.after(1);
  assert.deepEqual(
    failed.filter((each) => each.handler !== "charge").map((each) => `${each.severity} ${each.handler}`),
    ["ticket run"],
  );
});

for (const retention of [
  { journalRetention: "0s" },
  { journalRetention: "5s" },
  { workflowRetention: "5s" },
  { journalRetention: "3m" },
])
  test(`with ${JSON.stringify(retention)}, a failure sends an alert, and stays open until it is acknowledged`, async (t) => {
    const fail = (ctx) =>
      ctx.run("start", () => Promise.reject(new TerminalError("no capacity", { status: 503 })));
    const isWorkflow = "workflowRetention" in retention;
    const deploy = isWorkflow
      ? workflow("deploy", retention, fail)
      : service("deploy", retention, { run: fail });
    const harness = await WatchHarness.start(t, [deploy], { alertsOnFirstFailure: true });
    const { client } = harness.past;
    const { invocationId } = await (isWorkflow ? client.send(deploy, "web-1") : client.send(deploy.run));
    await assert.rejects(client.handle(invocationId).attach());
    // The first check runs after 15 seconds.
    await harness.past.advanceTo(
      harness.past.clock.now() + (retention.journalRetention === "3m" ? 200_000 : 6_000),
    );
    await harness.past.engine.checkpoint();
    await harness.past.engine.removeExpired();
    await harness.after(1);
    assert.equal(harness.past.engine.tables.invocations.get(invocationId), undefined);
    await harness.release("first", [deploy]);
    const [incident] = (await harness.after(10)).failed;
    assert.deepEqual([incident.calls, incident.cause], [1, "no capacity"]);
    assert.match(incident.outlook, /^1 call.* can no longer be restarted/);
    assert.deepEqual(
      incident.actions.map(({ command }) => command),
      ["holdfast expected-failures add deploy/run --step start --code 503"],
    );
    await harness.acknowledge(incident.id);
    assert.deepEqual((await harness.after(1)).failed, []);
    await harness.sent(2);
    assert.deepEqual(eventsOf(harness), ["began", "healed"]);
    assert.match(harness.taken[1].text, /Closed: /);
  });

test("without retention, a received or expected failure sends no alert, and a burst is counted", async (t) => {
  const charge = (ctx, status) =>
    ctx.run("pay", () => Promise.reject(new TerminalError("no", { status: status ?? 400 })));
  const billing = service("billing", { journalRetention: "0s" }, { charge });
  const { harness, send, failed, admin } = await start(t);
  await harness.release("second", [billing]);
  await admin("POST", "/expected-failures", DECLINED);
  await send(billing.charge, 402);
  await assert.rejects(harness.past.client.call(billing.charge, 401));
  assert.equal(await postToIngress(harness, "/billing/charge", {}), 400);
  assert.deepEqual(await failed(), []);
  await Promise.all(Array.from({ length: 30 }, () => send(billing.charge, 401)));
  assert.match((await harness.after(1)).failed[0].impact, /^At least 30 calls/);
});

test("the alert for a failure that a bulk restart skips suggests a restart by ID", async (t) => {
  const jobs = service("jobs", { fail: () => Promise.reject(new TerminalError("no capacity")) });
  const parent = service("parent", {
    run: async (ctx) => {
      await ctx.attach((await ctx.send(jobs.fail)).invocationId).catch(() => {});
    },
  });
  const harness = await WatchHarness.start(t, [jobs, parent], { alertsOnFirstFailure: true });
  await harness.past.client.send(parent.run);
  const { actions, invocations, outlook } = (await harness.after(1)).failed.find(
    ({ severity }) => severity === "ticket",
  );
  assert.deepEqual(
    actions.map(({ command }) => command).filter((command) => / (restart|repair) /.test(command)),
    [`holdfast invocations restart ${invocations[0]} --from failed --dry-run`],
  );
  assert.match(outlook, /A bulk restart skips 1 call/);
});

test("the alert for a deadline names the timeout, and its mark does not match a conflict", async (t) => {
  const jobs = service("jobs", { wait: handler({ timeout: "10s" }, (ctx) => ctx.sleep("1h")) });
  const harness = await WatchHarness.start(t, [jobs], { alertsOnFirstFailure: true });
  await harness.past.client.send(jobs.wait);
  const [{ cause, actions }] = (await harness.after(1)).failed;
  assert.match(cause, /^Timed out/);
  assert.match(actions.at(-1).command, / --code timed-out$/);
});

test("a group whose incident has stayed open sends an alert again after two quiet days", async (t) => {
  const { harness, deploy, services, send } = await start(t);
  await send(deploy, "web-1");
  await harness.after(1);
  await harness.sent(1);
  await harness.outage(2 * DAY, "first", services);
  await harness.after(1);
  await send(deploy, "web-2");
  await harness.after(0);
  await harness.after(3);
  assert.deepEqual(await harness.sent(2), ["began failed ticket", "worsened failed ticket"]);
  assert.match(harness.taken[1].text, /New failure \(key web-2\)/);
});

test("a purge resolves the incident, which therefore does not keep the key", async (t) => {
  const { harness, deploy, send, failed } = await start(t);
  const id = await send(deploy, "ada");
  assert.deepEqual(await failed(), ["ticket run 1"]);
  await harness.past.engine.propose({ kind: "purge", id, journalOnly: false });
  assert.deepEqual(await failed(), []);
});

test("a retained failure stays acknowledged after its incident has been forgotten", async (t) => {
  const deploy = workflow("deploy", { workflowRetention: "90d", journalRetention: "90d" }, () =>
    Promise.reject(new TerminalError("no capacity")),
  );
  const harness = await WatchHarness.start(t, [deploy], { alertsOnFirstFailure: true });
  await harness.past.client.send(deploy, "web-1");
  await harness.acknowledge((await harness.after(1)).failed[0].id);
  await harness.outage(31 * DAY, "first", [deploy]);
  assert.deepEqual((await harness.after(2)).failed, []);
});

test("an expired failure that follows marked ones survives a restart of the server", async (t) => {
  const pay = (ctx, status) =>
    ctx.run("pay", () => Promise.reject(new TerminalError("rejected", { status })));
  const billing = service("billing", { charge: handler({ journalRetention: "0s" }, pay) });
  const harness = await WatchHarness.start(t, [billing], { alertsOnFirstFailure: true });
  for (const status of [402, 402, 402]) await harness.past.client.send(billing.charge, status);
  await harness.after(1);
  const { url, token } = await serveAdmin(t, harness);
  const headers = {
    authorization: `Bearer ${token}`,
    "content-type": "application/json",
    connection: "close",
  };
  await fetch(`${url}/expected-failures`, { method: "POST", headers, body: JSON.stringify(DECLINED) });
  await harness.after(1);
  await harness.past.client.send(billing.charge, 401);
  await harness.after(2);
  await harness.past.engine.checkpoint();
  await harness.release("first", [billing]);
  assert.deepEqual(
    (await harness.after(7)).failed.map(({ calls }) => calls),
    [1],
  );
});

async function startWithoutRetention(t) {
  const deploy = workflow("deploy", { journalRetention: "0s" }, (ctx, error) =>
    Promise.reject(new TerminalError(error)),
  );
  const harness = await WatchHarness.start(t, [deploy], { alertsOnFirstFailure: true });
  const fail = (key, error) => harness.past.client.send(deploy, key, error);
  const wait = async (hours) => {
    await harness.after(2);
    await harness.outage(hours * HOUR, "first", [deploy]);
    await harness.after(1);
  };
  const alertAbout = (key) =>
    until(() => harness.taken.some(({ text }) => text.includes(`(key ${key})`)), `an alert about ${key}`);
  return { harness, deploy, fail, wait, alertAbout };
}

test("without retention, a group that returns sends an alert while another one continues", async (t) => {
  const { harness, fail, wait, alertAbout } = await startWithoutRetention(t);
  await fail("old", "bad credentials");
  for (let index = 0; index < 23; index++) {
    if (index > 20) await wait(20);
    await fail(`web-${index}`, "no capacity");
  }
  await fail("important", "bad credentials");
  await harness.after(0.1);
  await fail("web-next", "no capacity");
  await harness.after(15);
  await alertAbout("important");
});

test("expired failures are counted once, although checks fail and the server restarts", async (t) => {
  const { harness, deploy, fail } = await startWithoutRetention(t);
  const impact = async () => (await harness.after(1)).failed.map((each) => each.impact);
  await fail("web-1", "no capacity");
  await harness.after(1);
  await fail("web-2", "no capacity");
  const update = t.mock.method(IncidentLedger.prototype, "update", () => {
    throw new HoldfastError("shutting-down");
  });
  await assert.rejects(harness.after(1), { code: "shutting-down" });
  update.mock.restore();
  assert.deepEqual(await impact(), ["At least 2 calls failed permanently (keys web-2, web-1)"]);
  await fail("web-3", "no capacity");
  await harness.release("first", [deploy]);
  assert.deepEqual(await impact(), ["At least 3 calls failed permanently (keys web-3, web-2, web-1)"]);
  assert.deepEqual(await harness.sent(1), ["began failed ticket"]);
});

test("rare causes do not lengthen the interval between alerts", async (t) => {
  const { harness, fail, wait, alertAbout } = await startWithoutRetention(t);
  for (let index = 0; index < 6; index++) {
    await wait(72);
    await fail(`web-${index}`, "no capacity");
  }
  await harness.after(2);
  await fail("important", "the image is missing");
  await harness.after(10);
  await alertAbout("important");
});

test("invalid marks are rejected", async (t) => {
  const { admin } = await start(t);
  const statuses = [(await admin("DELETE", "/expected-failures/exp_none")).status];
  for (const change of [{ handler: "refund" }, { code: undefined }, { step: "" }, { message: "declined" }])
    statuses.push((await admin("POST", "/expected-failures", { ...DECLINED, ...change })).status);
  assert.deepEqual(statuses, [404, 404, 400, 400, 400]);
});

import assert from "node:assert/strict";
import { it } from "node:test";

import { HoldfastError } from "@holdfast/protocol";
import { object, service, workflow } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";
import { z } from "zod";

import { systemClock } from "../../base/clock.ts";
import { changeRules } from "../../runtime/engine/limit-rule-changes.ts";
import { servePartitions } from "./testing/partitions.ts";

/** The partition that receives the requests. */
const ENTRY = 2;

async function setUp(t, options = {}, settings = {}) {
  const runs: unknown[] = [];
  const run = async (_ctx, input: unknown) => (runs.push(input), input);
  const served = await servePartitions(
    t,
    [
      service("plain", options, { run }),
      object("keyed", options, { run }),
      workflow("flow", { ...options, promises: { approval: z.string() } }, run),
    ],
    settings,
  );
  const { servers, peers, ingressUrls } = served;
  const post = async (path: string, input: unknown, headers = {}, partition = ENTRY) => {
    const response = await fetch(`${ingressUrls[partition]}/${path}`, {
      method: "POST",
      headers: { "content-type": "application/json", ...headers },
      body: JSON.stringify(input),
    });
    return await response.json();
  };
  /** Disconnects the entry partition from the next partition that accepts a call, before the response is sent. */
  const loseResponse = () => {
    const { promise, resolve } = Promise.withResolvers();
    const mocks = [0, 1].map((owner) => {
      const { engine } = servers[owner];
      const submit = engine.submit.bind(engine);
      return t.mock.method(engine, "submit", (record, ...rest) => {
        submit(record, ...rest);
        if (record.kind !== "invoke") return;
        for (const { mock } of mocks) mock.restore();
        const watch = peers[ENTRY].watchOf(owner);
        const { node, epoch } = watch.lead;
        watch.interrupt();
        watch.update({ leader: undefined, epoch });
        const row = () => engine.tables.invocations.get(record.id);
        resolve({
          id: record.id,
          completed: () => until(() => (row()?.status ?? "completed") === "completed"),
          removed: () => until(() => row() === undefined),
          reconnect: () => watch.update({ leader: node, epoch }),
        });
      });
    });
    return promise;
  };
  return { ...served, runs, post, loseResponse, key: served.keyIn(1) };
}

for (const [name, options, path, headers] of [
  ["call without retention", { journalRetention: 0 }, "keyed/KEY/run"],
  ["send without retention", { journalRetention: 0 }, "keyed/KEY/run/send"],
  ["call with a short retention", { journalRetention: "10s" }, "keyed/KEY/run"],
  [
    "call whose key is not retained",
    { idempotencyRetention: 0 },
    "keyed/KEY/run",
    { "idempotency-key": "a" },
  ],
  ["workflow without retention", { workflowRetention: 0 }, "flow/KEY/run"],
] as const)
  it(`does not run a forwarded ${name} again after its response was lost`, async (t) => {
    const { post, loseResponse, runs, key, servers } = await setUp(t, options);
    const lost = loseResponse();
    const response = post(path.replace("KEY", key), "once", headers);
    const { id, completed, removed, reconnect } = await lost;
    await completed();
    await servers[1].engine.propose({ kind: "expire", ids: [id], budget: true });
    await removed();
    reconnect();
    const { error, message, hint } = await response;
    assert.deepEqual([error, runs], ["outcome-unknown", ["once"]]);
    assert.match(message, /cannot determine whether the request took effect/);
    assert.match(hint, /even with an idempotency key/);
  });

for (const [name, recordFor, headers] of [
  ["a purge", (id) => ({ kind: "purge", id, journalOnly: false }), { "idempotency-key": "a" }],
  ["the disk budget", (id) => ({ kind: "expire", ids: [id], budget: true })],
] as const)
  it(`does not run a recent call again after ${name} has removed it`, async (t) => {
    const { post, loseResponse, runs, key, servers } = await setUp(t);
    const lost = loseResponse();
    const response = post(`keyed/${key}/run`, "once", headers);
    const { id, completed, reconnect } = await lost;
    await completed();
    await servers[1].engine.propose(recordFor(id));
    reconnect();
    assert.deepEqual([(await response).error, runs], ["outcome-unknown", ["once"]]);
  });

it("does not run an expired call again after its retention period was raised", async (t) => {
  const { post, loseResponse, runs, key, servers } = await setUp(t, { journalRetention: 0 });
  const lost = loseResponse();
  const response = post(`keyed/${key}/run`, "once");
  const { removed, reconnect } = await lost;
  await removed();
  const { tables } = servers[1].engine;
  const settingsOf = tables.handlerSettings.bind(tables);
  t.mock.method(tables, "handlerSettings", (...handler) => ({
    ...settingsOf(...handler),
    journalRetentionMs: 3_600_000,
  }));
  reconnect();
  assert.deepEqual([(await response).error, runs], ["outcome-unknown", ["once"]]);
});

it("does not run an old call again after the disk budget has removed it", async (t) => {
  const { post, loseResponse, runs, key, servers } = await setUp(t);
  const lost = loseResponse();
  const response = post(`keyed/${key}/run`, "once");
  const { id, completed, reconnect } = await lost;
  await completed();
  await servers[1].engine.propose({ kind: "expire", ids: [id], budget: true });
  const elapsed = systemClock.elapsed.bind(systemClock);
  t.mock.method(systemClock, "elapsed", () => elapsed() + 600_000);
  reconnect();
  assert.deepEqual([(await response).error, runs], ["outcome-unknown", ["once"]]);
});

for (const [name, path, headers] of [
  ["call with an idempotency key", "keyed/KEY/run", { "idempotency-key": "a" }],
  ["workflow", "flow/KEY/run"],
] as const)
  it(`starts an old ${name} whose first attempt was not recorded`, async (t) => {
    const { post, runs, key, servers, peers } = await setUp(t);
    const elapsed = systemClock.elapsed.bind(systemClock);
    const { engine } = servers[1];
    const submit = engine.submit.bind(engine);
    const { mock } = t.mock.method(engine, "submit", (record, ...rest) => {
      if (record.kind !== "invoke") return submit(record, ...rest);
      mock.restore();
      t.mock.method(systemClock, "elapsed", () => elapsed() + 600_000);
      peers[ENTRY].watchOf(1).interrupt();
    });
    assert.deepEqual([await post(path.replace("KEY", key), "once", headers), runs], ["once", ["once"]]);
  });

it("responds to a repeated call with the retained result", async (t) => {
  const { post, loseResponse, runs, key } = await setUp(t);
  const lost = loseResponse();
  const response = post(`keyed/${key}/run`, "once");
  const { completed, reconnect } = await lost;
  await completed();
  reconnect();
  assert.deepEqual([await response, runs], ["once", ["once"]]);
});

it("does not let a repeated send supersede the call that superseded it", async (t) => {
  const { post, loseResponse, key, servers } = await setUp(t);
  const send = (input: string, partition: number) =>
    post(`keyed/${key}/run/send`, input, { "x-holdfast-queue": "debounce=1h" }, partition);
  const lost = loseResponse();
  const older = send("older", ENTRY);
  const { id, reconnect } = await lost;
  const newer = await send("newer", 1);
  reconnect();
  assert.equal((await older).invocationId, id);
  const statuses = [id, newer.invocationId].map(
    (each) => servers[1].engine.tables.invocations.get(each).status,
  );
  assert.deepEqual(statuses, ["completed", "scheduled"]);
});

for (const [options, expected] of [
  [{}, "paused"],
  [{ journalRetention: 0 }, "outcome-unknown"],
] as const)
  it(`responds with ${expected} to a repeated call that is paused and has no invocation`, async (t) => {
    const { post, runs, key, peers, servers, adminUrl } = await setUp(t, options);
    const paused = await fetch(`${adminUrl}/limits/rules/pause`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ pattern: "handler:keyed/*", because: "test", refuse: true }),
    });
    assert.ok(paused.ok, await paused.text());
    // Lose the first attempt before the owner has responded.
    const { rejected } = servers[1].engine.meters;
    t.mock.method(rejected, "record", () => peers[ENTRY].watchOf(1).interrupt(), { times: 1 });
    assert.deepEqual([(await post(`keyed/${key}/run`, "never")).error, runs], [expected, []]);
  });

const SINGLETON = {
  pattern: "handler:plain/run",
  expectedVersion: -1,
  rule: { concurrency: undefined, description: "", disabled: false, queueing: { singleton: "replace" } },
};

/** Sends to the plain service until a send is forwarded, and loses the response to that send. */
async function loseSend({ post, loseResponse }) {
  const losing = loseResponse();
  for (let input = 0; ; input++) {
    const response = post("plain/run/send", input);
    const lost = await Promise.race([losing, response.then(() => undefined)]);
    if (lost !== undefined) return { ...lost, input, response };
  }
}

it("finds a repeated send that was accepted before a rule put its handler in a group", async (t) => {
  const context = await setUp(t);
  const { id, input, response, completed, reconnect } = await loseSend(context);
  await completed();
  await changeRules(context.servers[0].engine, [SINGLETON]);
  reconnect();
  assert.equal((await response).invocationId, id);
  assert.equal(context.runs.filter((each) => each === input).length, 1);
});

it("finds a repeated send after the rule that placed it was removed", async (t) => {
  const context = await setUp(t);
  const { engine } = context.servers[0];
  await changeRules(engine, [SINGLETON]);
  const { id, response, completed, reconnect } = await loseSend(context);
  await completed();
  await changeRules(engine, [{ ...SINGLETON, rule: undefined }]);
  reconnect();
  assert.deepEqual([(await response).invocationId, context.runs], [id, [0]]);
});

/** Adds the rule, and makes the entry partition forward to a partition that does not own the group. */
async function misroute(t, { servers, post, partitionOf }) {
  await changeRules(servers[0].engine, [SINGLETON]);
  const owner = partitionOf((await post("plain/run/send", "first")).invocationId);
  const other = 1 - owner;
  t.mock.method(servers[ENTRY].engine.tables.partitions, "remoteOwnerAt", () => other);
  return { owner, other };
}

it("does not run a repeated call again that was forwarded onward under a rule that has been removed", async (t) => {
  const context = await setUp(t);
  const { servers, peers, post, runs } = context;
  const { owner, other } = await misroute(t, context);
  const watch = peers[ENTRY].watchOf(other);
  const { node, epoch } = watch.lead;
  const { engine } = servers[owner];
  const submit = engine.submit.bind(engine);
  t.mock.method(engine, "submit", (record, ...rest) => {
    submit(record, ...rest);
    if (record.kind !== "invoke" || watch.lead === undefined) return;
    watch.interrupt();
    watch.update({ leader: undefined, epoch });
  });
  const response = post("plain/run", "once");
  await until(() => runs.includes("once"));
  await changeRules(servers[0].engine, [{ ...SINGLETON, rule: undefined }]);
  watch.update({ leader: node, epoch });
  assert.equal((await response).error, "outcome-unknown");
  assert.equal(runs.filter((each) => each === "once").length, 1);
});

it("does not forward a call onward under a rule that is not durable", async (t) => {
  const context = await setUp(t);
  const { other } = await misroute(t, context);
  t.mock.method(context.servers[other].engine, "whenDurable", (_tell, reject) =>
    reject(new HoldfastError("disk-full")),
  );
  assert.equal((await context.post("plain/run", "never")).error, "disk-full");
  assert.ok(!context.runs.includes("never"));
});

it("does not run a repeated send again if a rule change leaves the margin while its body is validated", async (t) => {
  const { servers, peers, post, runs } = await setUp(t);
  await changeRules(servers[0].engine, [{ ...SINGLETON, pattern: "handler:keyed/run" }]);
  // The send travels from the entry partition through partition 0 to partition 1.
  const [relay, owner, entry] = servers.map(({ engine }) => engine);
  t.mock.method(entry.tables.partitions, "remoteOwnerAt", () => 0);
  t.mock.method(relay.tables.partitions, "remoteOwnerAt", () => 1);
  t.mock.method(owner.tables.partitions, "remoteOwnerAt", () => undefined);
  const submit = owner.submit.bind(owner);
  t.mock.method(owner, "submit", (record, ...rest) => {
    submit(record, ...rest);
    if (record.kind === "invoke") peers[ENTRY].watchOf(0).interrupt();
  });
  const now = relay.now.bind(relay);
  const validate = relay.bodies.runOrReject.bind(relay.bodies);
  t.mock.method(relay.bodies, "runOrReject", (...task) => {
    t.mock.method(relay, "now", () => now() + 61_000);
    return validate(...task);
  });
  assert.equal((await post("plain/run/send", "once")).error, "outcome-unknown");
  await until(() => runs.length > 0);
  assert.deepEqual(runs, ["once"]);
});

it("does not let a repeated send with an idempotency key supersede the call that superseded it", async (t) => {
  const { post, loseResponse, key, servers } = await setUp(t);
  const send = (input: string, partition: number) => {
    const headers = { "x-holdfast-queue": "debounce=1h", "idempotency-key": input };
    return post(`keyed/${key}/run/send`, input, headers, partition);
  };
  const lost = loseResponse();
  const older = send("older", ENTRY);
  const { id, reconnect } = await lost;
  const newer = await send("newer", 1);
  reconnect();
  const { error } = await older;
  const statuses = [id, newer.invocationId].map(
    (each) => servers[1].engine.tables.invocations.get(each).status,
  );
  assert.deepEqual([statuses, error], [["completed", "scheduled"], "outcome-unknown"]);
});

for (const [name, path, headers] of [
  ["send with an idempotency key", "keyed/KEY/run/send?delay=1h", { "idempotency-key": "a" }],
  ["workflow", "flow/KEY/run/send?delay=1h"],
] as const) {
  const cancel = async (adminUrl: string, id: string) => {
    const response = await fetch(`${adminUrl}/invocations/${id}/cancel`, { method: "PATCH" });
    assert.ok(response.ok, await response.text());
  };

  it(`does not schedule a repeated ${name} again after it was cancelled`, async (t) => {
    const { post, loseResponse, key, servers, adminUrl } = await setUp(t);
    const lost = loseResponse();
    const response = post(path.replace("KEY", key), "never", headers);
    const { id, completed, reconnect } = await lost;
    await cancel(adminUrl, id);
    await completed();
    reconnect();
    const { error } = await response;
    const { status } = servers[1].engine.tables.invocations.get(id);
    assert.deepEqual([status, error], ["completed", "outcome-unknown"]);
  });

  it(`accepts a repeated ${name} whose key became free long before its first attempt`, async (t) => {
    const { post, key, servers, peers, adminUrl } = await setUp(t);
    const { engine } = servers[1];
    const send = () => post(path.replace("KEY", key), "again", headers);
    await cancel(adminUrl, (await send()).invocationId);
    const now = engine.now.bind(engine);
    t.mock.method(engine, "now", () => now() + 600_000);
    const submit = engine.submit.bind(engine);
    const { mock } = t.mock.method(engine, "submit", (record, ...rest) => {
      if (record.kind !== "invoke") return submit(record, ...rest);
      mock.restore();
      peers[ENTRY].watchOf(1).interrupt();
    });
    assert.equal((await send()).status, "Accepted");
  });

  it(`accepts a repeated ${name} that replaces an old invocation that was just cancelled`, async (t) => {
    const { post, key, servers, peers, adminUrl } = await setUp(t);
    const { engine } = servers[1];
    const send = () => post(path.replace("KEY", key), "again", headers);
    const { invocationId } = await send();
    const now = systemClock.now.bind(systemClock);
    t.mock.method(systemClock, "now", () => now() + 600_000);
    await cancel(adminUrl, invocationId);
    const submit = engine.submit.bind(engine);
    const { mock } = t.mock.method(engine, "submit", (record, ...rest) => {
      if (record.kind !== "invoke") return submit(record, ...rest);
      mock.restore();
      peers[ENTRY].watchOf(1).interrupt();
    });
    const { error, status } = await send();
    assert.equal(error ?? status, "Accepted");
  });
}

/** Disconnects the entry partition from `owner` when it accepts a record of this kind. Resolves to a reconnect function. */
function loseResponseTo(t, { servers, peers }, owner: number, kind: string) {
  const { promise, resolve } = Promise.withResolvers();
  const { engine } = servers[owner];
  const mocks = ["submit", "propose"].map((method) => {
    const original = engine[method].bind(engine);
    return t.mock.method(engine, method, (record, ...rest) => {
      if (record.kind !== kind) return original(record, ...rest);
      for (const { mock } of mocks) mock.restore();
      const watch = peers[ENTRY].watchOf(owner);
      const { node, epoch } = watch.lead;
      watch.interrupt();
      watch.update({ leader: undefined, epoch });
      resolve(() => watch.update({ leader: node, epoch }));
      return original(record, ...rest);
    });
  });
  return promise;
}

for (const [name, path, body] of [
  ["event", "restate/events/paid", 1],
  ["list of events", "restate/events", { events: [{ name: "paid", payload: 1 }] }],
] as const)
  for (const [retention, expected] of [
    ["1s", "outcome-unknown"],
    ["1h", "PreviouslyAccepted"],
  ])
    it(`responds with ${expected} to a repeated ${name} if events are retained for ${retention}`, async (t) => {
      const context = await setUp(t, {}, { "retention.events": retention });
      const { events } = context.servers[0].engine.tables;
      const lost = loseResponseTo(t, context, 0, "emit-event");
      const response = context.post(path, body);
      const reconnect = await lost;
      const { position } = events.log;
      if (retention === "1s") await until(() => events.ids.scan("", "\uffff", 1).length === 0);
      reconnect();
      const { error, results, status } = await response;
      assert.deepEqual([error ?? results?.[0].status ?? status, events.log.position], [expected, position]);
    });

for (const [options, expected] of [
  [{ workflowRetention: 0 }, "outcome-unknown"],
  [{}, undefined],
] as const)
  it(`does not resolve a promise again after a run ${expected === undefined ? "with" : "without"} retention has completed`, async (t) => {
    const context = await setUp(t, options);
    const { post, key, ingressUrls } = context;
    const path = `restate/promises/flow/${key}/approval`;
    const peek = async () => await (await fetch(`${ingressUrls[1]}/${path}`)).json();
    const lost = loseResponseTo(t, context, 1, "complete-promise");
    const response = post(`${path}/resolve`, "yes");
    const reconnect = await lost;
    await post(`flow/${key}/run`, "first", {}, 1);
    const before = await peek();
    reconnect();
    const { error } = await response;
    assert.deepEqual([await peek(), error], [before, expected]);
  });

it("confirms a repeated resolution of a promise that is still stored, even without retention", async (t) => {
  const context = await setUp(t, { workflowRetention: 0 });
  const lost = loseResponseTo(t, context, 1, "complete-promise");
  const response = context.post(`restate/promises/flow/${context.key}/approval/resolve`, "yes");
  (await lost)();
  assert.equal((await response).error, undefined);
});

it("does not resolve a promise again if its run is removed while the body is validated", async (t) => {
  const context = await setUp(t, { workflowRetention: 0 });
  const { post, key, servers, ingressUrls } = context;
  const path = `restate/promises/flow/${key}/approval`;
  const peek = async () => await (await fetch(`${ingressUrls[1]}/${path}`)).json();
  const unsettled = await peek();
  const lost = loseResponseTo(t, context, 1, "complete-promise");
  const response = post(`${path}/resolve`, "yes");
  const reconnect = await lost;
  const { bodies } = servers[1].engine;
  const validate = bodies.runOrReject.bind(bodies);
  const { mock } = t.mock.method(bodies, "runOrReject", (task, ...rest) => {
    if (task !== "checkValue") return validate(task, ...rest);
    mock.restore();
    return post(`flow/${key}/run`, "first", {}, 1).then(() => validate(task, ...rest));
  });
  reconnect();
  const { error } = await response;
  assert.deepEqual([await peek(), error], [unsettled, "outcome-unknown"]);
});

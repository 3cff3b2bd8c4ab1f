/** Tests callers whose invocation has taken the ID of an earlier one, while that one's outcome is not durable yet. */

import assert from "node:assert/strict";
import { it } from "node:test";

import { decodeRecords } from "@holdfast/engine";
import { inProcessEndpoint, service } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { HttpServer } from "../base/http/http-server.ts";
import { SessionWorld } from "../runtime/invoker/testing/session-harness.ts";
import { createIngress } from "./ingress.ts";
import { listenOptions, send, settings } from "./testing/ingress-harness.ts";

const CALL = { headers: { "idempotency-key": "key" } };

/** Holds the log, and then completes an invocation with the result "earlier" and purges it. Later invocations wait forever. */
async function startWithPurgedInvocation(t, forwarded?) {
  const first = Promise.withResolvers();
  const results = [first.promise];
  const orders = service("orders", { place: async () => await (results.pop() ?? new Promise(() => {})) });
  const world = await SessionWorld.open({ endpoints: new Map([["embedded", inProcessEndpoint([orders])]]) });
  const ingress = createIngress(world.engine, settings, assert.ifError);
  const server = await HttpServer.listen(
    listenOptions((req, res) => ingress(Object.assign(req, { forwarded }), res)),
  );
  t.after(async () => {
    world.log.resume();
    await server.close();
    await world.close();
  });
  const { invocationId: id } = await world.client.send(orders.place, undefined, { idempotencyKey: "key" });
  const records = world.log.appended.flatMap(({ payload }) => decodeRecords(payload));
  const invoke = records.find(({ body }) => body.kind === "invoke").body;
  await until(() => results.length === 0, "the first attempt");
  world.log.isHeld = true;
  first.resolve("earlier");
  await until(() => world.status(id) === "completed", "the earlier outcome");
  void world.request({ kind: "purge", id, journalOnly: false });
  return { world, id, invoke, url: server.url };
}

const REQUESTS = [
  { name: "an attach", path: (id) => `/restate/invocation/${id}/attach`, init: { method: "GET" } },
  {
    name: "a stream reader",
    path: (id) => `/restate/streams/room?invocation=${id}`,
    init: { method: "GET" },
    expected: /"outcome":"cancelled"/,
  },
  {
    name: "a repeated call",
    path: () => "/orders/place",
    init: CALL,
    forwarded: { requestId: "request", isRepeated: true },
  },
];

for (const { name, path, init, forwarded, expected = /killed/ } of REQUESTS)
  it(`${name} receives the outcome of the new invocation`, async (t) => {
    const { world, id, invoke, url } = await startWithPurgedInvocation(t, forwarded);
    const created = world.request(invoke);
    const addWaiter = t.mock.method(world.engine, "addWaiter");
    const response = send(url + path(id), init);
    await until(() => addWaiter.mock.callCount() > 0, "the waiting request");
    world.log.resume();
    await created;
    await world.request({ kind: "kill", id });
    assert.match((await response).text, expected);
  });

it("a call receives its own outcome, even if its invocation is purged before the call is durable", async (t) => {
  const { world, id, url } = await startWithPurgedInvocation(t);
  const response = send(`${url}/orders/place`, CALL);
  await until(() => world.engine.tables.invocations.get(id) !== undefined, "the new invocation");
  void world.request({ kind: "kill", id });
  void world.request({ kind: "purge", id, journalOnly: false });
  world.log.resume();
  assert.match((await response).text, /killed/);
});

it("an attach whose invocation was lost with its leader gets an unknown outcome", async (t) => {
  const { world, id, invoke, url } = await startWithPurgedInvocation(t);
  void world.request(invoke);
  const addWaiter = t.mock.method(world.engine, "addWaiter");
  const response = send(`${url}/restate/invocation/${id}/attach`, { method: "GET" });
  await until(() => addWaiter.mock.callCount() > 0, "the waiting request");
  addWaiter.mock.calls[0].arguments[0].onLost();
  assert.equal((await response).json.error, "outcome-unknown");
});

it("the released Engine.onCompleted reports the next completion of the ID", async (t) => {
  const { world, id } = await startWithPurgedInvocation(t);
  const completed = new Promise((resolve) => void world.engine.onCompleted(id, resolve));
  world.log.resume();
  assert.equal((await completed).kind, "value");
});

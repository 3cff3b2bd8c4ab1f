import assert from "node:assert/strict";
import { once } from "node:events";
import { describe, it } from "node:test";
import { setImmediate } from "node:timers/promises";

import { hashEdgeAdminToken } from "../../runtimes/kubernetes/edge/routes-document.ts";
import { InFlightTracker } from "../in-flight-tracker.ts";
import { createEdgeAdminServer } from "./admin-server.ts";
import { EdgeReplicaDrains, TrafficOutbox } from "./edge-replica.ts";

describe("the sample outbox", () => {
  it("repeats a batch until it is acknowledged", () => {
    const waiting = ["a", "b"];
    const outbox = new TrafficOutbox(() => waiting.splice(0, 1));
    const first = outbox.next({ session: "1" });
    assert.equal(outbox.next({ session: "1" }), first);
    const second = outbox.next({ session: "1", received: first.id });
    assert.deepEqual([first.samples, second.samples], [["a"], ["b"]]);
    assert.equal(outbox.next({ session: "1", received: second.id }), undefined);
  });

  it("never sends a batch to a second Slipway process", () => {
    const waiting = ["a", "b"];
    const outbox = new TrafficOutbox(() => waiting.splice(0, 1));
    outbox.next({ session: "1" });
    assert.deepEqual(outbox.next({ session: "2" }).samples, ["b"]);
  });
});

it("completes a drain only with the required routes and after the last request", async () => {
  const inFlight = new InFlightTracker();
  const drains = new EdgeReplicaDrains(inFlight);
  const completedAt = async (version) => {
    drains.follow([{ id: "drain", deployment: "v1", version: 7, options: {} }], version);
    await setImmediate();
    return drains.completed;
  };
  assert.deepEqual(await completedAt(6), []);
  const tracked = inFlight.begin("shop", "v1");
  assert.deepEqual(await completedAt(7), []);
  inFlight.end(tracked);
  assert.deepEqual(await completedAt(7), ["drain"]);
  drains.follow([], 7);
  assert.deepEqual(drains.completed, []);
});

it("requires the token for everything on the admin port except the probes", async (t) => {
  const passHash = hashEdgeAdminToken("token");
  const target = { region: "eu", isReady: true, passHash, sync: async () => ({ version: 1 }) };
  const server = createEdgeAdminServer(target).listen(0, "127.0.0.1");
  t.after(() => server.close().closeAllConnections());
  await once(server, "listening");
  const url = `http://127.0.0.1:${server.address().port}`;
  const post = async (path, pass, body = "{}") =>
    (await fetch(`${url}${path}`, { method: "POST", body, headers: { "x-slipway-pass": pass } })).status;
  assert.equal((await fetch(`${url}/ready`)).status, 200);
  for (const path of ["/sync", "/visit"])
    for (const pass of ["", passHash]) assert.equal(await post(path, pass), 403);
  assert.deepEqual([await post("/sync", "token"), await post("/sync", "token", "{")], [200, 400]);
  target.passHash = undefined;
  assert.equal(await post("/sync", ""), 503);
});

it("rejects admin requests from a leader that is older than the current routes", async (t) => {
  const target = { region: "eu", epoch: 10, passHash: hashEdgeAdminToken("token"), sync: async () => ({}) };
  const server = createEdgeAdminServer(target).listen(0, "127.0.0.1");
  t.after(() => server.close().closeAllConnections());
  await once(server, "listening");
  const sync = async (epoch) => {
    const headers = { "x-slipway-pass": "token", ...(epoch && { "x-slipway-epoch": epoch }) };
    const url = `http://127.0.0.1:${server.address().port}/sync`;
    return (await fetch(url, { method: "POST", body: "{}", headers })).status;
  };
  assert.deepEqual(await Promise.all([9, 10, 11, undefined].map(sync)), [409, 200, 200, 200]);
  target.epoch = 9; // A restored installation has rewritten the routes.
  assert.equal(await sync(9), 200);
});

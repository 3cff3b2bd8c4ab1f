/** Tests the `/metrics` endpoint of a real server and the metrics of an embedded engine. */

import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { isDeepStrictEqual } from "node:util";

import { object, serve, service, TerminalError } from "@holdfast/sdk";
import { TemporaryDirectory, until } from "@holdfast/testkit";

import { metricFamilies } from "../../base/metrics/metric-families.ts";
import { readMetrics } from "../../base/metrics/testing/read-metrics.ts";
import { Holdfast } from "../embedded/holdfast.ts";
import { loadConfig } from "./config.ts";
import type { RunningServer } from "./running-server.ts";
import { startServer } from "./server.ts";

const shop = service("shop", {
  pay: async (ctx) => ctx.run("charge", () => "paid"),
  refuse: () => Promise.reject(new TerminalError("no")),
  fail: () => Promise.reject(new Error("not yet")),
  wait: async (ctx) => ctx.awakeable().promise,
});
const counter = object("counter", { hold: async (ctx) => ctx.awakeable().promise });

async function start(
  t: TestContext,
  data: string,
  settings: Record<string, unknown> = {},
): Promise<RunningServer> {
  const server = await startServer({
    config: loadConfig({
      arguments: {
        data,
        "ingress.port": 0,
        "admin.port": 0,
        "session.inactivityTimeout": "0s",
        "retry.initialInterval": "1h",
        "retry.maxInterval": "1h",
        ...settings,
      },
    }),
    services: [shop, counter],
    onWarning: () => {},
  });
  t.after(() => server.close());
  return server;
}

const call = async (server: RunningServer, path: string): Promise<number> =>
  (await fetch(server.ingressUrl + path, { method: "POST" })).status;

async function scrape(server: RunningServer): Promise<(name: string) => number | undefined> {
  const response = await fetch(`${server.adminUrl}/metrics`);
  assert.equal(response.status, 200);
  const values = readMetrics(await response.text());
  return (name) => values.get(name);
}

test("events are counted per handler, and invocation counts survive a restart", async (t) => {
  const data = new TemporaryDirectory().path;
  const server = await start(t, data);
  assert.equal(await call(server, "/shop/pay"), 200);
  assert.equal(await call(server, "/shop/refuse"), 500);
  for (const path of ["/shop/fail", "/shop/wait", "/counter/a/hold", "/counter/a/hold"])
    assert.equal(await call(server, `${path}/send`), 202);
  const present = {
    'holdfast_invocations{service="shop",handler="pay",status="completed"}': 1,
    'holdfast_invocations{service="shop",handler="fail",status="backing-off"}': 1,
    'holdfast_waiting_invocations{reason="retry"}': 1,
    'holdfast_waiting_invocations{reason="event"}': 2,
    'holdfast_waiting_invocations{reason="key"}': 1,
  };
  const expected = {
    ...present,
    'holdfast_accepted_invocations_total{service="counter",handler="hold"}': 2,
    'holdfast_ended_invocations_total{service="shop",handler="pay",outcome="succeeded"}': 1,
    'holdfast_ended_invocations_total{service="shop",handler="refuse",outcome="failed"}': 1,
    'holdfast_invocation_duration_seconds_count{service="shop",handler="pay"}': 1,
    'holdfast_attempts_total{service="shop",handler="fail",outcome="failed"}': 1,
    'holdfast_attempts_total{service="shop",handler="wait",outcome="suspended"}': 1,
    'holdfast_steps_total{service="shop",handler="pay",outcome="succeeded"}': 1,
    'holdfast_suspensions_total{event="signal"}': 2,
    'holdfast_ingress_requests_total{status="202"}': 4,
    'holdfast_problems{code="degraded"}': 0,
  };
  const holds = async (on: RunningServer, wanted: Readonly<Record<string, number>>): Promise<void> => {
    let found: unknown;
    const look = async (): Promise<boolean> => {
      const value = await scrape(on);
      found = Object.fromEntries(Object.keys(wanted).map((name) => [name, value(name)]));
      return isDeepStrictEqual(found, wanted);
    };
    await until(look, () => `${JSON.stringify(wanted)}; there is ${JSON.stringify(found)}`);
  };
  await holds(server, expected);
  await server.engine.checkpoint();
  // A scrape omits the ages if the store's search thread is slow to start.
  await until(async () => ((await scrape(server))('holdfast_oldest_waiting_seconds{reason="key"}') ?? 0) > 0);
  const value = await scrape(server);
  assert.ok((value("holdfast_store_size_bytes") ?? 0) > 0);
  assert.ok((value("holdfast_disk_free_bytes") ?? 0) > 0);
  assert.ok((value("holdfast_log_append_seconds_count") ?? 0) > 0);
  // This call is not in the checkpoint, so the next process recovers it from the log.
  assert.equal(await call(server, "/shop/pay"), 200);
  await server.close();
  await holds(await start(t, data), {
    ...present,
    'holdfast_invocations{service="shop",handler="pay",status="completed"}': 2,
    'holdfast_accepted_invocations_total{service="shop",handler="pay"}': 0,
    'holdfast_ended_invocations_total{service="shop",handler="pay",outcome="succeeded"}': 0,
  });
});

test("rejected requests are counted by error code, including requests that cannot be parsed", async (t) => {
  const server = await start(t, new TemporaryDirectory().path);
  const rejected = 'holdfast_ingress_refused_requests_total{error="service-not-found"}';
  assert.equal((await scrape(server))(rejected), 0);
  assert.equal(await call(server, "/nothing/here"), 404);
  assert.equal(await call(server, "/shop/refuse"), 500);
  assert.equal((await fetch(`${server.ingressUrl}/shop/pay`, { method: "PROPFIND" })).status, 405);
  const value = await scrape(server);
  assert.equal(value(rejected), 1);
  assert.equal(value('holdfast_ingress_refused_requests_total{error="method-not-allowed"}'), 1);
  assert.equal(value('holdfast_ingress_requests_total{status="404"}'), 1);
  // A handler failure is not a rejection.
  assert.equal(value('holdfast_ingress_refused_requests_total{error="invocation-failed"}'), undefined);
});

test("unreachable handlers are reported along with the invocations that need them", async (t) => {
  const server = await start(t, new TemporaryDirectory().path);
  const endpoint = await serve({
    services: [service("remote", { work: async () => "done" })],
    port: 0,
    log: () => {},
  });
  t.after(() => endpoint.close());
  const registered = await fetch(`${server.adminUrl}/deployments`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ url: endpoint.url }),
  });
  const { deployment } = (await registered.json()) as { readonly deployment: { readonly id: string } };
  assert.equal(await call(server, "/remote/work"), 200);
  const reachable = `holdfast_deployment_reachable{deployment="${deployment.id}",host="${new URL(endpoint.url).host}"}`;
  const connected = await scrape(server);
  assert.deepEqual([connected(reachable), connected("holdfast_handler_connections")], [1, 1]);
  await endpoint.close();
  assert.equal(await call(server, "/remote/work/send"), 202);
  await until(async () => (await scrape(server))("holdfast_blocked_invocations") === 1);
  assert.equal((await scrape(server))(reachable), 0);
});

test("a scrape does not wait for a slow store search and does not fail if the search fails", async (t) => {
  const server = await start(t, new TemporaryDirectory().path);
  assert.equal(await call(server, "/shop/fail/send"), 202);
  await until(async () => (await scrape(server))('holdfast_waiting_invocations{reason="retry"}') === 1);
  for (const search of [() => new Promise(() => {}), () => Promise.reject(new Error("damaged"))]) {
    const { mock } = t.mock.method(server.engine.store, "searchInvocations", search);
    const value = await scrape(server);
    assert.equal(value('holdfast_waiting_invocations{reason="retry"}'), 1);
    assert.equal(value('holdfast_oldest_waiting_seconds{reason="retry"}'), undefined);
    // The version watcher also searches the store, but in a different order.
    assert.equal(mock.calls.filter((each) => each.arguments[0].order === "oldest").length, 1);
    mock.restore();
  }
});

test("a scrape requires the admin token and gets OpenMetrics on request", async (t) => {
  const server = await start(t, new TemporaryDirectory().path, { "admin.token": "secret" });
  const url = `${server.adminUrl}/metrics`;
  assert.equal((await fetch(url)).status, 401);
  const headers = { authorization: "Bearer secret" };
  const plain = await fetch(url, { headers });
  assert.equal(plain.headers.get("content-type"), "text/plain; version=0.0.4; charset=utf-8");
  const open = await fetch(url, {
    headers: { ...headers, accept: "application/openmetrics-text; version=1.0.0" },
  });
  assert.equal(
    open.headers.get("content-type"),
    "application/openmetrics-text; version=1.0.0; charset=utf-8",
  );
  assert.match(await open.text(), /\n# EOF\n$/);
});

test("every defined metric is reported", async (t) => {
  const server = await start(t, new TemporaryDirectory().path);
  const body = JSON.stringify({ handler: "shop/*", concurrency: 5 });
  await fetch(`${server.adminUrl}/limits/rules`, {
    method: "PUT",
    headers: { "content-type": "application/json" },
    body,
  });
  assert.equal(await call(server, "/shop/pay"), 200);
  const text = await (await fetch(`${server.adminUrl}/metrics`)).text();
  // These need a shared log, a backup or an incident. `prometheus.long.test.ts` covers them.
  // `merged-routes.slow.test.ts` covers the metrics of partitions.
  const elsewhere = /^holdfast_(cluster_|partition_|kafka_|outbox_|backup_|incident$)/;
  const expected = Object.keys(metricFamilies).filter((name) => !elsewhere.test(name));
  const missing = expected.filter((name) => !text.includes(`# TYPE ${name} `));
  assert.deepEqual(missing, [], "no sample() has these names");
});

test("an embedded engine also reports metrics", async () => {
  await using engine = await Holdfast.open({ dir: new TemporaryDirectory().path, services: [shop] });
  assert.equal(await engine.call(shop.pay), "paid");
  const values = readMetrics(await engine.metrics());
  assert.equal(
    values.get('holdfast_ended_invocations_total{service="shop",handler="pay",outcome="succeeded"}'),
    1,
  );
  assert.ok((values.get("holdfast_memory_bytes") ?? 0) > 0);
  assert.match(await engine.metrics("openmetrics"), /\n# EOF\n$/);
});

/** Tests the management of Kafka clusters and subscriptions, which needs no broker. */
import assert from "node:assert/strict";
import { it } from "node:test";

import { handler, raw, service, verifyGitHub } from "@holdfast/sdk";
import { freePort } from "@holdfast/testkit";

import { parseKafkaClusters } from "../../ingress/kafka/configured-clusters.ts";
import { loadConfig } from "./config.ts";
import { clusterAt, serveKafka } from "./testing/kafka-server.ts";

const unusedAddress = async () => `127.0.0.1:${await freePort()}`;

it("kafka.clusters accepts JSON and the notation of Restate's environment variable", () => {
  const text =
    '[{name="a",brokers=["SASL_SSL://b:1","c:2"],"sasl.mechanisms"="PLAIN",sasl.username="u","sasl.password"="x=\\"y="}]';
  const environment = { RESTATE_INGRESS__KAFKA_CLUSTERS: text };
  const { values } = loadConfig({ environment, arguments: { "restate.environment": "on" } });
  assert.deepEqual(parseKafkaClusters(values["kafka.clusters"]).get("a"), {
    "bootstrap.servers": "SASL_SSL://b:1,c:2",
    "sasl.mechanisms": "PLAIN",
    "sasl.username": "u",
    "sasl.password": 'x="y=',
  });
  assert.deepEqual([...parseKafkaClusters('[{"name":"a","brokers":["[::1]:1"]}]').keys()], ["a"]);
  for (const invalid of [
    '[{name="a","sasl.password"="secret"',
    "{}",
    "[null]",
    '[{name="a",brokers=[]}]',
    '[{name="a",brokers=["u:secret@b"]}]',
  ])
    assert.throws(
      () => parseKafkaClusters(invalid),
      (error: Error & { code: string }) =>
        error.code === "config-invalid" && !error.message.includes("secret"),
    );
});

it("invalid clusters and subscriptions are rejected with the reason", async (t) => {
  const address = await unusedAddress();
  const hooks = service("hooks", {
    push: handler({ input: raw, verify: verifyGitHub({ secret: "s" }) }, async () => {}),
  });
  const { send, get } = await serveKafka(t, clusterAt({ address }), [hooks]);
  const servers = { "bootstrap.servers": address };
  for (const [properties, reason] of [
    [{}, /"bootstrap.servers" is required/],
    [{ ...servers, "sasl.password": "x" }, /require "security.protocol"/],
    [{ ...servers, "security.protocol": "SASL_SSL", "sasl.mechanism": "GSSAPI" }, /must be one of PLAIN/],
    [{ ...servers, "security.protocol": "SASL_SSL", "sasl.mechanism": "PLAIN" }, /"sasl.username"/],
    [{ ...servers, "ssl.keystore.location": "a.p12" }, /not supported/],
  ] as const) {
    const { status, json } = await send("POST", "/kafka-clusters", { name: "other", properties });
    assert.deepEqual([status, json.error], [400, "subscription-invalid"]);
    assert.match(json.message, reason);
  }
  const valid = { source: "kafka://main/orders", sink: "service://cart/add" };
  for (const [change, reason] of [
    [{ source: "nats://main/orders" }, /kafka:\/\/CLUSTER\/TOPIC/],
    [{ source: "kafka://other/orders" }, /known clusters: main/],
    [{ sink: "cart/add" }, /service:\/\/SERVICE\/HANDLER/],
    [{ sink: "service://cart/remove" }, /remove/],
    [{ sink: "service://hooks/push" }, /only signed webhooks/],
    [{ options: { "bootstrap.servers": address } }, /on the cluster/],
    [{ options: { "holdfast.backlog.max": "0" } }, /from 1 to 10000/],
  ] as const) {
    const { status, json } = await send("POST", "/v3/subscriptions", { ...valid, ...change });
    assert.deepEqual([status, json.restate_code], [400, "META0009"]);
    assert.match(json.message, reason);
  }
  assert.equal((await send("PATCH", "/kafka-clusters/main", { properties: servers })).status, 409);
  assert.deepEqual(await get("/subscriptions"), { subscriptions: [] });
});

it("clusters and subscriptions are created once, audited and deleted, and hide their credentials", async (t) => {
  const { send, get, subscribe, output, server } = await serveKafka(t);
  const shown = {
    "bootstrap.servers": await unusedAddress(),
    "security.protocol": "SASL_PLAINTEXT",
    "sasl.mechanism": "PLAIN",
  };
  const properties = {
    ...shown,
    "sasl.username": "secret-1",
    "sasl.password": "secret-2",
    "basic.auth": "secret-3",
  };
  const created = await send("POST", "/kafka-clusters", { name: "main", properties });
  const hidden = { ...shown, "sasl.username": "***", "sasl.password": "***", "basic.auth": "***" };
  assert.deepEqual(
    [created.status, created.json.properties, created.json.info],
    [201, hidden, [{ message: "These properties have no effect: basic.auth" }]],
  );
  assert.equal((await send("POST", "/kafka-clusters", { name: "main", properties })).status, 409);
  assert.equal((await send("PATCH", "/kafka-clusters/main", { properties: hidden })).status, 200);
  const stored = () =>
    server.engine.tables.documents.scan("", "\uffff", 1_000).filter(([key]) => key.includes("kafka/"));
  assert.match(JSON.stringify(stored()), /secret-2/);

  const [detail, again] = await Promise.all([1, 2].map(() => subscribe("main/orders", "cart/add")));
  assert.match(detail.id, /^sub_1\w{22}$/);
  assert.equal(again.id, detail.id);
  const { status, lastError } = await detail();
  assert.equal(status, "failing");
  assert.match(lastError.message, /ECONNREFUSED/);
  const request = { source: "kafka://main/orders", sink: "service://cart/add" };
  assert.equal((await send("POST", "/subscriptions", request)).json.error, "subscription-conflict");
  assert.equal((await get("/subscriptions?sink=service://mail/send")).subscriptions.length, 0);
  assert.equal((await get("/kafka-clusters/main?include_subscriptions=true")).subscriptions.length, 1);

  assert.equal((await send("DELETE", "/kafka-clusters/main")).status, 409);
  const deleted = await send("DELETE", `/v3/subscriptions/${detail.id}`);
  assert.deepEqual([deleted.status, deleted.text], [202, ""]);
  assert.equal((await send("DELETE", "/kafka-clusters/main")).status, 202);
  // Only the position for a successor remains.
  assert.deepEqual(
    stored().map(([key]) => key.split("/")[2]),
    ["handover"],
  );
  assert.deepEqual((await get("/audit")).items.map(({ action }) => action).toReversed(), [
    "create Kafka cluster",
    "update Kafka cluster",
    "create subscription",
    "delete subscription",
    "delete Kafka cluster",
  ]);
  assert.doesNotMatch(output(), /secret-\d/);
});

it("two subscriptions to one topic cannot share a consumer group", async (t) => {
  const clusters = [{ name: "main", brokers: [await unusedAddress()], "group.id": "shop" }];
  const { send, subscribe } = await serveKafka(t, { "kafka.clusters": JSON.stringify(clusters) });
  await subscribe("main/orders", "cart/add");
  const request = { source: "kafka://main/orders", sink: "service://mail/send" };
  const { status, json } = await send("POST", "/subscriptions", request);
  assert.deepEqual([status, json.error], [409, "subscription-conflict"]);
  await subscribe("main/orders", "mail/send", { "group.id": "mail" });
  await subscribe("main/refunds", "cart/add");
});

it("a cluster's default group cannot change while a subscription uses it", async (t) => {
  const { send, subscribe } = await serveKafka(t, {});
  const properties = { "bootstrap.servers": await unusedAddress() };
  await send("POST", "/kafka-clusters", { name: "main", properties });
  await subscribe("main/orders", "cart/add");
  const update = async (more: object) =>
    (await send("PATCH", "/kafka-clusters/main", { properties: { ...properties, ...more } })).status;
  assert.deepEqual([await update({ "group.id": "shop" }), await update({ "client.id": "shop" })], [409, 200]);
});

it("a subscription warns if its deleted predecessor used a different group", async (t) => {
  const { send, output } = await serveKafka(t, clusterAt({ address: await unusedAddress() }));
  const warningsOf = async (topic: string, sink: string, group: string) => {
    const request = {
      source: `kafka://main/${topic}`,
      sink: `service://${sink}`,
      options: { "group.id": group },
    };
    const { json } = await send("POST", "/subscriptions", request);
    await send("DELETE", `/subscriptions/${json.id}`);
    return json.warnings;
  };
  assert.deepEqual(await warningsOf("orders", "cart/add", "old"), []);
  assert.deepEqual(await warningsOf("orders", "cart/add", "old"), []);
  assert.deepEqual(await warningsOf("orders", "mail/send", "mail"), []);
  assert.deepEqual(await warningsOf("order", "cart/add", "other"), []);
  const [warning] = await warningsOf("orders", "cart/add", "new");
  assert.match(warning, /can skip or repeat records.*create it again with group\.id=old,/);
  assert.equal(output().split(warning).length - 1, 2, "The log and the response contain the warning");
  assert.deepEqual(await warningsOf("orders", "cart/add", "new"), []);
});

it("an update changes the sink or the specified options, and is audited once", async (t) => {
  const { send, get, subscribe } = await serveKafka(t, clusterAt({ address: await unusedAddress() }));
  const detail = await subscribe("main/orders", "cart/add");
  await subscribe("main/orders", "order/run");
  const update = (body: object) => send("PATCH", `/subscriptions/${detail.id}`, body);
  for (const [body, code] of [
    [{}, "subscription-invalid"],
    [{ sink: "service://mail/missing" }, "subscription-invalid"],
    [{ sink: "service://order/run" }, "subscription-conflict"],
    [{ options: { "group.id": "other" } }, "subscription-invalid"],
    [{ options: { "auto.offset.reset": "latest" } }, "subscription-invalid"],
    [{ options: { "holdfast.ordered": "yes" } }, "subscription-invalid"],
  ] as const)
    assert.equal((await update(body)).json.error, code);
  const change = { sink: "service://mail/send", options: { "holdfast.ordered": "true" } };
  for (const { sink, options } of [(await update(change)).json, (await update(change)).json, await detail()])
    assert.deepEqual([sink, options], [change.sink, { "auto.offset.reset": "earliest", ...change.options }]);
  const entries = (await get("/audit")).items.filter(({ action }) => action === "update subscription");
  assert.deepEqual(
    entries.map((entry) => entry.detail),
    ["sink from service://cart/add to service://mail/send; properties holdfast.ordered"],
  );
});

it("a renamed handler cannot get a second subscription under its other name", async (t) => {
  const notify = service("notify", { renamedFrom: "sms" }, { send: () => {} });
  const { send, subscribe } = await serveKafka(t, clusterAt({ address: await unusedAddress() }), [notify]);
  const source = "kafka://main/orders";
  const [first, other] = [
    await subscribe("main/orders", "sms/send"),
    await subscribe("main/orders", "cart/add"),
  ];
  for (const sink of ["service://notify/send", "service://sms/send"]) {
    const { json } = await send("POST", "/subscriptions", { source, sink });
    assert.equal(json.error, "subscription-conflict");
    assert.ok(json.message.includes(first.id), json.message);
    assert.equal((await send("PATCH", `/subscriptions/${other.id}`, { sink })).status, 409);
    assert.equal((await send("PATCH", `/subscriptions/${first.id}`, { sink })).status, 200);
  }
});

/** Tests subscriptions against a real broker. `packages/cli/src/kafka-kills.long.test.ts` adds crashes. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { after, before, describe, it } from "node:test";

import { HoldfastError } from "@holdfast/protocol";
import { handler, object, raw, serve, service } from "@holdfast/sdk";
import { makeCertificate, TemporaryDirectory, temporaryDirectory, until } from "@holdfast/testkit";
import { KafkaBroker, lacksKafka, messagesOf } from "@holdfast/testkit/kafka";
import { Consumer } from "@platformatic/kafka";
import { z } from "zod";

import { Holdfast } from "../embedded/holdfast.ts";
import { clusterAt, serveKafka } from "./testing/kafka-server.ts";

const PASSWORD = "correct-horse-battery";
const range = (count: number, from = 0) => Array.from({ length: count }, (_, index) => from + index);
const numbered = (values: number[], key = "k") => values.map((value) => ({ key, value: String(value) }));

describe("Kafka subscriptions", { skip: lacksKafka() }, () => {
  const folder = new TemporaryDirectory();
  const authority = makeCertificate({ names: ["authority"] });
  let broker: KafkaBroker;

  before(async () => {
    const own = makeCertificate({ names: ["127.0.0.1"], issuer: authority });
    writeFileSync(folder.file("broker.pem"), own.key + own.cert);
    writeFileSync(folder.file("ca.pem"), authority.cert);
    const login = (mechanism: string, module: string, options = "") =>
      `listener.name.secure.${mechanism}.sasl.jaas.config=org.apache.kafka.common.security.${module} required ${options};`;
    broker = await KafkaBroker.start({
      listeners: { SECURE: "SASL_SSL", MUTUAL: "SSL" },
      format: ["--add-scram", `SCRAM-SHA-512=[name=shop,password=${PASSWORD}]`],
      settings: [
        "ssl.keystore.type=PEM",
        `ssl.keystore.location=${folder.file("broker.pem")}`,
        "ssl.truststore.type=PEM",
        `ssl.truststore.location=${folder.file("ca.pem")}`,
        "listener.name.mutual.ssl.client.auth=required",
        "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512,OAUTHBEARER",
        login("plain", "plain.PlainLoginModule", `user_shop="${PASSWORD}"`),
        login("scram-sha-512", "scram.ScramLoginModule"),
        login("oauthbearer", "oauthbearer.OAuthBearerLoginModule", 'unsecuredLoginStringClaim_sub="broker"'),
      ],
    });
  });
  after(async () => {
    await broker.stop();
    folder[Symbol.dispose]();
  });

  const open = (t, settings = {}, more = []) => serveKafka(t, { ...clusterAt(broker), ...settings }, more);
  const committed = async (group: string) => {
    const groups = await broker
      .administer((admin) => admin.listConsumerGroupOffsets({ groups: [group] }))
      .catch(() => []);
    return Number(groups[0]?.topics[0]?.partitions[0]?.committedOffset ?? -1);
  };

  it("passes the key, the value and the headers, in order for each key", async (t) => {
    const { subscribe, inputs, calls, get, send } = await open(t);
    const topic = await broker.createTopic({ partitions: 3 });
    const keys = ["a/b", "ü😀", "c", "d"];
    await broker.produce(
      topic,
      range(600).map((n) => ({ key: keys[n % 4], value: String(n) })),
    );
    const detail = await subscribe(`main/${topic}`, "cart/add");
    await inputs(600);
    for (const [index, key] of keys.entries())
      assert.deepEqual(
        calls.filter((call) => call.key === key).map(({ input }) => input),
        range(150).map((n) => 4 * n + index),
      );
    const { headers } = calls.find(({ input }) => input === 0);
    assert.deepEqual(
      [
        headers["restate.subscription.id"],
        headers["kafka.topic"],
        headers["kafka.offset"],
        headers["kafka.key"],
      ],
      [detail.id, topic, "0", "YS9i"],
    );
    assert.equal(new Date(Number(headers["kafka.timestamp"])).getUTCFullYear() >= 2025, true);
    const { invokedBy } = (await get("/invocations?limit=1")).items[0];
    assert.deepEqual([invokedBy.kind, invokedBy.id, invokedBy.topic], ["subscription", detail.id, topic]);
    const { status, lag, failureCount } = await detail();
    assert.deepEqual([status, lag, failureCount], ["consuming", 0, 0]);
    assert.match((await send("GET", "/metrics")).text, /^holdfast_kafka_started_total\{.*\} 600$/m);
  });

  it("starts at the end by default, or at the offsets of the given group, and commits its progress", async (t) => {
    const { subscribe, inputs, send } = await open(t);
    const topic = await broker.createTopic();
    await broker.produce(topic, numbered([1]));
    const options = { "group.id": "shop" };
    const first = await subscribe(`main/${topic}`, "cart/add", {});
    await broker.produce(topic, numbered([2]));
    assert.deepEqual(await inputs(1), [2]);
    await until(async () => (await committed(first.id)) === 2);
    await send("DELETE", `/subscriptions/${first.id}`);
    await broker.produce(topic, numbered([3, 4]));
    const topics = [{ name: topic, partitionOffsets: [{ partition: 0, offset: 3n }] }];
    await broker.administer((admin) => admin.alterConsumerGroupOffsets({ groupId: "shop", topics }));
    await subscribe(`main/${topic}`, "cart/add", options);
    await until(async () => (await committed("shop")) === 4);
    assert.deepEqual(await inputs(2), [2, 4]);
  });

  it("hands its offsets over to a new subscription with the same group", async (t) => {
    const { subscribe, inputs, send } = await open(t);
    const topic = await broker.createTopic();
    for (const value of range(3)) {
      const { id } = await subscribe(`main/${topic}`, "cart/add", {
        "auto.offset.reset": "earliest",
        "group.id": "relay",
      });
      await broker.produce(topic, numbered([value]));
      assert.deepEqual(await inputs(value + 1), range(value + 1));
      await send("DELETE", `/subscriptions/${id}`);
      assert.equal(await committed("relay"), value + 1);
    }
  });

  it("commits its final offsets before it is deleted, including a record that the engine is holding", async (t) => {
    const { server, subscribe, inputs, send } = await open(t);
    const topic = await broker.createTopic();
    const { id } = await subscribe(`main/${topic}`, "cart/add", { "group.id": "held" });
    const propose = server.engine.propose.bind(server.engine);
    let release: (() => void) | undefined;
    let committedAtRemoval;
    // Like an engine whose store is behind, this holds the record and applies it before the next proposal.
    t.mock.method(server.engine, "propose", async (body, documents = []) => {
      if (body.kind === "invoke")
        return await new Promise((resolve) => (release = () => resolve(propose(body, documents))));
      release?.();
      release = undefined;
      if (documents.some(({ text }) => text === undefined)) committedAtRemoval = await committed("held");
      return await propose(body, documents);
    });
    await broker.produce(topic, numbered([1]));
    await until(() => release !== undefined);
    assert.equal((await send("DELETE", `/subscriptions/${id}`)).status, 202);
    assert.deepEqual([await inputs(1), committedAtRemoval, await committed("held")], [[1], 1, 1]);
  });

  it("delivers each record once while its sink is updated", async (t) => {
    const { subscribe, inputs, calls, send, get } = await open(t);
    const topic = await broker.createTopic();
    await broker.produce(topic, numbered(range(60)));
    await send("POST", "/limits/rules/pause", { handler: "cart/add", because: "a test" });
    const options = { "auto.offset.reset": "earliest", "holdfast.backlog.max": "10" };
    const detail = await subscribe(`main/${topic}`, "cart/add", options);
    await until(async () => (await detail()).status === "throttled");
    await send("PATCH", `/subscriptions/${detail.id}`, { sink: "service://mail/send" });
    await inputs(50);
    await send("POST", "/limits/rules/resume", { handler: "cart/add" });
    assert.deepEqual(new Set(await inputs(60)), new Set(range(60)));
    assert.deepEqual(
      calls.filter(({ key }) => key === "k").map(({ input }) => input),
      range(10),
    );
    assert.equal((await get("/invocations?limit=100")).items.length, 60);
  });

  it("keeps reading if its deletion fails, and warns if it is deleted after its cluster", async (t) => {
    const { server, subscribe, inputs, send, output } = await open(t);
    await send("POST", "/kafka-clusters", {
      name: "own",
      properties: { "bootstrap.servers": broker.address },
    });
    const topic = await broker.createTopic();
    const { id } = await subscribe(`own/${topic}`, "cart/add", { "group.id": "orphan" });
    t.mock.method(server.engine, "propose", () => Promise.reject(new HoldfastError("disk-full")), {
      times: 1,
    });
    assert.equal((await send("DELETE", `/subscriptions/${id}`)).json.error, "disk-full");
    await broker.produce(topic, numbered([1]));
    assert.deepEqual(await inputs(1), [1]);
    await send("DELETE", "/kafka-clusters/own?force=true");
    await send("DELETE", `/subscriptions/${id}`);
    assert.match(output(), /could not commit its final offsets \(1\): There is no Kafka cluster/);
  });

  it("keeps reading while another consumer joins and leaves its group", async (t) => {
    const { subscribe, inputs } = await open(t);
    const topic = await broker.createTopic();
    const detail = await subscribe(`main/${topic}`, "cart/add", { "group.id": "contested" });
    const other = new Consumer({
      clientId: "other",
      groupId: "contested",
      bootstrapBrokers: [broker.address],
      retries: 30,
    });
    t.after(() => other.close(true));
    other.topics.track(topic);
    await other.joinGroup({});
    await broker.produce(topic, numbered([1, 2]));
    await inputs(2);
    await until(async () => (await detail()).lastError?.message.includes("could not be committed"));
    await other.close(true);
    await broker.produce(topic, numbered([3]));
    await until(async () => (await committed("contested")) === 3);
    assert.deepEqual(await inputs(3), [1, 2, 3]);
  });

  it("records each unreadable record as a failure, and continues after it", async (t) => {
    const seen = [];
    const typed = object("typed", {
      add: handler({ input: z.object({ n: z.number() }) }, (ctx, { n }) =>
        ctx.run("note", () => void seen.push(n)),
      ),
    });
    const { subscribe, problem, output } = await open(t, { "ingress.bodyBytesMax": 100 }, [typed]);
    const topic = await broker.createTopic();
    const value = '{"n":0}';
    await broker.produce(topic, [
      { value },
      { key: Buffer.from([0xff, 0xfe]), value },
      { key: "k".repeat(5_000), value },
      { key: "k", value: `"${"x".repeat(100)}"` },
      { key: "k", value: "{" },
      { key: "k", value: '{"n":"one"}' },
      { key: "k" },
      { key: "k", value: '{"n":7}' },
    ]);
    const detail = await subscribe(`main/${topic}`, "typed/add");
    await until(() => seen.length > 0);
    assert.deepEqual(seen, [7]);
    const { failures, failureCount, lastError } = await detail();
    assert.equal(failureCount, 7);
    const reasons = [/no key/, /not valid UTF-8/, /keyBytesMax/, /bodyBytesMax/, /JSON/, /input/i, /input/i];
    for (const [offset, failure] of failures.toReversed().entries()) {
      assert.deepEqual([failure.topic, failure.partition, failure.offset], [topic, 0, String(offset)]);
      assert.match(failure.message, reasons[offset]);
    }
    const place = new RegExp(`Topic ${topic}, partition 0, offset 6: `);
    assert.match(lastError.message, place);
    assert.match(await problem("subscription-records-failed"), place);
    assert.match(output(), /partition 0, offset 0: It has no key/);
  });

  it("passes the bytes of the value to a handler with raw input", async (t) => {
    const seen = [];
    const files = service("files", {
      store: handler({ input: raw }, (ctx, bytes) => ctx.run("note", () => void seen.push([...bytes]))),
    });
    const { subscribe } = await open(t, {}, [files]);
    const topic = await broker.createTopic();
    await broker.produce(topic, [{ value: Buffer.from([0, 255, 128]) }]);
    await subscribe(`main/${topic}`, "files/store");
    await until(() => seen.length > 0);
    assert.deepEqual(seen, [[0, 255, 128]]);
  });

  it("keeps the 100 newest failures, and counts all of them", async (t) => {
    const { subscribe } = await open(t);
    const topic = await broker.createTopic();
    await broker.produce(
      topic,
      range(130).map(() => ({ value: "1" })),
    );
    const detail = await subscribe(`main/${topic}`, "cart/add");
    await until(async () => (await detail()).failureCount === 130);
    assert.deepEqual(
      (await detail()).failures.map(({ offset }) => Number(offset)),
      range(100, 30).toReversed(),
    );
  });

  it("starts a workflow once per key, and reports the repeated key", async (t) => {
    const { subscribe, inputs } = await open(t);
    const topic = await broker.createTopic();
    await broker.produce(topic, [...numbered([1, 2], "o1"), ...numbered([3], "o2")]);
    const detail = await subscribe(`main/${topic}`, "order/run");
    assert.deepEqual(new Set(await inputs(2)), new Set([1, 3]));
    const [{ offset, message }] = (await detail()).failures;
    assert.equal(offset, "1");
    assert.match(message, /already/);
  });

  for (const compression of ["gzip", "snappy", "lz4", "zstd"])
    it(`reads batches that the broker compressed with ${compression}`, async (t) => {
      const { subscribe, inputs } = await open(t);
      const topic = await broker.createTopic({ compression });
      const values = range(50).map((n) => `${n} `.repeat(2_000));
      await broker.produce(
        topic,
        values.map((value) => ({ key: "k", value: JSON.stringify(value) })),
      );
      await subscribe(`main/${topic}`, "cart/add");
      assert.deepEqual(await inputs(50), values);
    });

  it("delivers only the records of committed transactions", async (t) => {
    const { subscribe, inputs } = await open(t);
    const topic = await broker.createTopic();
    const detail = await subscribe(`main/${topic}`, "cart/add");
    const producer = broker.producer({
      idempotent: true,
      transactionalId: "shop",
      retries: 60,
      retryDelay: 200,
    });
    t.after(() => producer.close());
    for (const [values, end] of [
      [[1, 2], "abort"],
      [[3], "commit"],
      [[4], "abort"],
      [[5], "commit"],
      [[6], "abort"],
    ] as const) {
      const transaction = await producer.beginTransaction();
      await transaction.send({ messages: messagesOf(topic, numbered([...values])) });
      await transaction[end]();
    }
    // The six records and the five markers have offsets.
    await until(async () => (await detail()).partitions[0].offset === "11");
    assert.deepEqual(await inputs(2), [3, 5]);
    assert.equal((await detail()).failureCount, 0);
  });

  it("waits for a missing topic, reads new partitions, and reads a recreated topic from its start", async (t) => {
    const { subscribe, inputs } = await open(t);
    const detail = await subscribe("main/later", "cart/add", {});
    const { status, lastError } = await detail();
    assert.deepEqual([status, lastError.message], ["failing", "Unknown topic later"]);
    await broker.createTopic({ name: "later" });
    await broker.produce("later", numbered([1, 2]));
    await inputs(2);
    await broker.administer((admin) =>
      admin.createPartitions({ topics: [{ name: "later", count: 2, assignments: null }] }),
    );
    await broker.ends("later", 2);
    await broker.produce("later", [{ key: "k", value: "3", partition: 1 }]);
    await inputs(3);
    await broker.administer((admin) => admin.deleteTopics({ topics: ["later"] }));
    await broker.createTopic({ name: "later" });
    await broker.produce("later", numbered([4, 5, 6]));
    assert.deepEqual(await inputs(6), range(6, 1));
    assert.match((await detail()).failures[0].message, /recreated/);
  });

  it("reports the offsets that Kafka deleted before they were read", async (t) => {
    const { subscribe, inputs, send } = await open(t);
    const cluster = { name: "own", properties: { "bootstrap.servers": broker.address } };
    await send("POST", "/kafka-clusters", cluster);
    const topic = await broker.createTopic();
    const detail = await subscribe(`own/${topic}`, "cart/add");
    await broker.produce(topic, numbered([0]));
    await inputs(1);
    assert.equal((await send("DELETE", "/kafka-clusters/own?force=true")).status, 202);
    await broker.produce(topic, numbered([1, 2, 3]));
    const topics = [{ name: topic, partitions: [{ partition: 0, offset: 3n }] }];
    await broker.administer((admin) => admin.deleteRecords({ topics }));
    await send("POST", "/kafka-clusters", cluster);
    assert.deepEqual(await inputs(2), [0, 3]);
    assert.match((await detail()).failures[0].message, /deleted the offsets from 1 to 2/);
  });

  it("stops reading while its backlog is full", async (t) => {
    const { subscribe, inputs, send, get } = await open(t);
    await send("POST", "/limits/rules/pause", { handler: "cart/add", because: "a test" });
    const topic = await broker.createTopic();
    await broker.produce(topic, numbered(range(50)));
    const options = { "auto.offset.reset": "earliest", "holdfast.backlog.max": "10" };
    const detail = await subscribe(`main/${topic}`, "cart/add", options);
    await until(async () => (await detail()).status === "throttled");
    assert.equal((await detail()).lag, 40);
    assert.equal((await get("/invocations")).items.length, 10);
    await send("POST", "/limits/rules/resume", { handler: "cart/add" });
    assert.deepEqual(await inputs(50), range(50));
  });

  it("does not skip a record that the engine rejects because the object's queue is full", async (t) => {
    const { subscribe, inputs, calls, send } = await open(t, { "limits.inboxMax": 3 });
    await send("POST", "/limits/rules/pause", { handler: "cart/add", because: "a test" });
    const topic = await broker.createTopic();
    await broker.produce(topic, [...numbered(range(20)), ...numbered([20], "other")]);
    const detail = await subscribe(`main/${topic}`, "cart/add");
    await until(async () => (await detail()).status === "throttled");
    await send("POST", "/limits/rules/resume", { handler: "cart/add" });
    await inputs(21);
    assert.deepEqual(
      calls.filter(({ key }) => key === "k").map(({ input }) => input),
      range(20),
    );
  });

  it("runs the records of one key one after another for a plain service with holdfast.ordered", async (t) => {
    const events = [];
    const slow = service("slow", {
      work: async (ctx, n) => {
        await ctx.run("begin", () => void events.push(`begin ${n}`));
        await ctx.sleep(30 - 5 * n);
        await ctx.run("end", () => void events.push(`end ${n}`));
      },
    });
    const { subscribe } = await open(t, {}, [slow]);
    const topic = await broker.createTopic();
    await broker.produce(topic, numbered(range(5)));
    await subscribe(`main/${topic}`, "slow/work", {
      "auto.offset.reset": "earliest",
      "holdfast.ordered": "true",
    });
    await until(() => events.length === 10);
    assert.deepEqual(
      events,
      range(5).flatMap((n) => [`begin ${n}`, `end ${n}`]),
    );
  });

  it("reports a missing sink, and resumes when it is registered again", async (t) => {
    const seen = [];
    const remote = object("remote", { add: (ctx, n) => ctx.run("note", () => void seen.push(n)) });
    const endpoint = await serve({ services: [remote], port: 0, log: () => {} });
    t.after(() => endpoint.close());
    const { subscribe, send, problem } = await open(t);
    const { json } = await send("POST", "/deployments", { url: endpoint.url });
    const topic = await broker.createTopic();
    const detail = await subscribe(`main/${topic}`, "remote/add");
    await send("DELETE", `/deployments/${json.deployment.id}?force=true`);
    await broker.produce(topic, numbered([1, 2]));
    assert.match(await until(() => problem("subscription-failing")), /"remote"/);
    await send("POST", "/deployments", { url: endpoint.url });
    await until(() => seen.length === 2);
    assert.deepEqual([seen, (await detail()).failureCount], [[1, 2], 0]);
    assert.equal(await problem("subscription-failing"), undefined);
  });

  it("connects with TLS, SASL and client certificates, and never shows a credential", async (t) => {
    const { subscribe, inputs, send, get, output } = await open(t);
    // All cluster names lead to one broker, and a handler can subscribe to a topic only once.
    const connect = async (name, properties) => {
      const topic = await broker.createTopic();
      await broker.produce(topic, numbered([1]));
      await send("POST", "/kafka-clusters", { name, properties });
      return subscribe(`${name}/${topic}`, "cart/add");
    };
    const tokens = createServer((request, response) => {
      const now = Math.floor(Date.now() / 1_000);
      const parts = [{ alg: "none" }, { sub: "shop", iat: now, exp: now + 3_600 }];
      const token = `${parts.map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".")}.`;
      response.statusCode = request.headers.authorization === `Basic ${btoa(`shop:${PASSWORD}`)}` ? 200 : 401;
      response.end(JSON.stringify({ access_token: token }));
    });
    await new Promise<void>((resolve) => void tokens.listen(0, "127.0.0.1", resolve));
    t.after(() => tokens.close());
    const client = makeCertificate({ names: ["shop"], issuer: authority });
    const secure = {
      "bootstrap.servers": `SASL_SSL://${broker.addressOf("SECURE")}`,
      "ssl.ca.pem": authority.cert,
    };
    const plain = {
      ...secure,
      "sasl.mechanisms": "PLAIN",
      "sasl.username": "shop",
      "sasl.password": PASSWORD,
    };
    const oauth = {
      ...secure,
      "sasl.mechanism": "OAUTHBEARER",
      "sasl.oauthbearer.client.id": "shop",
      "sasl.oauthbearer.client.secret": PASSWORD,
      "sasl.oauthbearer.token.endpoint.url": `http://127.0.0.1:${(tokens.address() as { port: number }).port}/token`,
    };
    const working = {
      plain,
      oauth,
      scram: { ...plain, "sasl.mechanisms": "SCRAM-SHA-512" },
      mutual: {
        "bootstrap.servers": broker.addressOf("MUTUAL"),
        "security.protocol": "ssl",
        "ssl.ca.location": folder.file("ca.pem"),
        "ssl.certificate.pem": client.cert,
        "ssl.key.pem": client.key,
      },
    };
    for (const [name, properties] of Object.entries(working)) await connect(name, properties);
    await inputs(4);
    for (const [name, properties, reason] of [
      ["password", { ...plain, "sasl.password": `${PASSWORD}!` }, /authentication failed/i],
      ["secret", { ...oauth, "sasl.oauthbearer.client.secret": `${PASSWORD}!` }, /status 401/],
      ["untrusted", { ...plain, "ssl.ca.pem": makeCertificate({ names: ["other"] }).cert }, /certificate/],
    ] as const) {
      const detail = await connect(name, properties);
      assert.match((await until(async () => (await detail()).lastError)).message, reason);
    }
    const { properties } = await get("/kafka-clusters/password");
    await send("PATCH", "/kafka-clusters/password", {
      properties: { ...properties, "sasl.password": PASSWORD },
    });
    await inputs(5);
    for (const path of ["/kafka-clusters", "/subscriptions", "/audit", "/health", "/config"]) await get(path);
    assert.doesNotMatch(output(), new RegExp(`${PASSWORD}|PRIVATE KEY`));
  });

  it("runs in an embedded engine, and resumes when the engine is opened again", async (t) => {
    const seen = [];
    const options = {
      dir: temporaryDirectory(t),
      services: [object("cart", { add: (ctx, n) => ctx.run("note", () => void seen.push(n)) })],
      kafka: { clusters: [{ name: "main", brokers: [broker.address] }] },
    };
    const topic = await broker.createTopic();
    const request = { source: `kafka://main/${topic}`, sink: "service://cart/add" };
    const first = await Holdfast.open(options);
    const { id } = await first.subscriptions.create(request);
    await broker.produce(topic, numbered([1]));
    await until(() => seen.length === 1);
    await first.close();
    await broker.produce(topic, numbered([2]));
    const second = await Holdfast.open(options);
    assert.equal((await second.subscriptions.create(request)).id, id);
    await until(() => seen.length === 2);
    assert.match(await second.metrics(), /^holdfast_kafka_lag\{.*\} 0$/m);
    await second.close();
    assert.deepEqual(seen, [1, 2]);
  });

  it("reports an outage of the broker, and resumes after it", async (t) => {
    const { subscribe, inputs, problem } = await open(t);
    const topic = await broker.createTopic();
    await subscribe(`main/${topic}`, "cart/add");
    await broker.produce(topic, numbered([1]));
    await inputs(1);
    await broker.kill();
    assert.match(await until(() => problem("subscription-failing")), /ECONNREFUSED/);
    await broker.start();
    await broker.ends(topic, 1);
    await broker.produce(topic, numbered([2]));
    assert.deepEqual(await inputs(2), [1, 2]);
    assert.equal(await problem("subscription-failing"), undefined);
  });
});

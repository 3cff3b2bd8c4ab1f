import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync, statSync, truncateSync } from "node:fs";
import { createServer as createHttpServer } from "node:http";
import { createServer } from "node:net";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { buffer } from "node:stream/consumers";
import { it } from "node:test";

import { object, service } from "@holdfast/sdk";
import { loadConfig, startServer } from "@holdfast/server";
import { BUSY_MACHINE_SETTINGS, EngineProcess, TemporaryDirectory, until } from "@holdfast/testkit";

import { openEntries } from "../../server/src/hosts/standalone/testing/shared-logs.ts";
import {
  KAFKA_CLUSTER_STORE,
  kafkaProgressDocs,
  SUBSCRIPTION_DOCUMENTS,
} from "../../server/src/ingress/kafka/testing/stored-subscription.ts";
import { addressesOf, commandsWith, served } from "./testing/command-harness.ts";
import { LOG_BACKENDS } from "./testing/log-backends.ts";
import { partitionedServer } from "./testing/partitioned-server.ts";

const { run, text, json, refused } = commandsWith();
const mail = service("mail", { send: async () => {} });
const PORTS = { "ingress.port": 0, "admin.port": 0 };

const rehearsal = (settings) => [
  "serve",
  "--rehearse",
  ...Object.entries({ ...PORTS, ...settings }).flatMap(([key, value]) => ["--set", `${key}=${value}`]),
];

async function start(settings, services = []) {
  const config = loadConfig({ arguments: { ...PORTS, ...BUSY_MACHINE_SETTINGS, ...settings } });
  const server = await startServer({ config, services, onLog: () => {} });
  return Object.assign(server, {
    cli: commandsWith(() => addressesOf(server)),
    [Symbol.asyncDispose]: server.close,
  });
}

async function countingListener(t, port = 0) {
  const listener = { connections: 0, address: "" };
  const server = createServer((socket) => {
    listener.connections += 1;
    socket.destroy();
  });
  await once(server.listen(port, "127.0.0.1"), "listening");
  t.after(() => server.close());
  listener.address = `127.0.0.1:${server.address().port}`;
  return listener;
}

function contentsOf(directory) {
  return readdirSync(directory, { recursive: true })
    .filter((name) => !name.includes("lock.") && statSync(join(directory, name)).isFile())
    .map((name) => [name, hash("sha256", readFileSync(join(directory, name)))]);
}

it("a rehearsal reports the systems that a start contacts, and neither contacts them nor changes the data", async (t) => {
  using directory = new TemporaryDirectory();
  const [outbox, kafka, alerts] = await Promise.all([0, 0, 0].map(() => countingListener(t)));
  await using endpoint = await served([mail]);
  const { url } = endpoint;
  {
    await using original = await start({ data: directory.file("original") });
    await original.cli.text("deployments", "register", url);
    await endpoint.close();
    await original.cli.text("send", "mail/send");
    await original.cli.text("schedules", "create", "daily", "mail/send", "--every", "1d");
    // The admin API would require a broker.
    await original.engine.propose({ kind: "keep-documents" }, [
      KAFKA_CLUSTER_STORE.change("main", {
        properties: { "bootstrap.servers": kafka.address, "group.id": "shop" },
        createdAt: 1,
      }),
      SUBSCRIPTION_DOCUMENTS.change("sub_1", {
        cluster: "main",
        topic: "orders",
        service: "mail",
        handler: "send",
        options: {},
        createdAt: 1,
      }),
      kafkaProgressDocs("sub_1").positions.change(0, { topicId: "t", next: "17" }),
    ]);
    await original.cli.text("backup", directory.file("backup.tar"));
    await refused(11, "directory-locked", ...rehearsal({ data: original.data }));
  }
  const data = directory.file("restored");
  await refused(2, "config-invalid", ...rehearsal({ data }));
  assert.equal(existsSync(data), false);
  await text("restore", directory.file("backup.tar"), data);
  const handlers = await countingListener(t, Number(new URL(url).port));
  const listeners = [handlers, outbox, kafka, alerts];
  const settings = {
    data,
    "outbox.url": `postgres://shop:sesame@${outbox.address}/shop`,
    "incidents.webhook": `http://${alerts.address}/sesame`,
    "backup.to": directory.file("backups"),
  };
  const before = contentsOf(directory.path);
  const printed = await text(...rehearsal(settings), "--service-url", url);
  for (const part of [
    "mail/send: 1 ",
    url,
    "daily: due",
    "group shop, offsets 17",
    outbox.address,
    "webhook",
  ])
    assert.ok(printed.includes(part), `${part} in ${printed}`);
  assert.doesNotMatch(printed, /sesame/);
  for (const wrong of [{ "ids.secret": "x".repeat(40) }, { "partitions.count": 2 }])
    await refused(2, "config-invalid", ...rehearsal({ ...settings, ...wrong }));
  assert.deepEqual(
    listeners.map(({ connections }) => connections),
    [0, 0, 0, 0],
  );
  assert.deepEqual(contentsOf(directory.path), before);
  {
    await using restored = await start(settings);
    await restored.cli.run("alerts", "test");
    await until(
      () => listeners.every(({ connections }) => connections > 0),
      () => JSON.stringify(listeners),
    );
  }
  truncateSync(join(data, "checkpoint.db"), 5_000);
  assert.equal((await run(...rehearsal(settings))).code, 12);
});

for (const { name, skip, start: startBackend } of LOG_BACKENDS)
  it(`a rehearsal neither creates, joins nor leads a log in ${name}`, { skip }, async () => {
    await using opened = new AsyncDisposableStack();
    const directory = opened.use(new TemporaryDirectory());
    const backend = await startBackend(opened);
    const settings = { "log.url": backend.url("shop"), data: directory.file("rehearsal") };
    const objects = await backend.objects();
    await refused(2, "config-invalid", ...rehearsal(settings));
    assert.deepEqual(await backend.objects(), objects);
    const expected = [{ handler: "mail/send", status: "scheduled", count: 1 }];
    {
      await using live = await start({ ...settings, data: directory.file("live") }, [mail]);
      await live.cli.text("send", "mail/send", "--delay", "1h");
      const { epoch } = await live.cli.json("cluster");
      assert.deepEqual((await json(...rehearsal(settings))).invocations, expected);
      const cluster = await live.cli.json("cluster");
      assert.deepEqual([cluster.epoch, cluster.servers.length], [epoch, 1]);
    }
    const entries = opened.adopt(await openEntries(settings["log.url"]), (each) => each.close());
    const range = await entries.range();
    assert.deepEqual((await json(...rehearsal(settings))).invocations, expected);
    assert.deepEqual([await entries.range(), existsSync(settings.data)], [range, false]);
  });

it(
  "restored partitions recover their outbox rows, and can be rehearsed in a directory and in a shared log",
  { skip: LOG_BACKENDS[0].skip },
  async (t) => {
    await using opened = new AsyncDisposableStack();
    const directory = opened.use(new TemporaryDirectory());
    const db = opened.use(new DatabaseSync(directory.file("shop.db"), { timeout: 30_000 }));
    const settings = {
      "partitions.count": 2,
      "outbox.url": `sqlite:${directory.file("shop.db")}`,
      "outbox.retention": "8d",
    };
    const { server, keyIn } = await partitionedServer(t, [object("cart", { add: async () => {} })], settings);
    await until(() => db.prepare("SELECT 1 FROM sqlite_schema WHERE name = 'holdfast_outbox'").get());
    const addToEachPartition = async () => {
      const insert = db.prepare(
        "INSERT INTO holdfast_outbox (handler, object_key, delay) VALUES ('cart/add', ?, '1h')",
      );
      for (const partition of [0, 1]) insert.run(keyIn(partition));
      await until(() => db.prepare("SELECT 1 FROM holdfast_outbox").get() === undefined);
    };
    await addToEachPartition();
    await commandsWith(() => addressesOf(server)).text("backup", directory.file("backup.tar"));
    await addToEachPartition();
    await server.stop();
    const data = directory.file("restored");
    await text("restore", directory.file("backup.tar"), data);
    const counts = async (where) => {
      const { partitions, invocations } = await json(...rehearsal({ ...settings, data, ...where }));
      return [partitions, ...invocations.map(({ count }) => count)];
    };
    assert.deepEqual(await counts({}), [2, 2]);
    const restored = opened.use(await EngineProcess.start({ data, settings }));
    await addToEachPartition();
    await restored.stop();
    const url = (await LOG_BACKENDS[0].start(opened)).url("shop");
    await text("log", "copy", data, url);
    assert.deepEqual(await counts({ "log.url": url }), [2, 6]);
    assert.equal((await json(...rehearsal({ data, "log.url": url }))).partitions, 2);
    await refused(2, "config-invalid", ...rehearsal({ data, "log.url": url, "partitions.count": 3 }));

    // Move the checkpoint of partition 1 to a bucket.
    const { files } = opened.adopt(await openEntries(url, 1), (each) => each.close());
    const [name] = await files.list();
    const checkpoint = await buffer(files.read(name));
    await files.remove(name);
    await refused(2, "config-invalid", ...rehearsal({ ...settings, data, "log.url": url }));
    const methods = new Set();
    const bucket = opened.use(
      createHttpServer((request, response) => {
        methods.add(request.method);
        const prefix = new URL(request.url, "http://localhost").searchParams.get("prefix");
        const listed =
          prefix === "shop/partition-1/" ? `<Contents><Key>${prefix}${name}</Key></Contents>` : "";
        response.end(
          prefix === null
            ? checkpoint
            : `<ListBucketResult><IsTruncated>false</IsTruncated>${listed}</ListBucketResult>`,
        );
      }),
    );
    await once(bucket.listen(0, "127.0.0.1"), "listening");
    Object.assign(process.env, { AWS_ACCESS_KEY_ID: "test", AWS_SECRET_ACCESS_KEY: "test" });
    const inBucket = {
      "cluster.checkpoints": "s3://backups/shop",
      "backup.to": "s3://backups/daily",
      "backup.endpoint": `http://127.0.0.1:${bucket.address().port}`,
    };
    assert.deepEqual(await counts({ "log.url": url, ...inBucket }), [2, 6]);
    assert.deepEqual([...methods], ["GET"]);
  },
);

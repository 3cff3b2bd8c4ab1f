/** Checks that every Kafka record is delivered exactly once and in order while servers and the broker are killed. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { connect } from "@holdfast/client";
import { OPEN_STATUSES } from "@holdfast/protocol";
import { object, shared } from "@holdfast/sdk";
import {
  EngineProcess,
  postgresPrograms,
  PostgresServer,
  seededRandom,
  temporaryDirectory,
  until,
} from "@holdfast/testkit";
import { KafkaBroker, lacksKafka } from "@holdfast/testkit/kafka";

import { addressesOf, commandsWith, served } from "./testing/command-harness.ts";

const PARTITIONS = 3;
const KEYS = Array.from({ length: 4 * PARTITIONS }, (_, index) => String(index));
const PATIENT = { msMax: 120_000, pauseMs: 100 };
const seed = Number(process.env["HOLDFAST_SEED"] ?? 44);

/** Each key stores the offsets that it has received. State changes exactly once per invocation. */
const ledger = object("ledger", {
  add: async (ctx) => {
    const offsets = ((await ctx.state.get("offsets")) ?? []) as number[];
    ctx.state.set("offsets", [...offsets, Number(ctx.headers.get("kafka.offset"))]);
  },
  read: shared({}, async (ctx) => ((await ctx.state.get("offsets")) ?? []) as number[]),
});

describe("Kafka subscriptions with crashes", { skip: lacksKafka() }, () => {
  let broker: KafkaBroker;
  before(async () => (broker = await KafkaBroker.start()));
  after(() => broker.stop());

  /** Subscribes with the CLI, and produces records until `stop` is called. */
  async function startTraffic(t, server: EngineProcess) {
    const handlers = await served([ledger]);
    t.after(() => handlers.close());
    await server.register(handlers.url);
    const topic = await broker.createTopic({ partitions: PARTITIONS });
    const { text } = commandsWith(() => addressesOf(server));
    await text("kafka-clusters", "create", "main", `bootstrap.servers=${broker.address}`);
    await text("subscriptions", "create", `main/${topic}`, "ledger/add", "auto.offset.reset=earliest");
    const stopping = new AbortController();
    const records = [...KEYS, ...KEYS].map((key) => ({
      key,
      value: "0",
      partition: Number(key) % PARTITIONS,
    }));
    const producing = (async () => {
      while (!stopping.signal.aborted) {
        // The topic's end offsets define what must arrive, so it does not matter whether a failed request was stored.
        await broker.produce(topic, records).catch(() => undefined);
        await sleep(150);
      }
    })();
    const stop = () => (stopping.abort(), producing);
    t.after(stop);
    return { topic, stop };
  }

  async function assertExactlyOnce(server: EngineProcess, topic: string): Promise<void> {
    const client = connect({ url: server.ingressUrl, adminUrl: server.adminUrl });
    const ends = await broker.ends(topic, PARTITIONS);
    assert.ok(ends.every((end) => end > 0));
    const [{ id }] = await until(() => client.admin.subscriptions.list().catch(() => undefined));
    const offsetsOf = async () =>
      (await client.admin.subscriptions.get(id)).partitions.map(({ offset }) => offset);
    await until(async () => String(await offsetsOf()) === String(ends), "all offsets to be read", PATIENT);
    const isIdle = async () => {
      // A page is also empty if its invocation completes during the request.
      const { items, nextCursor } = await client.admin.invocations.list({ status: OPEN_STATUSES, limit: 1 });
      return items.length === 0 && nextCursor === undefined;
    };
    await until(isIdle, "all invocations to complete", PATIENT);
    const received = ends.map(() => [] as number[]);
    for (const key of KEYS) {
      const offsets = await (
        await fetch(`${server.ingressUrl}/ledger/${key}/read`, { method: "POST" })
      ).json();
      assert.deepEqual(
        offsets,
        offsets.toSorted((a, b) => a - b),
        `the order of key ${key}`,
      );
      received[Number(key) % PARTITIONS].push(...offsets);
    }
    assert.deepEqual(
      received.map((offsets) => offsets.toSorted((a, b) => a - b)),
      ends.map((end) => Array.from({ length: end }, (_, offset) => offset)),
    );
    assert.equal((await client.admin.subscriptions.get(id)).failureCount, 0);
  }

  /** Waits until the server has started an invocation from Kafka, so that the next kill interrupts real work. */
  const consumes = (server: EngineProcess) =>
    until(
      async () =>
        /^holdfast_kafka_started_total\{.*\} [1-9]/m.test(
          await (await fetch(`${server.adminUrl}/metrics`)).text(),
        ),
      "the server to consume",
      { ...PATIENT, pauseMs: 20 },
    );

  it(`survives kills of the server and the broker (seed ${seed})`, async (t) => {
    const random = seededRandom(seed);
    const data = join(temporaryDirectory(t), "data");
    let server = await EngineProcess.start({ data });
    t.after(() => server.kill());
    const { topic, stop } = await startTraffic(t, server);
    for (let round = 0; round < 8; round++) {
      await consumes(server);
      await sleep(random() * 400);
      const killsBroker = round % 4 === 1;
      if (killsBroker) await broker.kill();
      // The server must also survive one outage without a restart.
      if (round !== 1) {
        await server.kill();
        server = await EngineProcess.start({ data });
      }
      if (killsBroker) await broker.start();
    }
    await stop();
    await assertExactlyOnce(server, topic);
  });

  it("reads again from the offsets in a restored backup, although the group has committed later ones", async (t) => {
    const folder = temporaryDirectory(t);
    let server = await EngineProcess.start({ data: join(folder, "data") });
    t.after(() => server.kill());
    const { topic, stop } = await startTraffic(t, server);
    const { text, lines } = commandsWith(() => addressesOf(server));
    await consumes(server);
    await text("backup", join(folder, "backup.tar"));
    const [{ id: group }] = await lines("subscriptions", "list");
    const [endAtBackup] = await broker.ends(topic, PARTITIONS);
    await until(
      async () => {
        const groups = await broker
          .administer((admin) => admin.listConsumerGroupOffsets({ groups: [group] }))
          .catch(() => []);
        const first = groups[0]?.topics[0]?.partitions.find(({ partitionIndex }) => partitionIndex === 0);
        return Number(first?.committedOffset) > endAtBackup;
      },
      "a commit after the backup",
      PATIENT,
    );
    await stop();
    await server.kill();
    await text("restore", join(folder, "backup.tar"), join(folder, "restored"));
    server = await EngineProcess.start({ data: join(folder, "restored") });
    await assertExactlyOnce(server, topic);
  });

  const skip = postgresPrograms() === undefined && "apt-get install postgresql";
  it("continues on the next leader of a shared log", { skip }, async (t) => {
    const database = await PostgresServer.start();
    const folder = temporaryDirectory(t);
    const servers: EngineProcess[] = [];
    t.after(() => Promise.all(servers.map((server) => server.kill())).then(() => database.stop()));
    const start = async () => {
      const settings = { "log.url": database.url() };
      servers.push(await EngineProcess.start({ data: join(folder, String(servers.length)), settings }));
      return servers.at(-1);
    };
    let leader = await start();
    const { topic, stop } = await startTraffic(t, leader);
    for (const failure of ["kill", "freeze"]) {
      const follower = await start();
      await consumes(leader);
      if (failure === "kill") await leader.kill();
      else process.kill(leader.pid, "SIGSTOP");
      const leads = async () => {
        const response = await fetch(`${follower.adminUrl}/metrics`, { signal: AbortSignal.timeout(2_000) });
        return /^holdfast_cluster_leading 1$/m.test(await response.text());
      };
      await until(() => leads().catch(() => false), "the follower to lead", PATIENT);
      await consumes(follower);
      // The frozen leader wakes up with fetched records that the new leader has already delivered.
      if (failure === "freeze") process.kill(leader.pid, "SIGCONT");
      leader = follower;
    }
    await stop();
    await assertExactlyOnce(leader, topic);
  });
});

/** Tests which servers hold the copies of each partition, and what callers and operators see. */

import assert from "node:assert/strict";
import { after, before, test } from "node:test";

import { connect } from "@holdfast/client";
import { evenLayout } from "@holdfast/server/internals";
import { type EngineProcess, postgresPrograms, PostgresServer, until } from "@holdfast/testkit";

import {
  encodeSharedLogEntry,
  openEntries,
  ZERO_ENTRY_HASH,
} from "../../server/src/hosts/standalone/testing/shared-logs.ts";
import { addressesOf, commandsWith, served } from "./testing/command-harness.ts";
import { counter, PartitionedCluster, POLL } from "./testing/partitioned-cluster.ts";

const skip = postgresPrograms() === undefined && "needs PostgreSQL";
const opened = new AsyncDisposableStack();
let postgres: PostgresServer;
let handlersUrl: string;
before(async () => {
  if (skip !== false) return;
  postgres = opened.adopt(await PostgresServer.start({ settings: ["fsync=off"] }), (server) => server.stop());
  handlersUrl = opened.use(await served([counter])).url;
});
after(() => opened.disposeAsync());

/** Waits for the server to log `reason`. Fails if it leads partition 1 instead. */
async function untilRejected(server: EngineProcess, reason: RegExp): Promise<void> {
  const { length } = server.output;
  const isLeading = (): boolean =>
    /Partition 1: This server is now the leader/.test(server.output.slice(length));
  await until(
    () => reason.test(server.output) || isLeading(),
    () => server.output,
    POLL,
  );
  assert.equal(isLeading(), false, server.output);
}

test("copies move to joining servers and back from leaving ones, and no call fails", { skip }, async () => {
  await using cluster = new PartitionedCluster(postgres.url("moves"), { "cluster.replaceAfter": "1s" });
  await cluster.start(["a"]);
  await cluster.any.register(handlersUrl);
  await cluster.underLoad(async () => {
    await cluster.start(["b"]);
    assert.equal((await cluster.settled([2, 2])).replicas, 2);
    await cluster.start(["c", "d"]);
    await cluster.settled([1, 1, 1, 1]);
  });
  await cluster.stop("a");
  await cluster.underLoad(() => cluster.settled([1, 1, 2]));
  await cluster.stop("b");
  await cluster.underLoad(() => cluster.settled([2, 2]));
});

test("a server without partitions serves both APIs, and recovers the lost ones", { skip }, async () => {
  await using cluster = new PartitionedCluster(postgres.url("spare"));
  const names = ["a", "b", "c", "d", "e"];
  await cluster.start(names);
  await cluster.settled([0, 1, 1, 1, 1]);
  const spare = names.find((name) => cluster.stored(name).length === 0);
  await cluster.servers.get(spare).register(handlersUrl);
  await cluster.increment();
  for (const [name, server] of cluster.servers) {
    const { adminUrl, ingressUrl } = server;
    for (const url of [adminUrl, ingressUrl])
      for (const probe of ["livez", "readyz"])
        await until(async () => (await fetch(`${url}/${probe}`)).ok, `${probe} of ${name}`, POLL);
    const metrics = await fetch(`${adminUrl}/metrics`);
    assert.equal(metrics.status, 200);
    assert.deepEqual(
      (await metrics.text()).match(/^holdfast_partition_up.*/gm) ?? [],
      cluster.stored(name).map((id) => `holdfast_partition_up{partition="${id}"} 1`),
    );
    const text = await commandsWith(() => addressesOf(server)).text("cluster", "list");
    assert.match(text, new RegExp(`^${spare}-\\w+ +\\S+ +up +none$`, "m"));
    assert.equal(text.match(/ 2\/2 /g)?.length, 2, text);
  }

  await Promise.all(names.filter((name) => name !== spare).map((name) => cluster.destroy(name)));
  const leadsAll = async () =>
    (await cluster.get("/cluster"))?.partitions.every(({ servers }) => servers.length === 1);
  await until(leadsAll, "the last server to lead both partitions", POLL);
  await cluster.increment();
});

test("a server does not load a partition whose log has been deleted", { skip }, async () => {
  await using cluster = new PartitionedCluster(postgres.url("deleted"));
  const names = ["a", "b", "c"];
  await cluster.start(names);
  await cluster.settled([1, 1, 2]);
  await Promise.all(
    names.filter((name) => cluster.stored(name).includes("1")).map((name) => cluster.destroy(name)),
  );
  postgres.query("DROP SCHEMA deleted_p1 CASCADE");
  await untilRejected(cluster.any, /The shared log of partition 1 is missing/);
});

test("a server does not load a partition whose holders have found lost entries", { skip }, async () => {
  await using cluster = new PartitionedCluster(postgres.url("lost"));
  const names = ["a", "b", "c"];
  await cluster.start(names);
  await cluster.any.register(handlersUrl);
  const { position } = (await cluster.settled([1, 1, 2])).partitions[1];
  const other = names.find((name) => !cluster.stored(name).includes("1"));
  await cluster.increment();
  const hasAdvanced = async () => (await cluster.get("/cluster"))?.partitions[1].position > position + 20;
  await until(hasAdvanced, "both holders to record later entries", POLL);
  postgres.query(
    `BEGIN; LOCK TABLE lost_p1.entry; DELETE FROM lost_p1.entry WHERE position > ${position}; COMMIT`,
  );
  await untilRejected(cluster.servers.get(other), /does not load partition 1/);
  assert.deepEqual(cluster.stored(other), ["0"]);
});

test("a returning holder reports entries that were lost while all holders were down", { skip }, async () => {
  await using cluster = new PartitionedCluster(postgres.url("absent"));
  await cluster.start(["a"]);
  await cluster.any.register(handlersUrl);
  const { position } = (await cluster.settled([2])).partitions[1];
  await cluster.increment();
  await cluster.stop("a");
  postgres.query(`DELETE FROM absent_p1.entry WHERE position > ${position}`);
  await cluster.start(["b"]);
  const isLed = async () => (await cluster.get("/cluster"))?.partitions[1].servers.length === 1;
  await until(isLed, "the empty server to lead", POLL);
  for (let attempt = 0; attempt < 2; attempt++)
    await assert.rejects(cluster.start(["a"]), /The shared log is damaged at position/);
  assert.deepEqual(cluster.stored("a"), ["0", "1"]);
});

test("a server that stays down keeps its copies, which are reported as missing", { skip }, async () => {
  await using cluster = new PartitionedCluster(postgres.url("missing"), { "cluster.replaceAfter": "1h" });
  await cluster.start(["a", "b", "c"]);
  const { partitions } = await cluster.settled([1, 1, 2]);
  const name = partitions[1].holders.find((holder) => !partitions[0].holders.includes(holder));
  await cluster.stop(name[0]);
  const problems = async () =>
    (await cluster.get("/health"))?.problems.filter(({ code }) => code === "partition-under-replicated");
  const { message } = await until(async () => (await problems())?.[0], "the problem", { pauseMs: 1_000 });
  assert.match(message, new RegExp(`^Partition 1: Only 1 of 2 copies.*${name}`));
  const { stdout, stderr } = await commandsWith(() => addressesOf(cluster.any)).run("cluster", "list");
  assert.match(stdout, new RegExp(`^${name} +\\S+ +down +none$`, "m"));
  assert.match(stdout + stderr, new RegExp(`Partition 1 is waiting for its copy on ${name}`));

  await cluster.start([name[0]]);
  await until(async () => (await problems())?.length === 0, "the problem to be resolved", POLL);
  assert.deepEqual(cluster.stored(name[0]), ["1"]);
  const [leader] = (await cluster.settled([1, 1, 2])).servers;
  const moved = await connect({ adminUrl: cluster.any.adminUrl }).admin.handOver();
  assert.ok(moved.partitions.every(({ servers }) => servers[0]?.name !== leader.name));
});

test(
  "the log of an earlier version keeps a copy everywhere until cluster.replicas is set",
  { skip },
  async () => {
    const entries = opened.adopt(await openEntries(postgres.url("earlier")), (each) => each.close());
    const payload = Buffer.from(
      JSON.stringify({ id: "0123456789abcdef", layout: evenLayout(2), isCopy: false }),
    );
    const writer = "the logs of 2 partitions";
    const marker = {
      kind: "moved",
      edition: 0xffff,
      epoch: 0,
      position: 1,
      previous: ZERO_ENTRY_HASH,
    } as const;
    await entries.put(1, encodeSharedLogEntry({ ...marker, writer, payload }).bytes);

    await using cluster = new PartitionedCluster(postgres.url("earlier"));
    await cluster.start(["a"]);
    await cluster.any.register(handlersUrl);
    await cluster.start(["b", "c"]);
    const { replicas, members } = await cluster.settled([2, 2, 2]);
    assert.deepEqual([replicas, members], [undefined, undefined]);
    assert.ok(!postgres.query("SELECT nspname FROM pg_namespace").includes("earlier_members"));
    for (const name of ["a", "b", "c"]) {
      await cluster.increment();
      await cluster.stop(name);
      await cluster.start([name], { "cluster.replicas": 2 });
    }
    await cluster.underLoad(() => cluster.settled([1, 1, 2]));
  },
);

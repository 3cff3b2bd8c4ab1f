/** Tests which servers hold the copies of each partition, and what callers and operators see. */

import assert from "node:assert/strict";
import { existsSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { isDeepStrictEqual } from "node:util";

import { connect } from "@holdfast/client";
import { object } from "@holdfast/sdk";
import { evenLayout, routeToPartition } from "@holdfast/server/internals";
import {
  EngineProcess,
  postgresPrograms,
  PostgresServer,
  TemporaryDirectory,
  until,
} from "@holdfast/testkit";

import {
  encodeSharedLogEntry,
  openEntries,
  ZERO_ENTRY_HASH,
} from "../../server/src/hosts/standalone/testing/shared-logs.ts";
import { addressesOf, commandsWith, served } from "./testing/command-harness.ts";

const POLL = { pauseMs: 300 };
const KEYS = [0, 1].map((partition) =>
  ["a", "b", "c", "d", "e", "f", "g"].find((key) => routeToPartition(evenLayout(2), key) === partition),
);
const counter = object("counter", {
  add: async (ctx) => {
    const total = ((await ctx.state.get<number>("total")) ?? 0) + 1;
    ctx.state.set("total", total);
    return total;
  },
});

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

/** Servers with two partitions. Each server's name is one letter, to which the cluster adds a suffix. */
class Cluster implements AsyncDisposable {
  readonly servers = new Map<string, EngineProcess>();
  readonly #opened = new AsyncDisposableStack();
  readonly #folder = this.#opened.use(new TemporaryDirectory());
  readonly #settings: Record<string, string | number>;
  #total = 0;

  constructor(schema: string, settings = {}) {
    this.#settings = { "log.url": postgres.url(schema), "partitions.count": 2, ...settings };
  }

  get any(): EngineProcess {
    return [...this.servers.values()][0];
  }

  async start(names: readonly string[], extra = {}): Promise<void> {
    const startOne = async (name: string): Promise<void> => {
      const settings = { ...this.#settings, "cluster.name": name, ...extra };
      this.servers.set(
        name,
        this.#opened.use(await EngineProcess.start({ data: this.#folder.file(name), settings })),
      );
    };
    await Promise.all(names.map(startOne));
  }

  async stop(name: string): Promise<void> {
    assert.equal((await this.servers.get(name).stop()).code, 0);
    this.servers.delete(name);
  }

  async destroy(name: string): Promise<void> {
    await this.servers.get(name).kill();
    this.servers.delete(name);
    rmSync(this.#folder.file(name), { recursive: true, maxRetries: 10 });
  }

  /** Returns the directories of a server's copies. */
  stored(name: string): string[] {
    const path = join(this.#folder.file(name), "partitions-0");
    return existsSync(path) ? readdirSync(path).toSorted() : [];
  }

  /** Returns undefined while the leader is changing. An idle connection would delay the removal of a copy. */
  async get(path: string) {
    const response = await fetch(this.any.adminUrl + path, { headers: { connection: "close" } });
    const body = await response.json();
    return response.ok ? body : undefined;
  }

  /** Waits until the disks have these numbers of copies, all of which run. Returns the cluster's state. */
  settled(counts: readonly number[]) {
    const names = [...this.servers.keys()].toSorted();
    const copies = counts.reduce((sum, count) => sum + count) / 2;
    let info;
    const isPlaced = ({ id, servers, holders }): boolean => {
      const running = servers.map(({ name }) => name).toSorted();
      return (
        running.length === copies &&
        isDeepStrictEqual(running, holders?.toSorted() ?? running) &&
        isDeepStrictEqual(
          running.map((name) => name[0]),
          names.filter((name) => this.stored(name).includes(String(id))),
        )
      );
    };
    const isSettled = async () => {
      info = await this.get("/cluster");
      const stored = names.map((name) => this.stored(name).length).toSorted((a, b) => a - b);
      return isDeepStrictEqual(stored, counts) && info?.partitions.every(isPlaced) && info;
    };
    return until(isSettled, () => JSON.stringify([names.map((name) => this.stored(name)), info]), POLL);
  }

  /** Increments a counter in each partition through every server, without retries. */
  async increment(): Promise<void> {
    for (const { ingressUrl } of this.servers.values()) {
      this.#total += 1;
      for (const key of KEYS) {
        const response = await fetch(`${ingressUrl}/counter/${key}/add`, {
          method: "POST",
          headers: { connection: "close" },
        });
        assert.equal(await response.text(), String(this.#total));
      }
    }
  }

  /** Keeps calling until `work` has finished. */
  async underLoad(work: () => Promise<unknown>): Promise<void> {
    let isDone = false;
    const load = until(() => this.increment().then(() => isDone), "the work to finish", { pauseMs: 50 });
    await Promise.all([load, work().finally(() => (isDone = true))]);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#opened.disposeAsync();
  }
}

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
  await using cluster = new Cluster("moves", { "cluster.replaceAfter": "1s" });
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
  await using cluster = new Cluster("spare");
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
    assert.match(text, new RegExp(`^${spare}-\\w+ +up +none$`, "m"));
    assert.equal(text.match(/ 2\/2 /g)?.length, 2, text);
  }

  await Promise.all(names.filter((name) => name !== spare).map((name) => cluster.destroy(name)));
  const leadsAll = async () =>
    (await cluster.get("/cluster"))?.partitions.every(({ servers }) => servers.length === 1);
  await until(leadsAll, "the last server to lead both partitions", POLL);
  await cluster.increment();
});

test("a server does not load a partition whose log has been deleted", { skip }, async () => {
  await using cluster = new Cluster("deleted");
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
  await using cluster = new Cluster("lost");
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
  await using cluster = new Cluster("absent");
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
  await using cluster = new Cluster("missing", { "cluster.replaceAfter": "1h" });
  await cluster.start(["a", "b", "c"]);
  const { partitions } = await cluster.settled([1, 1, 2]);
  const name = partitions[1].holders.find((holder) => !partitions[0].holders.includes(holder));
  await cluster.stop(name[0]);
  const problems = async () =>
    (await cluster.get("/health"))?.problems.filter(({ code }) => code === "partition-under-replicated");
  const { message } = await until(async () => (await problems())?.[0], "the problem", { pauseMs: 1_000 });
  assert.match(message, new RegExp(`^Partition 1: Only 1 of 2 copies.*${name}`));
  const { stdout, stderr } = await commandsWith(() => addressesOf(cluster.any)).run("cluster", "list");
  assert.match(stdout, new RegExp(`^${name} +down +none$`, "m"));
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

    await using cluster = new Cluster("earlier");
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

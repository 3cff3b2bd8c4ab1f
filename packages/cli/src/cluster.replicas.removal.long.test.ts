/** Tests `holdfast cluster remove` against real servers. */

import assert from "node:assert/strict";
import { after, before, test } from "node:test";

import { connect } from "@holdfast/client";
import { postgresPrograms, PostgresServer, until } from "@holdfast/testkit";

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

async function startThree(cluster: PartitionedCluster) {
  await cluster.start(["a", "b", "c"]);
  await cluster.any.register(handlersUrl);
  const { servers, members } = await cluster.settled([1, 1, 2]);
  const leader = servers[0].name;
  return { leader, others: members.map(({ name }) => name).filter((name) => name !== leader) };
}

function assertReplacedIn({ partitions }, name: string): void {
  for (const { servers } of partitions) {
    assert.notEqual(servers[0].name, name);
    assert.equal(servers.filter((server) => server.name !== name).length, 2);
  }
}

test("a leader is removed through its own admin port, and no call fails", { skip }, async () => {
  await using cluster = new PartitionedCluster(postgres.url("leader"), { "cluster.replaceAfter": "1h" });
  const { leader, others } = await startThree(cluster);
  const { text, json, refused } = commandsWith(() =>
    addressesOf(cluster.servers.get(leader[0]) ?? cluster.any),
  );
  await refused(3, "server-not-found", "cluster", "remove", leader[0]);
  await cluster.underLoad(async () => assertReplacedIn(await json("cluster", "remove", leader), leader));
  assert.match(await text("cluster", "remove", leader), /can be stopped now/);
  assert.match(await text("cluster", "list"), new RegExp(`^${leader} .* removable `, "m"));
  const { message } = await refused(4, "removal-blocked", "cluster", "remove", others[0]);
  assert.match(message, new RegExp(`after the removal of ${leader}`));

  await text("cluster", "remove", leader, "--cancel");
  await until(
    async () => (await cluster.get("/cluster"))?.partitions.some(({ holders }) => holders.includes(leader)),
    "the server to be assigned again",
    POLL,
  );
  await text("cluster", "remove", leader, "--because", "scaling down");
  await cluster.stop(leader[0]);
  assertReplacedIn(await json("cluster", "list"), leader);
  await until(
    async () => !(await text("cluster", "list")).includes(leader),
    "the server to be forgotten",
    POLL,
  );
  await cluster.increment();
  const [entry] = (await cluster.get("/audit")).items;
  assert.deepEqual([entry.action, entry.target, entry.reason], ["remove server", leader, "scaling down"]);
});

test(
  "a removal continues without its client, and after the server has crashed and restarted",
  { skip },
  async () => {
    await using cluster = new PartitionedCluster(postgres.url("crash"), { "cluster.replaceAfter": "1h" });
    const { leader, others } = await startThree(cluster);
    const other = cluster.servers.get(others[0][0]);
    const { text, json } = commandsWith(() => addressesOf(other));
    await connect({ adminUrl: other.adminUrl }).admin.removeServer(leader);
    await cluster.servers.get(leader[0]).kill();
    await cluster.start([leader[0]]);
    await cluster.settled([0, 2, 2]);
    assertReplacedIn(await json("cluster", "remove", leader), leader);
    await cluster.destroy(leader[0]);
    await until(
      async () => /is down, and has been removed/.test(await text("cluster", "remove", leader)),
      "the server to count as down",
      POLL,
    );
    await cluster.increment();
  },
);

test("a dead leader is removed without waiting for cluster.replaceAfter", { skip }, async () => {
  await using cluster = new PartitionedCluster(postgres.url("dead"), { "cluster.replaceAfter": "1h" });
  const { leader } = await startThree(cluster);
  await cluster.destroy(leader[0]);
  assertReplacedIn(
    await commandsWith(() => addressesOf(cluster.any)).json("cluster", "remove", leader),
    leader,
  );
  await cluster.increment();
});

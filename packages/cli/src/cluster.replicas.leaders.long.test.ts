/** Tests that leaders spread over the servers while steps are running. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { pipeline } from "node:stream";
import { test } from "node:test";

import { workflow } from "@holdfast/sdk";
import { Gate, postgresPrograms, PostgresServer, until } from "@holdfast/testkit";

import { addressesOf, commandsWith, served } from "./testing/command-harness.ts";
import { KEYS, PartitionedCluster, POLL } from "./testing/partitioned-cluster.ts";

const skip = postgresPrograms() === undefined && "needs PostgreSQL";

/** Starts the server "a", with a running step in each partition. It reaches the handlers through a proxy. */
async function withRunningSteps(opened: AsyncDisposableStack, settings = {}) {
  const postgres = opened.adopt(await PostgresServer.start({ settings: ["fsync=off"] }), (each) =>
    each.stop(),
  );
  const gate = new Gate();
  const aborts: string[] = [];
  const report = workflow("report", (ctx) =>
    ctx.run("render", ({ signal }) => {
      signal.addEventListener("abort", () => aborts.push(`${new Date().toISOString()} ${signal.reason}`));
      return gate.pass(signal).then(() => "rendered");
    }),
  );
  const handlers = opened.use(await served([report]));
  const route = { acceptsConnections: true };
  const proxy = createServer((socket) => {
    if (route.acceptsConnections) pipeline(socket, connect(handlers.port, "127.0.0.1"), socket, () => {});
    else socket.destroy();
  }).listen(0, "127.0.0.1");
  await once(proxy, "listening");
  opened.defer(() => void proxy.close());
  // On a busy machine, a leader can miss its heartbeats for seconds. An unplanned failover would repeat its steps.
  const withoutFailovers = { "cluster.takeOverAfter": "10m", ...settings };
  const cluster = opened.use(new PartitionedCluster(postgres.url("leaders"), withoutFailovers));
  await cluster.start(["a"]);
  await cluster.any.register(`http://127.0.0.1:${proxy.address().port}`);
  const { ingressUrl } = cluster.any;
  for (const key of KEYS)
    assert.ok((await fetch(`${ingressUrl}/report/${key}/run/send`, { method: "POST" })).ok);
  await until(() => gate.arrivals === 2, "a step in each partition");

  const untilLeaders = (expected: string) => {
    const leaders = async () =>
      (await cluster.get("/cluster"))?.partitions.map(({ servers }) => servers[0]?.name[0]).toSorted();
    return until(async () => (await leaders())?.join("") === expected, `the leaders ${expected}`, POLL);
  };
  const finishWithoutRepeats = async () => {
    gate.open();
    for (const key of KEYS)
      assert.equal(
        await (await fetch(`${ingressUrl}/restate/workflow/report/${key}/attach`)).json(),
        "rendered",
      );
    const output = [...cluster.servers].map(([name, server]) => `Server ${name}:\n${server.output}`);
    assert.equal(
      gate.arrivals,
      2,
      [`${gate.arrivals} executions of 2 steps`, ...aborts, ...output].join("\n"),
    );
  };
  return { cluster, route, untilLeaders, finishWithoutRepeats };
}

test("an added or restarted server takes over a partition, and no step is repeated", { skip }, async () => {
  await using opened = new AsyncDisposableStack();
  const { cluster, untilLeaders, finishWithoutRepeats } = await withRunningSteps(opened);
  await cluster.start(["b"]);
  await untilLeaders("ab");
  await cluster.stop("b");
  await untilLeaders("aa");
  await cluster.start(["b"]);
  await untilLeaders("ab");
  await finishWithoutRepeats();
});

test("a partition stays until the added server can reach the process of its step", { skip }, async () => {
  await using opened = new AsyncDisposableStack();
  const { cluster, route, untilLeaders, finishWithoutRepeats } = await withRunningSteps(opened);
  route.acceptsConnections = false;
  await cluster.start(["b"]);
  await until(() => /is postponed|Handing over/.test(cluster.any.output), "the first attempt to move", POLL);
  assert.match(cluster.any.output, /has not confirmed that it reaches.*is postponed/s);
  await untilLeaders("aa");
  route.acceptsConnections = true;
  await untilLeaders("ab");
  await finishWithoutRepeats();
});

test("the removal of a server lets its steps continue, even without a drain timeout", { skip }, async () => {
  await using opened = new AsyncDisposableStack();
  const { cluster, finishWithoutRepeats } = await withRunningSteps(opened, { "session.drainTimeout": "0s" });
  await cluster.start(["b", "c"]);
  const { servers } = await cluster.settled([1, 1, 2]);
  await commandsWith(() => addressesOf(cluster.any)).text("cluster", "remove", servers[0].name);
  await finishWithoutRepeats();
});

test("a removal waits for a step that cannot be handed over", { skip }, async () => {
  await using opened = new AsyncDisposableStack();
  const { cluster, route, finishWithoutRepeats } = await withRunningSteps(opened, {
    "session.drainTimeout": "0s",
  });
  route.acceptsConnections = false;
  await cluster.start(["b", "c"]);
  const { servers } = await cluster.get("/cluster");
  const removal = commandsWith(() => addressesOf(cluster.any)).text("cluster", "remove", servers[0].name);
  const isWaiting = ({ holders, isReplicated, isWaitingForSteps }) =>
    !holders.includes(servers[0].name) && isReplicated && isWaitingForSteps;
  await until(
    async () => (await cluster.get("/cluster"))?.partitions.every(isWaiting),
    "both moves to wait",
    POLL,
  );
  route.acceptsConnections = true;
  assert.match(await removal, /can be stopped now/);
  await finishWithoutRepeats();
});

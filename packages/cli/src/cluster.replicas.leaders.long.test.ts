/** Tests that leaders spread over the servers while steps are running. */

import assert from "node:assert/strict";
import { test } from "node:test";

import { workflow } from "@holdfast/sdk";
import { Gate, postgresPrograms, PostgresServer, until } from "@holdfast/testkit";

import { served } from "./testing/command-harness.ts";
import { KEYS, PartitionedCluster, POLL } from "./testing/partitioned-cluster.ts";

const skip = postgresPrograms() === undefined && "needs PostgreSQL";

test("an added or restarted server takes over a partition, and no step is repeated", { skip }, async () => {
  await using opened = new AsyncDisposableStack();
  const postgres = opened.adopt(await PostgresServer.start({ settings: ["fsync=off"] }), (each) =>
    each.stop(),
  );
  const gate = new Gate();
  const report = workflow("report", (ctx) =>
    ctx.run("render", ({ signal }) => gate.pass(signal).then(() => "rendered")),
  );
  const handlers = opened.use(await served([report]));
  const cluster = opened.use(new PartitionedCluster(postgres.url("leaders")));
  await cluster.start(["a"]);
  await cluster.any.register(handlers.url);
  const { ingressUrl } = cluster.any;
  for (const key of KEYS)
    assert.ok((await fetch(`${ingressUrl}/report/${key}/run/send`, { method: "POST" })).ok);
  await until(() => gate.arrivals === 2, "a step in each partition");

  const untilLeaders = (expected: string) => {
    const leaders = async () =>
      (await cluster.get("/cluster"))?.partitions.map(({ servers }) => servers[0]?.name[0]).toSorted();
    return until(async () => (await leaders())?.join("") === expected, `the leaders ${expected}`, POLL);
  };
  await cluster.start(["b"]);
  await untilLeaders("ab");
  await cluster.stop("b");
  await untilLeaders("aa");
  await cluster.start(["b"]);
  await untilLeaders("ab");

  gate.open();
  for (const key of KEYS)
    assert.equal(
      await (await fetch(`${ingressUrl}/restate/workflow/report/${key}/attach`)).json(),
      "rendered",
    );
  assert.equal(gate.arrivals, 2);
});

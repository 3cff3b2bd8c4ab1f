import assert from "node:assert/strict";
import { after, before, test } from "node:test";

import { connect } from "@holdfast/client";
import { object, workflow } from "@holdfast/sdk";
import { evenLayout, routeToPartition } from "@holdfast/server/internals";
import {
  EngineProcess,
  holdfast,
  postgresPrograms,
  PostgresServer,
  TemporaryDirectory,
  until,
} from "@holdfast/testkit";
import { z } from "zod";

import { openEntries } from "../../server/src/hosts/standalone/testing/shared-logs.ts";
import { served } from "./testing/command-harness.ts";

const counter = object("counter", {
  add: async (ctx) => {
    const total = ((await ctx.state.get<number>("total")) ?? 0) + 1;
    ctx.state.set("total", total);
    return total;
  },
});
const KEYS = [0, 1].map((partition) =>
  ["a", "b", "c", "d", "e", "f", "g"].find((key) => routeToPartition(evenLayout(2), key) === partition),
);
const order = workflow("order", { promises: { go: z.string() } }, async (ctx) => {
  const totals: number[] = [];
  for (const key of KEYS) totals.push(await ctx.call(counter.add, key));
  await ctx.promise("go");
  for (const key of KEYS) totals.push(await ctx.call(counter.add, key));
  return totals;
});

const skip = postgresPrograms() === undefined && "needs PostgreSQL";
const opened = new AsyncDisposableStack();
const folder = opened.use(new TemporaryDirectory());
let postgres: PostgresServer;
before(async () => {
  if (skip === false) postgres = opened.adopt(await PostgresServer.start(), (server) => server.stop());
});
after(() => opened.disposeAsync());

async function start(name: string, schema?: string, settings = {}): Promise<EngineProcess> {
  const shared =
    schema === undefined
      ? {}
      : { "log.url": postgres.url(schema), "cluster.name": name, "partitions.count": 2 };
  return opened.use(
    await EngineProcess.start({ data: folder.file(name), settings: { ...shared, ...settings } }),
  );
}

function refuses(starting: Promise<unknown>, message: RegExp): Promise<void> {
  return assert.rejects(starting, ({ output }) => message.test(output) || assert.fail(output));
}

async function post({ ingressUrl }: EngineProcess, path: string, body = "null"): Promise<string> {
  const response = await fetch(ingressUrl + path, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body,
  });
  const text = await response.text();
  assert.ok(response.ok, text);
  return text;
}

async function copy(from: string, to: string): Promise<string> {
  const { stdout, stderr } = await holdfast(["log", "copy", from, to]);
  return stdout + stderr;
}

test("partitions spread over two servers, hand over, and grow by way of a directory", { skip }, async () => {
  const handlers = opened.use(await served([counter, order]));
  const servers = { one: await start("one", "first"), two: await start("two", "first") };
  await servers.one.register(handlers.url);
  await post(servers.two, "/order/o/run/send");
  const { admin } = connect({ adminUrl: servers.two.adminUrl });
  const leadersOf = ({ partitions }) => partitions.map((each) => each.servers[0]?.name.slice(0, 3));
  const leaders = await until(
    async () => {
      const info = await admin.cluster();
      return (
        info.partitions.every((each) => each.servers.length === 2) &&
        new Set(leadersOf(info)).size === 2 &&
        leadersOf(info)
      );
    },
    "each server to lead one partition",
    { pauseMs: 200 },
  );
  for (const [name, { adminUrl }] of Object.entries(servers)) {
    const text = await (await fetch(`${adminUrl}/metrics`)).text();
    assert.deepEqual(
      text.match(/^holdfast_cluster_leading.*/gm),
      leaders.map((leader, id) => `holdfast_cluster_leading{partition="${id}"} ${Number(leader === name)}`),
    );
  }
  assert.deepEqual(leadersOf(await admin.handOver()), [leaders[1], leaders[1]]);

  assert.match(await copy(postgres.url("first"), folder.file("local")), /Copy complete/);
  await Promise.all([servers.one.exited, servers.two.exited]);
  assert.match(await copy(postgres.url("first"), folder.file("again")), /The log has moved/);
  const grown = await holdfast(["partitions", "grow", "4", "--data", folder.file("local")]);
  assert.equal(grown.code, 0, grown.stderr);
  assert.match(await copy(folder.file("local"), postgres.url("first")), /A log already exists/);
  assert.match(await copy(folder.file("local"), postgres.url("second")), /--partitions 4/);
  await refuses(start("local"), /belongs to the shared log/);
  const three = await start("three", "second", { "partitions.count": 4 });
  await post(three, "/restate/promises/order/o/go/resolve", '"now"');
  assert.deepEqual(
    await (await fetch(`${three.ingressUrl}/restate/workflow/order/o/attach`)).json(),
    [1, 1, 2, 2],
  );
  await three.stop();
});

test("a server is rejected if its layout differs from that of the log", { skip }, async () => {
  await (await start("two-parts", "parts")).stop();
  await refuses(
    start("a", "parts", { "partitions.count": 1 }),
    /has 2 partitions, but the settings specify 1/,
  );
  await refuses(
    start("b", "parts", { "partitions.count": 3 }),
    /has 2 partitions, but the settings specify 3/,
  );
  await refuses(start("c", "parts", { "partitions.pinned": "counter" }), /has the pinned services \[\]/);
  const unspecified = await start("unspecified", undefined, { "log.url": postgres.url("parts") });
  assert.equal((await connect({ adminUrl: unspecified.adminUrl }).admin.cluster()).partitions.length, 2);
  await unspecified.stop();
  const restarted = await start("two-parts", undefined, { "log.url": postgres.url("parts") });
  assert.equal((await connect({ adminUrl: restarted.adminUrl }).admin.cluster()).partitions.length, 2);
  await restarted.stop();
  await (await start("one-part", "whole", { "partitions.count": 1 })).stop();
  await refuses(start("d", "whole"), /has 1 partition, but the settings specify 2/);
});

test(
  "a server with an empty directory does not recreate the missing log of a partition",
  { skip },
  async () => {
    await (await start("complete", "partial")).stop();
    postgres.query("DROP SCHEMA partial_p1 CASCADE");
    for (const name of ["empty", "empty", "complete"])
      await refuses(start(name, "partial"), /The shared log of partition 1 is missing/);
  },
);

test("a server does not create a new main log for existing partitions", { skip }, async () => {
  await (await start("before", "orphans")).stop();
  postgres.query("ALTER SCHEMA orphans RENAME TO aside");
  await refuses(start("after", "orphans", { "partitions.count": 3 }), /main log at this address is missing/);
  postgres.query("ALTER SCHEMA aside RENAME TO orphans");
  await (await start("after", "orphans")).stop();
});

test(
  "a server with one partition that loses the race for a new log is told the number",
  { skip },
  async () => {
    await (await start("winner", "winner")).stop();
    // Each trigger stores the winner's entry during the start: before the log is opened, or before the first append.
    for (const [table, condition, row] of [
      ["value", "NEW.name = 'secret of the servers'", "NEW"],
      ["entry", "pg_trigger_depth() = 0", "NULL"],
    ]) {
      const schema = `race_${table}`;
      await (await openEntries(postgres.url(schema))).close();
      postgres.query(`CREATE FUNCTION ${schema}.win() RETURNS trigger LANGUAGE plpgsql AS
        'BEGIN INSERT INTO ${schema}.entry SELECT * FROM winner.entry ON CONFLICT DO NOTHING; RETURN ${row}; END';
      CREATE TRIGGER win BEFORE INSERT ON ${schema}.${table} FOR EACH ROW WHEN (${condition}) EXECUTE FUNCTION ${schema}.win()`);
      await refuses(
        start(schema, schema, { "partitions.count": 1 }),
        /"config-invalid".*has 2 partitions, but the settings specify 1.*--partitions 2/,
      );
      await (await start(schema, schema)).stop();
    }
  },
);

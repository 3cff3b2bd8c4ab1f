/** Runs the log through Vitess, in front of a MySQL primary with a semi-synchronous replica. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { chmodSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";

import { Child, freePort, TemporaryDirectory, until } from "@holdfast/testkit";
import { lacksMysql, MysqlPair } from "@holdfast/testkit/mysql-pair";

import { leading, testSharedLogIn } from "../../storage/src/shared/shared-log-store.contract.ts";
import { openMysqlLogStore } from "./mysql-entry-store.ts";

const VTCOMBO = process.env["HOLDFAST_TEST_VTCOMBO"];
const skip =
  VTCOMBO === undefined
    ? "needs Vitess: set HOLDFAST_TEST_VTCOMBO to the path of vtcombo"
    : lacksMysql("MySQL");
const KEYSPACES = [
  { name: "big", shards: [{ name: "-80" }, { name: "80-" }], replicaCount: 1 },
  { name: "shop", shards: [{ name: "-", dbNameOverride: "holdfast" }], replicaCount: 1 },
];
const bytes = Buffer.from("a");

describe("through Vitess", { skip }, () => {
  const resources = new AsyncDisposableStack();
  let pair: MysqlPair;
  let vitess: Child;
  let port: number;
  /** A link to the primary's socket. Changing it replaces the primary without closing the sessions of Vitess's clients. */
  let socket: string;
  const url = (prefix: string, keyspace = "shop") =>
    `mysql://holdfast@127.0.0.1:${port}/${keyspace}?replication=required&prefix=${prefix}`;
  const open = async (prefix: string) =>
    resources.adopt(await openMysqlLogStore(url(prefix)), (store) => store.close());
  const untilServing = () =>
    until(() => {
      if (vitess.exit !== undefined) throw vitess.failure("Vitess exited");
      return open("probe").catch(() => undefined);
    }, "Vitess to serve the keyspace");

  before(async () => {
    const folder = resources.use(new TemporaryDirectory());
    pair = resources.use(await MysqlPair.start("MySQL", { fallbackMs: 1e9 }));
    for (const shard of ["-80", "80-"]) await pair.primary.query(`CREATE DATABASE \`vt_big_${shard}\``);
    [port, socket] = [await freePort(), folder.file("socket")];
    symlinkSync(pair.primary.socket, socket);
    const args = [
      `--json-topo=${JSON.stringify({ keyspaces: KEYSPACES })}`,
      `--db-socket=${socket}`,
      ...["app", "dba", "allprivs", "filtered"].map((role) => `--db-${role}-user=root`),
      "--bind-address=127.0.0.1",
      `--port=${await freePort()}`,
      "--mysql-server-bind-address=127.0.0.1",
      `--mysql-server-port=${port}`,
      "--mysql-auth-server-impl=none",
      "--tablet-hostname=127.0.0.1",
      "--tablet-types-to-wait=PRIMARY",
    ];
    // Vitess must not run as root, so the directories of the socket must be accessible to another user.
    const asUser =
      process.getuid?.() === 0 ? ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"] : [];
    for (const path of [folder.path, join(pair.primary.socket, "../..")]) chmodSync(path, 0o711);
    const [command, ...rest] = [...asUser, VTCOMBO, ...args];
    vitess = resources.use(new Child({ command, args: rest, environment: { VTDATAROOT: folder.path } }));
    await untilServing();
  });
  after(() => resources.disposeAsync());

  testSharedLogIn("Vitess", (name) => openMysqlLogStore(url(name)));

  it("a sharded keyspace is rejected", async () => {
    await assert.rejects(openMysqlLogStore(url("log", "big")), /Vitess .* is sharded/);
  });

  it("a large entry is read back whole, and existing logs are found", async () => {
    const [store, large] = [await open("large_p0"), randomBytes(17_000_000)];
    assert.deepEqual([await store.put(1, large), store.caution], ["stored", undefined]);
    assert.ok(large.equals((await store.read(1))[0].bytes));
    let found;
    await (await openMysqlLogStore(url("large"), "", (suffixes) => (found = suffixes))).close();
    assert.deepEqual(found, ["_p0"]);
  });

  it("a session does not outlive a restart of MySQL", async () => {
    const store = await open("restart");
    await store.range();
    await pair.restartPrimary();
    await untilServing();
    await assert.rejects(store.range(), /primary in Vitess has changed/);
    assert.deepEqual(await store.range(), { first: 1, last: 0 });
  });

  it("a commit that no replica has is not acknowledged, and is repeated after a failover", async () => {
    const [log, idle] = [await leading(await open("failover")), await open("failover")];
    resources.defer(() => void log.close());
    await idle.range();
    await pair.untilApplied();
    await pair.primary.query(`SET GLOBAL ${pair.prefix}_timeout = 200`);
    await pair.replica.kill();
    let outcome;
    void log.append({ position: 2, payload: bytes }, 1).then((found) => (outcome = found));
    await until(() => log.trouble);
    assert.equal(outcome, undefined);

    await pair.primary.kill();
    await assert.rejects(open("failover"), { name: "LogUnavailableError" });
    await pair.restartReplica(false);
    await pair.promote();
    // Vitess writes when it connects, and a replica never acknowledges a commit that its initial copy contains.
    await pair.rebuildReplica();
    rmSync(socket);
    symlinkSync(pair.primary.socket, socket);
    assert.equal(await until(() => outcome), "ok");
    await assert.rejects(idle.range(), /primary in Vitess has changed/);
    assert.deepEqual(await idle.range(), { first: 1, last: 2 });
  });
});

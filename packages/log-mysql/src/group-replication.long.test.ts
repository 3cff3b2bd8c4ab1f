import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { cpSync } from "node:fs";
import { test } from "node:test";

import { freePort, TemporaryDirectory, until } from "@holdfast/testkit";
import { MariadbServer } from "@holdfast/testkit/mariadb";
import { lacksMysql, PROGRAMS } from "@holdfast/testkit/mysql-pair";
import { createConnection } from "mysql2/promise";

import { openMysqlLogStore } from "./mysql-entry-store.ts";

const MEMBERS = "performance_schema.replication_group_members";
const bytes = Buffer.from("a");

/** Starts a group of two servers. The first one is the primary. */
async function startGroup(resources: AsyncDisposableStack): Promise<readonly MariadbServer[]> {
  const folder = resources.use(new TemporaryDirectory());
  const [name, seeds] = [randomUUID(), [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`]];
  const argumentsOf = (index: number): Parameters<typeof MariadbServer.define> => [
    folder.file(String(index)),
    [
      `--server-id=${index + 1}`,
      "--gtid-mode=ON",
      "--enforce-gtid-consistency=ON",
      "--report-host=127.0.0.1",
      "--skip-name-resolve",
      "--plugin-load-add=group_replication.so",
      "--group-replication-start-on-boot=OFF",
      `--group-replication-group-name=${name}`,
      `--group-replication-local-address=${seeds[index]}`,
      `--group-replication-group-seeds=${seeds.join()}`,
      "--group-replication-ip-allowlist=127.0.0.1",
      "--group-replication-recovery-get-public-key=ON",
      // This is the default of MySQL 8.0.
      "--group-replication-consistency=EVENTUAL",
    ],
    { program: PROGRAMS.MySQL },
  ];
  const first = resources.use(await MariadbServer.start(...argumentsOf(0)));
  const second = resources.use(await MariadbServer.define(...argumentsOf(1)));
  await first.query("CREATE USER admin IDENTIFIED BY 'secret'");
  await first.query("GRANT ALL ON *.* TO admin");
  first.signal("SIGSTOP");
  cpSync(first.data, second.data, { recursive: true, filter: (path) => !path.endsWith("auto.cnf") });
  first.signal("SIGCONT");
  await first.query("SET GLOBAL group_replication_bootstrap_group = ON");
  await Promise.all([join(first), second.restart()]);
  await first.query("SET GLOBAL group_replication_bootstrap_group = OFF");
  await join(second);
  return [first, second];
}

async function join(server: MariadbServer): Promise<void> {
  await server.query("START GROUP_REPLICATION USER = 'admin', PASSWORD = 'secret'");
  await until(
    async () => (await server.query(`SELECT 1 FROM ${MEMBERS} WHERE member_state != 'ONLINE'`)).length === 0,
  );
}

test(
  "a replication group confirms commits while it has a secondary, and a new primary misses no entry",
  { skip: lacksMysql("MySQL") },
  async () => {
    await using resources = new AsyncDisposableStack();
    const [first, second] = await startGroup(resources);
    const url = (await first.createDatabase("secret", "shop")).replace("@", `@127.0.0.1:${second.port},`);
    const open = async (query = "") =>
      resources.adopt(await openMysqlLogStore(url + query), (opened) => opened.close());
    const hasApplied = async () => {
      const [{ executed }] = await first.query("SELECT @@gtid_executed AS executed");
      return (await second.query("SELECT GTID_SUBSET(?, @@gtid_executed) AS yes", [executed]))[0].yes === 1;
    };
    await until(hasApplied);
    await assert.rejects(open(), { hint: /GRANT SELECT ON performance_schema/ });
    assert.match((await open("?replication=optional")).caution, /can lose committed writes/);
    await first.query(`GRANT SELECT ON ${MEMBERS} TO shop@'127.0.0.1'`);
    const [store, lenient] = [await open(), await open("?replication=optional")];
    assert.deepEqual(
      [await store.put(1, bytes), store.caution, lenient.caution],
      ["stored", undefined, undefined],
    );

    // The secondary receives the next entry, but cannot apply it until after its election.
    await until(hasApplied);
    const blocker = await createConnection(
      `mysql://admin:secret@127.0.0.1:${second.port}/shop?allowPublicKeyRetrieval=true`,
    );
    resources.defer(() => blocker.destroy());
    await blocker.query("LOCK TABLES holdfast_entry READ");
    assert.equal(await store.put(2, bytes), "stored");
    await first.query("STOP GROUP_REPLICATION");
    await assert.rejects(lenient.range(), { name: "LogUnavailableError" });
    await assert.rejects(store.put(3, bytes), { name: "LogUnavailableError" });
    await blocker.query("UNLOCK TABLES");
    assert.deepEqual(await until(() => lenient.range().catch(() => undefined)), { first: 1, last: 2 });
    assert.match(lenient.caution, /can lose committed writes/);
    await assert.rejects(store.put(3, bytes), /only online member/);

    await join(first);
    assert.equal(await until(() => store.put(3, bytes).catch(() => undefined)), "stored");
    // This session began while the group had a secondary, so only the check after the commit can detect the change.
    await first.query("STOP GROUP_REPLICATION");
    await assert.rejects(store.put(4, bytes), /only online member/);
  },
);

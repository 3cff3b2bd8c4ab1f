import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";

import { makeCertificate, PgBouncer, pgBouncerProgram, temporaryDirectory, until } from "@holdfast/testkit";

import { MYSQL, MYSQL_KINDS, POSTGRES, SQLITE } from "../../behavior/transactions/testing/user-databases.ts";
import { createOutboxConnection, readOutboxAddress } from "../../ingress/outbox/outbox-connection.ts";
import { openOutbox, outboxContract, serveOutbox } from "./outbox.contract.ts";

for (const kind of [SQLITE, POSTGRES, ...MYSQL_KINDS]) outboxContract(kind);

it("only the leader takes rows, and the next leader continues", { skip: POSTGRES.skip }, async (t) => {
  const database = await POSTGRES.start();
  await t.test("with two servers", async (inner) => {
    const settings = { "log.url": await database.create(), "outbox.url": await database.create() };
    const leader = await serveOutbox(inner, settings);
    const { insert, created, emptied, run } = await openOutbox(inner, settings["outbox.url"]);
    await created();
    const follower = await serveOutbox(inner, settings);
    await insert({ handler: "mail/send", input: "1" });
    await until(() => leader.calls.length === 1);
    await emptied();
    const takers = await run(
      "SELECT pid FROM pg_stat_activity WHERE datname = current_database() AND application_name = 'holdfast'",
    );
    assert.equal(takers.length, 1);
    await leader.server.close();
    await insert({ handler: "mail/send", input: "2" });
    await until(() => follower.calls.length === 1);
    assert.deepEqual([leader.calls, follower.calls], [[[1]], [[2]]]);
  });
  await database.stop();
});

const lacksPooler = POSTGRES.skip || (pgBouncerProgram() === undefined && "apt-get install pgbouncer");

it("the outbox and the shared log leave no state in a pooled session", { skip: lacksPooler }, async (t) => {
  const database = await POSTGRES.start();
  const direct = await database.create();
  const pooler = await PgBouncer.start(Number(new URL(direct).port));
  await t.test("with one session for all clients", async (inner) => {
    const url = pooler.url(direct);
    const admin = await openOutbox(inner, direct);
    await admin.run("ALTER ROLE postgres SET default_transaction_isolation = 'serializable'");
    const { run, insert, emptied } = await openOutbox(inner, url);
    const state = () =>
      run(`SELECT name, setting FROM pg_settings WHERE name NOT LIKE 'plpgsql.%'
        UNION ALL SELECT name, statement FROM pg_prepared_statements
        UNION ALL SELECT 'lock', objid::text FROM pg_locks WHERE locktype = 'advisory'
        UNION ALL SELECT 'listen', pg_listening_channels()
        UNION ALL SELECT 'session', pg_backend_pid()::text`);
    const before = await state();
    const { calls } = await serveOutbox(inner, { "log.url": url, "outbox.url": url });
    // Poll without the pooler. The test's pool disconnects after a failed query, which can make PgBouncer replace its session.
    await admin.created();
    await insert({ handler: "mail/send", input: "1" });
    await emptied();
    await until(() => calls.length === 1);
    assert.deepEqual(await state(), before);
  });
  await pooler.stop();
  await database.stop();
});

for (const kind of MYSQL_KINDS) {
  it(`the outbox changes no session variable of ${kind.name}`, { skip: kind.skip }, async (t) => {
    const database = await kind.start(["--autocommit=0", "--transaction-isolation=SERIALIZABLE"]);
    t.after(database.stop);
    const url = await database.create();
    const [writer, reader] = await Promise.all(
      [1, 2].map(() => createOutboxConnection(readOutboxAddress(url, "t"))),
    );
    t.after(() => Promise.all([writer.close(), reader.close()]));
    await writer.query("CREATE TABLE t (id int PRIMARY KEY)");
    await writer.query("INSERT INTO t VALUES (1)");
    assert.deepEqual(await reader.query("SELECT id FROM t"), [[1]]);
    const isolation = kind === MYSQL ? "@@transaction_isolation" : "@@tx_isolation";
    assert.deepEqual(await writer.query(`SELECT @@autocommit, ${isolation}`), [[0, "SERIALIZABLE"]]);
  });

  it(`starts and rejects rows on ${kind.name} with sql_safe_updates`, { skip: kind.skip }, async (t) => {
    const database = await kind.start();
    await t.test("set for all new sessions", async (inner) => {
      const url = await database.create();
      const { run, rows, created } = await openOutbox(inner, url);
      await database.administer("SET GLOBAL sql_safe_updates = 1");
      const { calls } = await serveOutbox(inner, { "outbox.url": url });
      await created();
      await run(
        "INSERT INTO holdfast_outbox (handler, input) VALUES ('mail/send', '1'), ('mail/send', '{'), ('mail/send', '2')",
      );
      await until(async () => (await rows())[0].error !== null && calls.length === 2);
      assert.equal((await rows()).length, 1);
    });
    await database.stop();
  });

  it(`verifies the certificate of ${kind.name}`, { skip: kind.skip }, async (t) => {
    const folder = temporaryDirectory(t);
    const [ca, cert, key] = ["ca", "cert", "key"].map((name) => join(folder, name));
    const issuer = makeCertificate({ names: ["authority"] });
    const own = makeCertificate({ names: ["127.0.0.1"], issuer });
    for (const [path, text] of [
      [ca, issuer.cert],
      [cert, own.cert],
      [key, own.key],
    ])
      writeFileSync(path, text);
    const database = await kind.start([`--ssl-cert=${cert}`, `--ssl-key=${key}`]);
    t.after(database.stop);
    const url = await database.create();
    const cipherAt = async (address) => {
      const connection = await createOutboxConnection(readOutboxAddress(address, "t"));
      t.after(() => connection.close());
      return (await connection.query("SHOW STATUS LIKE 'Ssl_cipher'"))[0][1];
    };
    assert.notEqual(await cipherAt(`${url}?ca=${ca}`), "");
    await assert.rejects(cipherAt(`${url}?tls=verified`), /certificate/);
    await assert.rejects(cipherAt(`${url.replace("127.0.0.1", "localhost")}?ca=${ca}`), /altnames/);
  });
}

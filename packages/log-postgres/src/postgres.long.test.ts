import assert from "node:assert/strict";
import { after, before, describe, it, test } from "node:test";

import {
  PgBouncer,
  pgBouncerProgram,
  postgresPrograms,
  PostgresServer,
  until,
  withLongTimeouts,
} from "@holdfast/testkit";

import { leading, testSharedLogIn } from "../../storage/src/shared/shared-log-store.contract.ts";
import { parsePostgresUrl } from "./database-address.ts";
import { openPostgresLogStore } from "./postgres-entry-store.ts";

const open: typeof openPostgresLogStore = (url, ...rest) =>
  openPostgresLogStore(withLongTimeouts(url), ...rest);

test("an address may have several hosts, and a schema", () => {
  assert.deepEqual(parsePostgresUrl("postgres://me:a%40b@one:1,two:2/db?schema=mine&sslmode=require"), {
    schema: "mine",
    urls: ["postgres://me:a%40b@one:1/db", "postgres://me:a%40b@two:2/db"],
    // Node's defaults verify the server's certificate.
    tls: {},
  });
  assert.deepEqual(parsePostgresUrl(" postgresql://[::1]/db\n"), {
    schema: "holdfast",
    urls: ["postgresql://[::1]/db"],
  });
  assert.throws(
    () => parsePostgresUrl("mysql://me:secret@one/db"),
    (error: Error) => !error.message.includes("secret"),
  );
  assert.throws(() => parsePostgresUrl("postgres://one/db?schema=Mine; DROP"), /lowercase letters/);
  for (const wrong of [
    "sslmode=require&shema=mine",
    "Schema=mine",
    "ssl_mode=verify-full",
    "appendTimeout=9",
    "APPEND_TIMOUT=9",
  ])
    assert.throws(
      () => parsePostgresUrl(`postgres://one/db?${wrong}`),
      /Unknown option .* Did you mean/,
      wrong,
    );
  const provided =
    "postgres://one/db?supa=base-pooler.x&pgbouncer=true&connection_limit=1&read_timeout=9&sslaccept=strict";
  const known = "&sslcrl=c&sslcrldir=d&sslsni=1&sslcertmode=allow&sslpassword=e&service=f";
  const ours = "&sslmode=require&sslcert=a&sslkey=b&sslnegotiation=direct";
  assert.deepEqual(parsePostgresUrl(provided + ours + known), {
    schema: "holdfast",
    urls: [provided + known],
    tls: {},
    sslnegotiation: "direct",
  });
  for (const wrong of ["", "0", "1.5", "10s", "3601"])
    assert.throws(
      () => parsePostgresUrl(`postgres://one/db?append_timeout=${wrong}`),
      /from 1 to 3600/,
      wrong,
    );
  assert.throws(() => parsePostgresUrl("postgres://one/db?append_timeout=9&append-timeout=8"), /set twice/);
  for (const password of ["se@cret", "se/cret", "se?cret", "se#cret"])
    assert.throws(() => parsePostgresUrl(`postgres://me:${password}@one/db`), /percent-encoded/, password);
});

test("sslrootcert=system is not treated as a file name", () => {
  const { urls, tls } = parsePostgresUrl("postgres://one/db?sslrootcert=system&sslmode=verify-full&x=1");
  assert.deepEqual(urls, ["postgres://one/db?x=1"]);
  assert.ok(tls.ca.length > 0);
  assert.throws(
    () => parsePostgresUrl("postgres://one/db?sslrootcert=system&sslmode=disable"),
    /verify-full/,
  );
});

if (postgresPrograms() === undefined) {
  it("a shared log in PostgreSQL", (t) => t.skip("needs a server: apt-get install postgresql"));
} else {
  describe("with a server of PostgreSQL", () => {
    let server: PostgresServer;

    before(async () => {
      server = await PostgresServer.start();
    });
    after(() => server.stop());

    testSharedLogIn("PostgreSQL", (name) => open(server.url(name)));

    it("a read-only database is rejected", async () => {
      const url = server.url("ro");
      await (await open(url)).close();
      const readOnly = `${url}${url.includes("?") ? "&" : "?"}options=-cdefault_transaction_read_only%3Don`;
      await assert.rejects(open(readOnly), /does not accept writes: it is a standby or is set to read-only/);
    });

    it("a schema name may be an SQL keyword, and an existing schema needs no privilege to create schemas", async () => {
      server.query('CREATE ROLE tenant LOGIN; CREATE SCHEMA "order" AUTHORIZATION tenant');
      for (const url of [server.url("user"), server.url("order").replace("postgres@", "tenant@")]) {
        const store = await open(url);
        assert.equal(await store.put(1, Buffer.from("a")), "stored");
        assert.deepEqual(await store.range(), { first: 1, last: 1 });
        assert.deepEqual(await store.files.list(), []);
        await store.close();
      }
    });

    it("a scan for gaps finds a gap anywhere in a long log, and lets other requests run meanwhile", async (t) => {
      const store = await open(server.url("long"));
      t.after(() => store.close());
      server.query("INSERT INTO long.entry SELECT generate_series(1, 25000), ''");
      const scan = store.hasGaps();
      assert.deepEqual(await Promise.race([scan, store.files.list()]), []);
      assert.equal(await scan, false);
      for (const position of [2, 4_999, 5_000, 5_001, 24_999]) {
        server.query(`DELETE FROM long.entry WHERE position = ${position}`);
        assert.equal(await store.hasGaps(), true, `position ${position}`);
        server.query(`INSERT INTO long.entry VALUES (${position}, '')`);
      }
      // A concurrent trim is not a gap.
      assert.equal((await Promise.all([store.hasGaps(), store.trim(15_000)]))[0], false);
    });

    it("an existing log needs no access to pg_namespace", async (t) => {
      server.query('CREATE ROLE limited LOGIN; CREATE SCHEMA "table" AUTHORIZATION limited');
      const url = server.url("table").replace("postgres@", "limited@");
      for (const suffix of ["_p0", "s"]) await (await open(server.url("table"), suffix)).close();
      await (await open(url)).close();
      server.query("REVOKE SELECT ON pg_namespace FROM PUBLIC");
      t.after(() => server.query("GRANT SELECT ON pg_namespace TO PUBLIC"));
      let found;
      await (await open(url, "", (suffixes) => (found = suffixes.toSorted()))).close();
      assert.deepEqual(found, ["", "_p0", "s"]);
    });

    it("tables of another program are left alone", async () => {
      server.query("CREATE SCHEMA shop; CREATE TABLE shop.file (name text)");
      await assert.rejects(open(server.url("shop")), /names conflict .*\(file\)/);
    });

    it("concurrent writers get definite results regardless of the default isolation level", async () => {
      const url = `${server.url("strict")}&options=-cdefault_transaction_isolation%3Dserializable`;
      const stores = await Promise.all([1, 2, 3, 4].map(() => open(url)));
      for (let position = 1; position <= 20; position++) {
        const outcomes = await Promise.all(stores.map((store) => store.put(position, Buffer.from("a"))));
        assert.deepEqual(outcomes.toSorted(), ["refused", "refused", "refused", "stored"]);
        await Promise.all(stores.map((store) => store.agree(`value ${position}`, Buffer.from("a"))));
      }
      for (const store of stores) await store.close();
    });

    it("with sslrootcert=system, a server without TLS is not used", async () => {
      const url = `${server.url("plain")}&sslrootcert=system`;
      await assert.rejects(open(url), /does not support SSL/);
    });

    it("large entries are read a few at a time", async () => {
      const store = await open(server.url("large"));
      const sizes = [7_000_000, 7_000_000, 7_000_000, 20_000_000, 1];
      for (const [index, size] of sizes.entries()) await store.put(index + 1, new Uint8Array(size));
      const read = async (from: number) => (await store.read(from)).map(({ position }) => position);
      assert.deepEqual(await Promise.all([read(1), read(3), read(4), read(5)]), [
        [1, 2, 3],
        [3, 4],
        [4],
        [5],
      ]);
      await store.close();
    });

    it("append_timeout limits a write", async (t) => {
      const store = await openPostgresLogStore(`${server.url("frozen")}&append_timeout=2&connect_timeout=60`);
      t.after(() => store.close());
      server.signal("SIGSTOP");
      t.after(() => server.signal("SIGCONT"));
      await assert.rejects(store.put(1, Buffer.from("a")), /2000 ms/);
    });

    it("appends continue after the server is killed and restarted", async () => {
      const store = await open(server.url("killed"));
      const log = await leading(store);
      const append = () => log.append({ position: log.tail() + 1, payload: new Uint8Array(100) }, log.tail());
      assert.equal(await append(), "ok");
      const before = log.tail();
      await server.kill();
      const waiting = append();
      await until(async () => {
        const reason = await store.range().then(() => "", String);
        assert.doesNotMatch(reason, /not queryable/);
        return reason !== "";
      });
      await until(() => /ECONNREFUSED/.test(log.trouble ?? ""));
      await server.start();
      assert.equal(await waiting, "ok");
      assert.equal(log.trouble, undefined);
      assert.equal(log.tail(), before + 1);
      await log.close();
      await store.close();
    });

    it("a database with fsync turned off causes a warning", async (t) => {
      const hasty = await PostgresServer.start({ settings: ["fsync=off", "full_page_writes=off"] });
      t.after(() => hasty.kill());
      for (const [url, caution] of [
        [server.url("careful"), undefined],
        [
          hasty.url(),
          "PostgreSQL is running with fsync = off and full_page_writes = off, so it can lose committed writes",
        ],
      ] as const) {
        const store = await open(url);
        assert.equal(store.caution, caution);
        await store.close();
      }
    });
  });
}

const lacksPooler = postgresPrograms() === undefined || pgBouncerProgram() === undefined;

describe(
  "behind PgBouncer in transaction mode",
  { skip: lacksPooler && "apt-get install postgresql pgbouncer" },
  () => {
    let server, pooler;
    before(async () => {
      server = await PostgresServer.start();
      pooler = await PgBouncer.start(server.port, 3);
    });
    after(() => pooler.stop().then(() => server.stop()));

    testSharedLogIn("pooled PostgreSQL", (name) => open(pooler.url(server.url(name))));
  },
);

import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";

import { postgresPrograms, PostgresServer, startSlowProxy, until } from "@holdfast/testkit";

import { openPostgresConnection, openPostgresLogStore } from "./postgres-entry-store.ts";

async function logIn(...login: Parameters<typeof openPostgresConnection>): Promise<void> {
  const connection = await openPostgresConnection(...login);
  try {
    await connection.query("SELECT 1");
  } finally {
    await connection.close();
  }
}

it("a rejected token is temporary with each code of a proxy, and every statement logs in again", async () => {
  let [code, logins] = ["", 0];
  await using proxy = createServer((socket) =>
    socket
      .on("error", () => undefined)
      .once("data", () => {
        logins++;
        const fields = `SERROR\0C${code}\0Mrejected\0\0`;
        socket.end(`E\0\0\0${String.fromCodePoint(fields.length + 4)}${fields}`);
      }),
  ).listen(0, "127.0.0.1");
  await once(proxy, "listening");
  const url = `postgres://ada:token@127.0.0.1:${proxy.address().port}/log`;
  for (code of ["28P01", "28000", "08P01", "58000", "XX000"]) {
    await assert.rejects(
      logIn(url, () => "token"),
      { name: "LogUnavailableError" },
    );
    const connection = await openPostgresConnection(url);
    logins = 0;
    await assert.rejects(connection.query("SELECT 1"), { code });
    await assert.rejects(connection.query("SELECT 1"), { code });
    assert.equal(logins, 2);
  }
  code = "3D000";
  await assert.rejects(
    logIn(url, () => "token"),
    { code },
  );
});

describe("logins to PostgreSQL", { skip: postgresPrograms() === undefined && "needs PostgreSQL" }, () => {
  let server: PostgresServer;
  before(
    async () => void (server = await PostgresServer.start({ settings: ["unix_socket_directories='.'"] })),
  );
  after(() => server.stop());

  it("a long token replaces the URL's password, also on a Unix socket", async () => {
    const token = "a%2F&=+ ".repeat(300);
    server.query(`CREATE ROLE ada LOGIN PASSWORD '${token}'`);
    writeFileSync(
      join(server.folder, "pg_hba.conf"),
      "local all all password\nhost all all 127.0.0.1/32 trust\n",
    );
    server.query("SELECT pg_reload_conf()");
    const url = `postgres://ada:old@/postgres?host=${server.folder}&port=${server.port}`;
    assert.match(await until(() => logIn(url).catch(String)), /password authentication failed/);
    await assert.rejects(
      logIn(url, () => "stale"),
      { name: "LogUnavailableError" },
    );
    await logIn(url, (target) => {
      assert.deepEqual(target, { host: server.folder, port: server.port, user: "ada" });
      return token;
    });
  });

  it("a token that PAM rejects is temporary, but a rejection by pg_hba.conf is not", async () => {
    server.query("CREATE ROLE iam LOGIN; CREATE ROLE blocked LOGIN");
    const rules = ["iam 127.0.0.1/32 pam", "blocked 127.0.0.1/32 reject", "all 127.0.0.1/32 trust"];
    writeFileSync(join(server.folder, "pg_hba.conf"), rules.map((rule) => `host all ${rule}\n`).join(""));
    server.query("SELECT pg_reload_conf()");
    const fail = (user: string) =>
      until(() =>
        logIn(`${server.url().replace("postgres@", `${user}@`)}?connect_timeout=60`, () => "token").catch(
          (error) => error,
        ),
      );
    const [rejected, blocked] = [await fail("iam"), await fail("blocked")];
    assert.deepEqual([rejected.name, rejected.cause.code], ["LogUnavailableError", "28000"]);
    assert.deepEqual([blocked.name, blocked.code], ["error", "28000"]);
  });

  it("connect_timeout limits the login", async () => {
    await using proxy = await startSlowProxy(server.port, 5_500);
    const url = `postgres://postgres@127.0.0.1:${proxy.port}/postgres?connect_timeout=`;
    await Promise.all([logIn(`${url}60`), assert.rejects(logIn(`${url}3`), /login .* 3000 ms/)]);
  });

  it("a long connect_timeout does not keep a connection waiting for a frozen host", async () => {
    await using frozen = createServer((socket) => socket.resume()).listen(0, "127.0.0.1");
    await once(frozen, "listening");
    const hosts = `127.0.0.1:${frozen.address().port},127.0.0.1:${server.port}`;
    await logIn(`postgres://postgres@${hosts}/postgres?connect_timeout=9999`);
  });

  it("closing does not wait for a password function", async () => {
    const [asked, password] = [Promise.withResolvers(), Promise.withResolvers()];
    const connection = await openPostgresConnection(server.url(), () => (asked.resolve(), password.promise));
    const rejected = assert.rejects(connection.query("SELECT 1"), /is closed/);
    await asked.promise;
    await connection.close();
    password.resolve("late");
    await rejected;
  });

  it("a log in the application's schema stays there, with a warning", async () => {
    server.query("CREATE SCHEMA shop CREATE TABLE orders (id int)");
    for (const schema of ["public", "shop", "own"]) {
      const store = await openPostgresLogStore(server.url(schema));
      await store.close();
      assert.equal(store.location, `postgres."${schema}"`);
      assert.equal(/may drop them/.test(store.caution), schema !== "own", schema);
    }
  });

  it("a denied test write is reported with the grant that allows it", async () => {
    const [name] = server.query(
      "SELECT oid::regprocedure FROM pg_proc WHERE proname = 'pg_logical_emit_message' AND proargtypes[2] = 'text'::regtype",
    );
    server.query(`CREATE ROLE bob LOGIN; REVOKE EXECUTE ON FUNCTION ${name} FROM PUBLIC`);
    const url = server.url().replace("postgres@", "bob@");
    const error = await logIn(url).catch((reason) => reason);
    assert.match(String(error), /^LogSetupError: permission denied for function pg_logical_emit_message/);
    assert.ok(error.hint.replaceAll(" ", "").includes(name.slice(name.indexOf("("))));
    server.query(`GRANT EXECUTE ON FUNCTION ${name} TO bob`);
    await logIn(url);
  });
});

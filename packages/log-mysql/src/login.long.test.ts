/** Tests logins with MySQL's default authentication. The host "127.1" is loopback, but Holdfast treats it as remote. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { after, before, describe, it } from "node:test";

import {
  makeCertificate,
  startMysqlTokenServer,
  startSlowProxy,
  TemporaryDirectory,
} from "@holdfast/testkit";
import { MariadbServer } from "@holdfast/testkit/mariadb";
import { lacksMysql, PROGRAMS } from "@holdfast/testkit/mysql-pair";

import { openMysqlLogStore } from "./mysql-entry-store.ts";

async function open(t, url: string) {
  const store = await openMysqlLogStore(url);
  t.after(() => store.close());
  return store;
}

it("a long token is sent unchanged, but never to a remote host without TLS", async () => {
  await using server = await startMysqlTokenServer();
  const signature = "a%2F&=+".repeat(400);
  const logIn = (address: string) =>
    openMysqlLogStore(
      `mysql://ada@${address}:${server.port}/log?tls=off`,
      "",
      undefined,
      async ({ host, port, user }) => `${user}@${host}:${port}/?${signature}`,
    );
  await assert.rejects(logIn("127.1"), /Use tls=verified/);
  await assert.rejects(logIn("127.0.0.1"), /LogUnavailableError: Access denied/);
  assert.deepEqual(server.tokens, [`ada@127.0.0.1:${server.port}/?${signature}`]);
});

it("a rejected token is temporary with each code of a server or proxy, unless it is in the URL", async () => {
  for (const denial of [
    [1045, "28000"],
    [1045, "HY000"],
    [1698, "28000"],
    [9013, "28000"],
  ] as const) {
    await using server = await startMysqlTokenServer({ denial });
    const url = `mysql://ada:token@127.0.0.1:${server.port}/log`;
    await assert.rejects(
      openMysqlLogStore(url, "", undefined, () => "token"),
      { name: "LogUnavailableError" },
    );
    await assert.rejects(openMysqlLogStore(url), { name: "Error", errno: denial[0] });
  }
});

describe("with a MySQL server", { skip: lacksMysql("MySQL") }, () => {
  const folder = new TemporaryDirectory();
  let server: MariadbServer;
  let users = 0;
  before(async () => {
    const issuer = makeCertificate({ names: ["authority"] });
    const { cert, key } = makeCertificate({ names: ["127.0.0.1"], issuer });
    const files = Object.entries({ cert, key, ca: issuer.cert });
    for (const [name, text] of files) writeFileSync(folder.file(name), text);
    const tls = files.map(([name]) => `--ssl-${name}=${folder.file(name)}`);
    server = await MariadbServer.start(folder.path, tls, { program: PROGRAMS.MySQL });
    await server.query("CREATE DATABASE log");
  });
  after(async () => {
    await server.kill();
    folder[Symbol.dispose]();
  });
  /** Each URL has its own user, because MySQL caches logins by user. */
  const newUrl = async (host: string, port = server.port) => {
    const user = `user${users++}`;
    await server.query(`CREATE USER ${user} IDENTIFIED BY 'secret'`);
    await server.query(`GRANT ALL ON log.* TO ${user}`);
    return `mysql://${user}:secret@${host}:${port}/log?`;
  };

  it("every TLS mode and a Unix socket work after a restart", async (t) => {
    const stores = [];
    for (const [host, query] of [
      ["127.0.0.1", `tls=verified&ca=${folder.file("ca")}`],
      ["127.1", `tls=verify-ca&ca=${folder.file("ca")}`],
      ["127.1", "tls=unverified"],
      ["127.1", "tls=off&allowPublicKeyRetrieval=true"],
      ["127.0.0.1", "tls=off"],
    ])
      stores.push(await open(t, (await newUrl(host)) + query));
    const local = (await newUrl("")).replace(`@:${server.port}`, "@");
    stores.push(await open(t, `${local}socket=${server.socket}`));
    await assert.rejects(open(t, `${local}unix_socket=${folder.file("missing")}`), {
      name: "LogUnavailableError",
    });
    await server.restart();
    for (const [index, store] of stores.entries()) {
      assert.equal(await store.put(index + 1, Buffer.from("a")), "stored");
      assert.doesNotMatch(store.caution, /tls=off/);
    }
  });

  it("tls=off on a remote host names the missing option, even while the login is cached", async (t) => {
    const url = `${await newUrl("127.1")}tls=off`;
    await assert.rejects(open(t, url), /add allowPublicKeyRetrieval=true/);
    await open(t, `${url}&allowPublicKeyRetrieval=true`);
    assert.match(
      (await open(t, url)).caution,
      /will fail after MySQL restarts.*allowPublicKeyRetrieval=true/,
    );
  });

  it("a long connect_timeout does not keep a connection waiting for a frozen host", async (t) => {
    await using frozen = createServer((socket) => socket.resume()).listen(0, "127.0.0.1");
    await once(frozen, "listening");
    await open(
      t,
      `${await newUrl(`127.0.0.1:${frozen.address().port},127.0.0.1`)}connect_timeout=9999&replication=unconfirmed`,
    );
  });

  it("connect_timeout limits the login", async (t) => {
    const proxy = await startSlowProxy(server.port, 5_500);
    t.after(() => void proxy.close());
    const url = await newUrl("127.0.0.1", proxy.port);
    await Promise.all([
      open(t, `${url}connect_timeout=60`),
      assert.rejects(open(t, `${url}connect_timeout=3`), /login .* 3000 ms/),
    ]);
  });
});

import assert from "node:assert/strict";
import { rmSync, writeFileSync } from "node:fs";
import { it } from "node:test";

import { isSharedLogEmpty } from "@holdfast/server";
import {
  freePort,
  makeCertificate,
  startMysqlTokenServer,
  startSlowProxy,
  TemporaryDirectory,
} from "@holdfast/testkit";
import { lacksMariadb, MariadbServer } from "@holdfast/testkit/mariadb";

import { parseSlipwayMysqlUrl, toSharedLogUrl } from "./address.ts";
import { AutocommitClient } from "./autocommit-client.ts";
import { ReconnectingMysqlClient } from "./connection.ts";

// The host "127.1" is loopback, but Slipway treats it as remote.

async function logIn(address): Promise<void> {
  await using client = new AutocommitClient(address);
  await client.run("select 1");
}

it("sends a long token unchanged, but never to a remote host without TLS", async () => {
  await using server = await startMysqlTokenServer();
  const token = "a/&=+".repeat(500);
  const at = (host) => parseSlipwayMysqlUrl(`mysql://ada:${token}@${host}:${server.port}/x?tls=off`, "/");
  await assert.rejects(logIn(at("127.1")), /Remove tls=off/);
  await assert.rejects(logIn(at("127.0.0.1")), /denied access/);
  assert.deepEqual(server.tokens, [token]);
});

it("applies the login options to the database and to the shared log", { skip: lacksMariadb() }, async () => {
  using folder = new TemporaryDirectory();
  await using server = await MariadbServer.start(folder.path);
  for (const statement of ["CREATE DATABASE x", "CREATE USER ada", "GRANT ALL ON x.* TO ada"])
    await server.query(statement);
  writeFileSync(folder.file("password"), "initial");
  const at = (host, query) =>
    parseSlipwayMysqlUrl(`mysql://ada@${host}/x?password-file=password&${query}`, folder.path);
  const addresses = [
    at(`localhost:${await freePort()}`, `socket=${server.socket}`),
    at(`127.1:${server.port}`, "tls=off&allowPublicKeyRetrieval=true&connect_timeout=60"),
  ];
  for (const [index, address] of addresses.entries()) {
    await server.query(`ALTER USER ada IDENTIFIED BY 'rotated${index}'`);
    await assert.rejects(logIn(address), { code: "database_refused", message: /denied access/ });
    writeFileSync(folder.file("password"), `\uFEFFrotated${index}\r\n`);
    await logIn(address);
    assert.equal(await isSharedLogEmpty(toSharedLogUrl(address)), true);
  }

  // A replica that is elected during a rotation waits only for this code.
  await server.query("ALTER USER ada IDENTIFIED BY 'last'");
  await assert.rejects(logIn(addresses[1]), { code: "database_away", message: /denied access/ });
  writeFileSync(folder.file("password"), "last");
  await logIn(addresses[1]);

  await using proxy = await startSlowProxy(server.port, 1_500);
  await assert.rejects(logIn(at(`127.0.0.1:${proxy.port}`, "connect_timeout=1")), /did not respond/);

  rmSync(folder.file("password"));
  await logIn(addresses[1]);
});

it("retries a rejected token at startup, and then reports the denial", async () => {
  using folder = new TemporaryDirectory();
  writeFileSync(folder.file("token"), "outdated");
  const start = async (denial) => {
    await using server = await startMysqlTokenServer({ denial });
    const address = parseSlipwayMysqlUrl(
      `mysql://ada@127.0.0.1:${server.port}/x?password-file=token`,
      folder.path,
    );
    const client = new ReconnectingMysqlClient({ address, onWait: () => undefined });
    await assert.rejects(client.check(), { code: "database_refused", message: /denied access/ });
    assert.ok(server.tokens.length > 1);
  };
  await Promise.all(
    [
      [1045, "28000"],
      [1698, "28000"],
      [9013, "28000"],
    ].map(start),
  );
});

it("reads the certificate authorities at each connection", { skip: lacksMariadb() }, async () => {
  using folder = new TemporaryDirectory();
  const issue = (name: string): string => {
    const issuer = makeCertificate({ names: [name] });
    const { cert, key } = makeCertificate({ names: ["127.0.0.1"], issuer });
    writeFileSync(folder.file("cert"), cert);
    writeFileSync(folder.file("key"), key);
    return issuer.cert;
  };
  const ca = folder.file("ca");
  writeFileSync(ca, issue("first"));
  await using server = await MariadbServer.start(
    folder.path,
    ["cert", "key"].map((name) => `--ssl-${name}=${folder.file(name)}`),
  );
  const address = parseSlipwayMysqlUrl(`${await server.createDatabase()}?ca=ca`, folder.path);
  await logIn(address);

  const renewed = issue("second");
  await server.restart();
  await assert.rejects(logIn(address), { code: "database_away", message: /"ca" file does not verify it/ });
  writeFileSync(ca, renewed.slice(0, -40));
  await assert.rejects(logIn(address), { code: "database_away", message: /missing or incomplete/ });
  writeFileSync(ca, renewed);
  await logIn(address);
  assert.equal(await isSharedLogEmpty(toSharedLogUrl(address)), true);
  rmSync(ca);
  await logIn(address);
});

it(
  "supports verify-ca and a client certificate that is being replaced",
  { skip: lacksMariadb() },
  async () => {
    using folder = new TemporaryDirectory();
    const issuer = makeCertificate({ names: ["authority"] });
    const own = makeCertificate({ names: ["db.invalid"], issuer });
    const client = makeCertificate({ names: ["ada"], issuer });
    const other = makeCertificate({ names: ["other"] }).cert;
    const files = {
      ca: issuer.cert,
      cert: own.cert,
      key: own.key,
      ada: client.cert,
      secret: client.key,
      other,
    };
    for (const [name, text] of Object.entries(files)) writeFileSync(folder.file(name), text);
    await using server = await MariadbServer.start(
      folder.path,
      ["ca", "cert", "key"].map((name) => `--ssl-${name}=${folder.file(name)}`),
    );
    const url = await server.createDatabase();
    const at = (options: string) => parseSlipwayMysqlUrl(`${url}?${options}`, folder.path);
    const address = at("ssl-mode=VERIFY_CA&ssl-ca=ca&ssl-cert=ada&ssl-key=secret");
    await server.query(`alter user ${address.user}@'127.0.0.1' require x509`);
    await logIn(address);
    assert.equal(await isSharedLogEmpty(toSharedLogUrl(address)), true);
    await assert.rejects(logIn(at("tls=verify-ca&ca=ca")), /denied access/);
    await assert.rejects(logIn(at("tls=verify-ca&ca=other&cert=ada&key=secret")), /not trusted/);
    await assert.rejects(logIn(at("tls=true&ca=ca&cert=ada&key=secret")), /not trusted/);
    writeFileSync(folder.file("ada"), other);
    await logIn(address);
  },
);

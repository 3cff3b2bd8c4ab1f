import assert from "node:assert/strict";
import { test } from "node:test";

import { parseMysqlUrl } from "./address.ts";
import { openMysqlLogStore } from "./mysql-entry-store.ts";

test("an address can list several hosts, and verifies TLS except on loopback", () => {
  const { servers } = parseMysqlUrl(" mysql://me:a%40b,c@one:1,[::1],127.0.0.1:3/my%20db\n");
  assert.deepEqual(
    servers.map(({ host, port, user, password, database, ssl }) => [
      host,
      port,
      user,
      password,
      database,
      ssl?.verifyIdentity,
    ]),
    [
      ["one", 1, "me", "a@b,c", "my db", true],
      ["::1", 3306, "me", "a@b,c", "my db", undefined],
      ["127.0.0.1", 3, "me", "a@b,c", "my db", undefined],
    ],
  );
});

test("with one host, the password may contain any character", () => {
  for (const password of ["hun/ter2", "1/a?b", "hun#ter2", "100%", "@db/other", "%ff ü"]) {
    const [server] = parseMysqlUrl(`mysql://me:${password}@db.invalid/log?tls=off`).servers;
    assert.partialDeepStrictEqual(server, { host: "db.invalid", user: "me", password, database: "log" });
  }
  assert.equal(parseMysqlUrl("mysql://me:hunter2\n@db.invalid/log").servers[0].password, "hunter2");
});

test('an "@" in the path of an option never selects another host', () => {
  const path = "/run/credentials/holdfast@main.service/secret";
  for (const url of [
    `mysql://me@db.invalid/log?password-file=${path}`,
    `mysql://me:hunter2@db.invalid/log?prefix=a&ssl-ca=${path}`,
  ])
    assert.throws(() => parseMysqlUrl(url, ["prefix=NAME"]), /percent-encoded/, url);
  const { servers } = parseMysqlUrl(`mysql://me@db.invalid/log?socket=${path.replace("@", "%40")}`);
  assert.equal(servers[0].socketPath, path);
});

test("an invalid address is rejected before any connection, without its password", async () => {
  for (const [address, problem] of [
    ["mysql://me:hun/ter2@db.invalid,db2.invalid/log", /percent-encoded/],
    ["mysql://me:hun?ter2@db.invalid", /percent-encoded/],
    ["mysql://me:hun#ter2@db.invalid:port/log", /percent-encoded/],
    ["mysql://me:hun%ter2@db.invalid,db2.invalid/log", /percent-encoded/],
    ["mysql://me:hunter2@db.invalid", /database name is missing/],
    ["mysql://me:hunter2@db.invalid:port/log", /host or port is invalid/],
    ["mysql://me:hunter2@db.invalid,/log", /host or port is invalid/],
    ["mysql:///log", /host or port is invalid/],
    ["mysql://me:hunter2@db.invalid/log?schema=two", /prefix=NAME/],
    ["mysql://me:hunter2@db.invalid/log?tls=hunter2", /tls=verified/],
    ["mysql://me:hunter2@db.invalid/log?prefix=Two;", /lowercase letters/],
    ["mysql://me:hunter2@db.invalid/log?replication=off", /"required" or "optional"/],
  ] as const)
    await assert.rejects(
      openMysqlLogStore(address),
      ({ message }) => problem.test(message) && !message.includes("ter2"),
      address,
    );
});

test("the connection options of other clients are accepted, and never disable TLS", () => {
  for (const rest of [
    "localhost/log?useSSL=true&requireSSL=true",
    "localhost/log?requireSSL=true",
    "db.invalid/log?requireSSL=false",
    "db.invalid/log?reconnect=true&connect_timeout=10",
  ])
    assert.equal(parseMysqlUrl(`mysql://me@${rest}`).servers[0].ssl?.verifyIdentity, true, rest);
  assert.throws(() => parseMysqlUrl("mysql://me@db.invalid/log?useSSL=false&requireSSL=true"), /contradict/);
});

test("the error for an unknown option has its name, but not its value", () => {
  assert.throws(() => parseMysqlUrl("mysql://me@db.invalid/log?pass=hunter2"), {
    name: "LogSetupError",
    message: /^the option "pass" is unknown(?!.*hunter2)/,
    hint: /remove it/,
  });
});

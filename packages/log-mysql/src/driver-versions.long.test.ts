/** Tests the protection of passwords with older drivers. The host "127.1" is loopback, but Holdfast treats it as remote. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";

import { cachedBuild, runProgram, startMysqlTokenServer, TemporaryDirectory } from "@holdfast/testkit";
import { MariadbServer } from "@holdfast/testkit/mariadb";
import { lacksMysql, PROGRAMS } from "@holdfast/testkit/mysql-pair";

import { parseMysqlUrl } from "./address.ts";
import { loadMysqlDriver, type MysqlDriver, openMysqlSession } from "./session.ts";

const { peerDependencies } = JSON.parse(
  readFileSync(new URL("../../../package.json", import.meta.url), "utf8"),
);
/** By default, 3.20.0 sends a plain password, and 3.22.0 retrieves a key. */
const VERSIONS = [peerDependencies.mysql2.slice(1), "3.20.0", "3.22.0", "installed"];
const PLUGINS = ["mysql_native_password", "mysql_clear_password", "sha256_password", "caching_sha2_password"];

async function loadDriver(version: string): Promise<MysqlDriver> {
  if (version === "installed") return loadMysqlDriver();
  const directory = await cachedBuild("mysql2", [version], async (prefix) => {
    await runProgram("npm", [
      "install",
      "--prefix",
      prefix,
      "--no-audit",
      "--ignore-scripts",
      `mysql2@${version}`,
    ]);
  });
  return createRequire(join(directory, "index.js"))("mysql2/promise");
}

async function logIn(driver: MysqlDriver, url: string): Promise<void> {
  const { connection, socket } = openMysqlSession(
    driver,
    parseMysqlUrl(`${url}&connect_timeout=60`).servers[0],
    {},
  );
  try {
    await (await connection).query("SELECT 1");
  } finally {
    socket.destroy();
  }
}

for (const version of VERSIONS)
  it(`mysql2 ${version} sends a plain password only over a protected connection, and prints nothing`, async (t) => {
    const driver = await loadDriver(version);
    const printed = t.mock.method(console, "error");
    for (const announced of PLUGINS)
      for (const [requested, message] of [
        ["mysql_clear_password", /Use tls=verified/],
        ["sha256_password", /add allowPublicKeyRetrieval=true/],
      ] as const) {
        await using server = await startMysqlTokenServer({ announced, requested });
        await assert.rejects(logIn(driver, `mysql://ada:secret@127.1:${server.port}/log?tls=off`), {
          name: "LogSetupError",
          message,
        });
        assert.deepEqual(
          server.packets.map((packet) => packet.includes("secret")),
          [false],
        );
      }
    await using server = await startMysqlTokenServer();
    await assert.rejects(
      logIn(driver, `mysql://ada:secret@127.0.0.1:${server.port}/log?tls=off`),
      /Access denied/,
    );
    assert.deepEqual(server.tokens, ["secret"]);
    assert.equal(printed.mock.callCount(), 0);
  });

describe("with a MySQL server", { skip: lacksMysql("MySQL") }, () => {
  const folder = new TemporaryDirectory();
  let server: MariadbServer;
  before(async () => {
    server = await MariadbServer.start(folder.path, [], { program: PROGRAMS.MySQL });
    await server.query("CREATE DATABASE log");
  });
  after(async () => {
    await server.kill();
    folder[Symbol.dispose]();
  });

  for (const [index, version] of VERSIONS.entries())
    it(`mysql2 ${version} retrieves the server's key only if the URL allows it`, async () => {
      const driver = await loadDriver(version);
      const create = async (user: string, password: string): Promise<string> => {
        await server.query(`CREATE USER ${user} IDENTIFIED WITH caching_sha2_password BY '${password}'`);
        await server.query(`GRANT ALL ON log.* TO ${user}`);
        return `mysql://${user}:${password}@127.1:${server.port}/log?`;
      };
      const url = await create(`plain${index}`, "secret");
      await assert.rejects(logIn(driver, `${url}tls=off`), /add allowPublicKeyRetrieval=true/);
      await logIn(driver, `${url}tls=off&allowPublicKeyRetrieval=true`);
      // The server has cached the login, so it needs only the hash.
      await logIn(driver, `${url}tls=off`);
      await logIn(driver, `${await create(`empty${index}`, "")}tls=off`);
      await logIn(driver, `${await create(`encrypted${index}`, "secret")}tls=unverified`);
    });
});

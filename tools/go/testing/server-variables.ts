/** Provides the server and the databases of Go tests. The tests of a database that is not installed skip themselves. */
import { test, type TestContext } from "node:test";

import { HOLDFAST, postgresPrograms, PostgresServer, temporaryDirectory, testDepth } from "@holdfast/testkit";
import { MariadbServer } from "@holdfast/testkit/mariadb";
import { lacksMysql, type MysqlFlavor, PROGRAMS } from "@holdfast/testkit/mysql-pair";

import { lacksGo, reportGoTests } from "./go-checks.ts";

/** Starts the databases, which stop when `t` ends. */
export async function serverVariables(t: TestContext): Promise<Record<string, string | undefined>> {
  return {
    HOLDFAST_BIN: HOLDFAST,
    HOLDFAST_TEST_MYSQL_DSN: await startMysql(t, "MariaDB"),
    HOLDFAST_TEST_POSTGRES_DSN: await startPostgres(t),
  };
}

/** At the depth "full", repeats on MySQL the selected Go tests, which `serverVariables` gives MariaDB. */
export function repeatOnMysql(module: string, selection: readonly string[]): void {
  if (testDepth() !== "full") return;
  test(`${module} with MySQL`, { skip: lacksGo ?? lacksMysql("MySQL") }, async (t) => {
    const variables = { HOLDFAST_BIN: HOLDFAST, HOLDFAST_TEST_MYSQL_DSN: await startMysql(t, "MySQL") };
    await reportGoTests(t, module, variables, selection);
  });
}

/** Returns the address in the format of go-sql-driver/mysql. The user has all privileges. */
async function startMysql(t: TestContext, flavor: MysqlFlavor): Promise<string | undefined> {
  const skip = lacksMysql(flavor);
  if (skip !== undefined) {
    await t.test(`with ${flavor}`, { skip });
    return undefined;
  }
  const server = await MariadbServer.start(temporaryDirectory(t), [], { program: PROGRAMS[flavor] });
  t.after(() => server.kill());
  await server.query("CREATE DATABASE holdfast CHARACTER SET utf8mb4");
  await server.query("CREATE USER holdfast@'127.0.0.1' IDENTIFIED BY 'holdfast'");
  await server.query("GRANT ALL ON *.* TO holdfast@'127.0.0.1'");
  return `holdfast:holdfast@tcp(${server.host}:${server.port})/holdfast`;
}

async function startPostgres(t: TestContext): Promise<string | undefined> {
  if (postgresPrograms() === undefined) {
    await t.test("with PostgreSQL", { skip: "needs PostgreSQL: apt-get install postgresql" });
    return undefined;
  }
  const server = await PostgresServer.start();
  t.after(() => server.stop());
  return `${server.url()}?sslmode=disable`;
}

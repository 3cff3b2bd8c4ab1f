/** Real SQLite, PostgreSQL, MariaDB and MySQL databases for the transaction and outbox tests. */
import { writeFileSync } from "node:fs";

import { byDepth, postgresPrograms, PostgresServer, TemporaryDirectory } from "@holdfast/testkit";
import { MariadbServer } from "@holdfast/testkit/mariadb";
import { lacksMysql, type MysqlFlavor, PROGRAMS } from "@holdfast/testkit/mysql-pair";

export const PASSWORD = "secret-of-the-test";

/** `create` creates an empty database, and returns its URL. */
export const SQLITE = {
  name: "SQLite",
  dialect: "sqlite",
  skip: false,
  async start() {
    const folder = new TemporaryDirectory();
    let count = 0;
    const create = async () => {
      writeFileSync(folder.file(`${++count}.db`), "");
      return `sqlite:${folder.file(`${count}.db`)}`;
    };
    return { create, stop: async () => folder[Symbol.dispose]() };
  },
};

export const POSTGRES = {
  name: "PostgreSQL",
  dialect: "postgres",
  skip: postgresPrograms() === undefined && "needs a server: apt-get install postgresql",
  async start() {
    const server = await PostgresServer.start({ settings: ["deadlock_timeout=50ms"] });
    let count = 0;
    const create = async () => {
      server.query(`CREATE DATABASE shop${++count}`);
      return `postgres://postgres:${PASSWORD}@${server.host}:${server.port}/shop${count}`;
    };
    return { create, kill: () => server.kill(), restart: () => server.start(), stop: () => server.stop() };
  },
};

function mysqlKind(name: MysqlFlavor) {
  return {
    name,
    dialect: "mysql",
    skip: lacksMysql(name) ?? false,
    async start(options: readonly string[] = []) {
      const folder = new TemporaryDirectory();
      const server = await MariadbServer.start(folder.path, options, { program: PROGRAMS[name] });
      const stop = () => server.kill().then(() => folder[Symbol.dispose]());
      return {
        create: () => server.createDatabase(PASSWORD),
        administer: (text: string) => server.query(text),
        kill: () => server.kill(),
        restart: () => server.restart(),
        stop,
      };
    },
  };
}

export const MARIADB = mysqlKind("MariaDB");
export const MYSQL = mysqlKind("MySQL");
/** The servers with MySQL's dialect that the current depth tests. */
export const MYSQL_KINDS = byDepth({ sample: [MARIADB], full: [MARIADB, MYSQL] });

/** Starts the systems that store the partitions' logs, and copies their data without the help of Holdfast. */
import { execFile } from "node:child_process";
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";

import { NatsServers, postgresPrograms, PostgresServer, TemporaryDirectory } from "@holdfast/testkit";
import { MysqlPair, type MysqlFlavor } from "@holdfast/testkit/mysql-pair";

const NAMES = ["live", "snapshot"] as const;
export type DatabaseName = (typeof NAMES)[number];

export type Databases = {
  /** True if the URLs have different database names. Handlers can then distinguish a copy from the original. */
  readonly hasDistinctNames: boolean;
  readonly url: (name: DatabaseName) => string;
  /** Replaces all data of `to`. No server may be writing to either database. */
  readonly copy: (from: DatabaseName, to: DatabaseName) => Promise<void>;
};

export async function startPostgres(stack: AsyncDisposableStack): Promise<Databases> {
  // No power failure is simulated, so syncs would only slow the rounds down.
  const server = stack.adopt(await PostgresServer.start({ settings: ["fsync=off"] }), (each) => each.stop());
  const dump = stack.use(new TemporaryDirectory()).file("dump");
  for (const name of NAMES) server.query(`CREATE DATABASE ${name}`);
  const url = (name: DatabaseName): string => new URL(name, server.url()).href;
  const run = (program: string, ...args: string[]): Promise<unknown> =>
    promisify(execFile)(join(postgresPrograms() ?? "", program), args);
  return {
    hasDistinctNames: true,
    url,
    copy: async (from, to) => {
      await run("pg_dump", "--format=custom", "--no-sync", "--file", dump, url(from));
      await run("pg_restore", "--clean", "--if-exists", "--dbname", url(to), dump);
    },
  };
}

export async function startMysql(stack: AsyncDisposableStack, flavor: MysqlFlavor): Promise<Databases> {
  // At this isolation level, INSERT … SELECT does not wait for the row locks of a frozen server.
  const settings = ["--transaction-isolation=READ-COMMITTED"];
  const pair = stack.use(await MysqlPair.start(flavor, { settings }));
  const { primary } = pair;
  for (const name of NAMES) {
    await primary.query(`CREATE DATABASE ${name}`);
    await primary.query(`GRANT SELECT, INSERT, UPDATE, DELETE, CREATE ON ${name}.* TO holdfast@'%'`);
  }
  return {
    hasDistinctNames: true,
    url: (name) => pair.url("tls=off").replace("/holdfast?", `/${name}?`),
    copy: async (from, to) => {
      const rows = (await primary.query(`SHOW TABLES FROM ${from}`)) as ReadonlyArray<Record<string, string>>;
      const copyTable = async (table: string): Promise<void> => {
        await primary.query(`CREATE TABLE IF NOT EXISTS ${to}.${table} LIKE ${from}.${table}`);
        await primary.query(`DELETE FROM ${to}.${table}`);
        await primary.query(`INSERT INTO ${to}.${table} SELECT * FROM ${from}.${table}`);
      };
      await Promise.all(rows.flatMap((row) => Object.values(row)).map(copyTable));
    },
  };
}

/** A stream cannot be renamed, so each database is a separate NATS server, and a copy is a snapshot of its disk. */
export async function startNats(stack: AsyncDisposableStack): Promise<Databases> {
  const start = async (): Promise<NatsServers> =>
    stack.adopt(await NatsServers.start(1), (each) => each.stop());
  const servers = { live: await start(), snapshot: await start() };
  return {
    hasDistinctNames: false,
    url: (name) => servers[name].url("holdfast"),
    copy: async (from, to) => {
      const [source, target] = [servers[from].all[0], servers[to].all[0]];
      if (source === undefined || target === undefined) throw new Error("A NATS server is missing");
      await target.kill();
      rmSync(target.folder, { recursive: true });
      source.signal("SIGSTOP");
      try {
        cpSync(source.folder, target.folder, { recursive: true });
      } finally {
        source.signal("SIGCONT");
      }
      await target.start();
      await target.isHealthy();
    },
  };
}

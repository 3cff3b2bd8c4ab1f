/** The databases that hold the shared logs of the scaling benchmark. Each one syncs every commit. */
import { postgresPrograms, PostgresServer } from "@holdfast/testkit";
import { MariadbServer } from "@holdfast/testkit/mariadb";
import { lacksMysql, MysqlPair, PROGRAMS } from "@holdfast/testkit/mysql-pair";

import { MYSQL_SETTINGS, NO_POSTGRES } from "../contenders/holdfast-clusters.ts";
import type { LogSystem } from "../contenders/running-cluster.ts";

export interface Database {
  /** Returns the reason why the database cannot run on this machine. */
  absence(): string | undefined;
  /** `pids` lists only the primary, because a replica has its own machine in production. */
  start(directory: string): Promise<LogSystem>;
}

export const postgres: Database = {
  absence: () => (postgresPrograms() === undefined ? NO_POSTGRES : undefined),
  async start() {
    const server = await PostgresServer.start({ settings: ["max_connections=300"] });
    return { url: server.url(), pids: [server.pid], stop: () => server.stop() };
  },
};

export const mysql: Database = {
  absence: () => lacksMysql("MySQL"),
  async start(directory) {
    const server = await MariadbServer.start(directory, MYSQL_SETTINGS, { program: PROGRAMS.MySQL });
    const url = await server.createDatabase();
    return { url, pids: [server.pid], stop: () => server.kill() };
  },
};

export const replicatedMysql: Database = {
  absence: () => lacksMysql("MySQL"),
  async start() {
    const pair = await MysqlPair.start("MySQL", { settings: MYSQL_SETTINGS });
    return { url: pair.url(), pids: [pair.primary.pid], stop: () => pair[Symbol.asyncDispose]() };
  },
};

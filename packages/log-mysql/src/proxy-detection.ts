/** Determines how a session reaches the database server: directly, or through a proxy that routes each statement. */

import { mysqlErrno, SetupError, UnavailableError } from "./errors.ts";
import {
  chooseStatusSql,
  SHOW_STATUS_SQL,
  MYSQL_KILL_STATUS_FILTER_SQL,
  parseMysqlVariables,
  type MysqlServerVariables,
} from "./replication.ts";
import type { RunSql } from "./session.ts";

export type MysqlProxyRoute = {
  /** Set if the proxy is unsafe. An existing log then runs with this warning, and a new log is rejected. */
  readonly warning?: string;
  /** Returns the statement to send in place of `sql`. */
  rewrite(sql: string): string;
  /** Reads the replication status. Rejects if the session's statements may not all have reached the same primary. */
  readStatus(): Promise<MysqlServerVariables>;
};

const SYNTAX_ERROR = 1064;
const PROXYSQL_WARNING =
  "ProxySQL is not supported, because it can send the statements of one connection to different servers, which can lose committed writes";
export const MYSQL_PROXY_HINT = "List the database servers in the URL instead of the proxy";

/** Rejects if the session leads to a Vitess keyspace that is not supported. */
export async function detectMysqlProxyRoute(
  query: RunSql,
  database: string,
  runPrepared: RunSql = query,
): Promise<MysqlProxyRoute> {
  const direct = (run: RunSql, statusSql: string): MysqlProxyRoute => ({
    rewrite: (sql) => sql,
    readStatus: async () => parseMysqlVariables(await run(statusSql)),
  });
  // ProxySQL responds to exactly this text itself, and forwards any other spelling.
  const [[product] = []] = await query("select @@version_comment limit 1");
  if (product === "(ProxySQL)") return { ...direct(query, SHOW_STATUS_SQL), warning: PROXYSQL_WARNING };
  // The version that Vitess reports is configurable, so test for a statement that only Vitess has.
  const shards = await query("SHOW VITESS_SHARDS").catch((error: unknown) => {
    if (mysqlErrno(error) !== SYNTAX_ERROR) throw error;
  });
  if (shards !== undefined) return await openVitess(query, database, shards.flat().map(String));
  return direct(runPrepared, await chooseStatusSql(query));
}

/**
 * Vitess keeps a session open while MySQL restarts or another server is promoted, so the status after a commit can come from a
 * server that never had the commit. Each reading therefore identifies the primary's term: the server, its start time, and how
 * often it has left semi-synchronous replication, as it does when it is demoted. A new term ends the session.
 */
async function openVitess(
  query: RunSql,
  keyspace: string,
  shards: readonly string[],
): Promise<MysqlProxyRoute> {
  const [shard, ...others] = shards.filter((name) => name.startsWith(`${keyspace}/`));
  if (shard === undefined || others.length > 0)
    throw new SetupError(
      `Vitess is supported only with an unsharded keyspace, but this keyspace ${shard === undefined ? "does not exist" : "is sharded"}`,
      "Use the name of an unsharded keyspace as the database name, without a suffix such as @primary.",
    );
  // Target the shard, so that table routing rules cannot separate the commits from the status.
  await query(`USE \`${shard}@primary\``);
  // By default, a SELECT can share the result of an identical one that started earlier, and so miss a commit.
  const rewrite = (sql: string): string => sql.replace(/^SELECT /, "SELECT /*vt+ CONSOLIDATOR=disabled */ ");
  const select = rewrite(
    `SELECT Variable_name, Variable_value, @@global.server_uuid, UNIX_TIMESTAMP()
     FROM performance_schema.global_status WHERE ${MYSQL_KILL_STATUS_FILTER_SQL} OR Variable_name = 'Uptime'`,
  );
  let firstTerm: string | undefined;
  return {
    rewrite,
    async readStatus() {
      const rows = await query(select);
      if (rows[0] === undefined)
        throw new SetupError(
          "Vitess does not report the status of MySQL",
          "Enable performance_schema in MySQL.",
        );
      const [status, [, , server, now]] = [parseMysqlVariables(rows), rows[0]];
      // MySQL derives both times from the start of the statement, so their difference is constant.
      const term = [server, Number(now) - Number(status.get("uptime")), status.get("no_times")].join();
      if (term !== (firstTerm ??= term))
        throw new UnavailableError("The MySQL primary in Vitess has changed, restarted or lost its replicas");
      return status;
    },
  };
}

/**
 * Interprets the settings and status of a database server: whether it can take writes, and whether a replica has them.
 *
 * A successful commit does not prove that a replica has it. The primary stops waiting after a timeout, when an operator
 * disables semi-synchronous replication, and in MariaDB when a statement is killed. It reports none of these to the client,
 * but each one changes a status variable. If those variables are the same before and after a commit, and the status is ON,
 * a replica has acknowledged that commit. The binary log is sequential, so the replica also has all earlier commits.
 */

import { mysqlErrno, SetupError, UnavailableError } from "./errors.ts";
import type { RunSql } from "./session.ts";

/** Variables or status variables by lowercase name. The names of the semi-synchronous ones have no prefix. */
export type MysqlServerVariables = ReadonlyMap<string, string>;

/** Whether a replica must have each commit. With "optional", it must while semi-synchronous replication is enabled. */
export const REPLICATION_POLICIES = ["required", "optional", "unconfirmed"] as const;
export type ReplicationPolicy = (typeof REPLICATION_POLICIES)[number];

/** The mechanism that shows that a replica has a commit. */
export type ReplicaAckMechanism = "semi-sync" | "group" | "none";

/** The item that a session adds to the status of a group's primary: the number of online secondaries. */
export const MYSQL_SECONDARY_COUNT_KEY = "group_secondaries";

const SEMI_SYNC = /^rpl_semi_sync_(source|master)_/;
const SETTINGS = [
  "read_only",
  "innodb_read_only",
  "log_bin",
  "sql_log_bin",
  "binlog_format",
  "sync_binlog",
  "innodb_flush_log_at_trx_commit",
  "max_allowed_packet",
  "wsrep_on",
  "group_replication_group_name",
  "group_replication_consistency",
];
/** Older versions of MariaDB count a killed wait as acknowledged, so only these variables reveal it. */
const KILLS = ["com_kill", "max_statement_time_exceeded"];
/** In bytes. It is the smallest default of any supported server. */
const PACKET_MIN = 4 * 1024 * 1024;

export const MYSQL_SHOW_VARIABLES_SQL: string = `SHOW VARIABLES WHERE ${variableFilter(SETTINGS)}`;
export const MYSQL_KILL_STATUS_FILTER_SQL: string = variableFilter(KILLS);
export const SHOW_STATUS_SQL: string = `SHOW GLOBAL STATUS WHERE ${MYSQL_KILL_STATUS_FILTER_SQL}`;
const SELECT_STATUS =
  "SELECT Variable_name, Variable_value FROM performance_schema.global_status WHERE Variable_name";

/**
 * Returns the cheapest statement that reads the replication status. In MySQL, `SHOW` first copies every status variable to a
 * temporary table, which doubles its cost. MariaDB needs `SHOW`, because the Performance Schema does not count kills.
 */
export async function chooseStatusSql(query: RunSql): Promise<string> {
  // Only MariaDB executes the comment. A server can also lack the table, deny access to it, or leave it empty.
  const rows = await query(`${SELECT_STATUS} = 'Uptime' /*M! AND FALSE */`).catch((error: unknown) => {
    if (mysqlErrno(error) === undefined) throw error;
    return [];
  });
  return rows.length === 0 ? SHOW_STATUS_SQL : `${SELECT_STATUS} LIKE 'rpl_semi_sync%'`;
}

function variableFilter(others: readonly string[]): string {
  return `Variable_name LIKE 'rpl_semi_sync%' OR Variable_name IN ('${others.join("', '")}')`;
}

export function parseMysqlVariables(rows: ReadonlyArray<readonly unknown[]>): MysqlServerVariables {
  return new Map(
    rows.map(([name, value]) => [
      String(name).toLowerCase().replace(SEMI_SYNC, ""),
      (value as string | Buffer | null)?.toString() ?? "",
    ]),
  );
}

/** True if the replication state has not changed between two readings of the status. */
export function isReplicationUnchanged(before: MysqlServerVariables, after: MysqlServerVariables): boolean {
  return ["status", "no_tx", "no_times", "clients", MYSQL_SECONDARY_COUNT_KEY, ...KILLS].every(
    (name) => before.get(name) === after.get(name),
  );
}

/** True if a commit has waited for a replica between two readings of the status. */
export function didCommitAwaitReplica(before: MysqlServerVariables, after: MysqlServerVariables): boolean {
  return after.get("status") === "ON" && before.get("yes_tx") !== after.get("yes_tx");
}

/** True if commits are waiting for a replica, and none has finished between two readings of the status. */
export function isReplicationStalled(before: MysqlServerVariables, after: MysqlServerVariables): boolean {
  return (
    Number(after.get("wait_sessions")) > 0 &&
    ["yes_tx", "no_tx"].every((name) => before.get(name) === after.get(name))
  );
}

/** Throws if the server cannot store the log. */
export function requireWritableMysql(settings: MysqlServerVariables): void {
  // Aurora marks its readers only with innodb_read_only.
  if (settings.get("read_only") !== "OFF" || settings.get("innodb_read_only") === "ON")
    throw new ReadOnlyError();
  if (settings.get("wsrep_on") === "ON")
    throw new SetupError(
      "Galera clusters are not supported",
      "Use semi-synchronous replication or Group Replication.",
    );
  if (Number(settings.get("max_allowed_packet")) < PACKET_MIN)
    throw new SetupError(
      "max_allowed_packet must be at least 4M",
      "Increase max_allowed_packet on the database servers.",
    );
  if (hasBinaryLog(settings) && settings.get("binlog_format") === "STATEMENT")
    throw new SetupError(
      "binlog_format must be ROW or MIXED",
      "Set binlog_format = ROW on the database servers.",
    );
}

function hasBinaryLog(settings: MysqlServerVariables): boolean {
  return settings.get("log_bin") === "ON" && settings.get("sql_log_bin") === "ON";
}

/**
 * Returns how commits are confirmed, or throws if the server's replication does not satisfy the policy. A server whose status
 * is OFF after a fallback can be usable, because only a further commit lets it notice that a replica has caught up.
 */
export function selectReplicaAckMechanism(
  status: MysqlServerVariables,
  settings: MysqlServerVariables,
  policy: ReplicationPolicy,
): ReplicaAckMechanism {
  if (policy === "unconfirmed") return "none";
  if (settings.get("enabled") !== "ON") {
    if (Number(status.get(MYSQL_SECONDARY_COUNT_KEY)) > 0 && hasBinaryLog(settings)) return "group";
    if (policy === "optional") return "none";
    if (status.get(MYSQL_SECONDARY_COUNT_KEY) === "0")
      throw new UnavailableError(
        "MySQL writes are blocked: the primary is the only online member of its replication group",
      );
    throw new UnavailableError(
      "The MySQL primary does not have semi-synchronous replication enabled, and is not in a single-primary replication group. " +
        "Enable one of them, or add replication=optional to the URL. A failover can then lose work, unless the database replicates its storage, as Aurora does",
    );
  }
  if (!hasBinaryLog(settings))
    throw new SetupError(
      "Semi-synchronous replication requires the binary log",
      "Enable log_bin on the database servers.",
    );
  if (policy === "required" && awaitsReplicaAfterCommit(settings))
    throw new SetupError(
      "Semi-synchronous replication must have its wait point set to AFTER_SYNC",
      "Set rpl_semi_sync_source_wait_point (rpl_semi_sync_master_wait_point in MariaDB), or add replication=optional to the URL.",
    );
  const needed = settings.get("wait_for_replica_count") ?? settings.get("wait_for_slave_count") ?? 1;
  if (Number(status.get("clients")) < Number(needed)) throw new NoReplicaError();
  return "semi-sync";
}

/** True if a commit releases its locks before it waits for a replica. */
export function awaitsReplicaAfterCommit(settings: MysqlServerVariables): boolean {
  return settings.get("enabled") === "ON" && settings.get("wait_point") !== "AFTER_SYNC";
}

export class NoReplicaError extends UnavailableError {
  constructor() {
    super(
      "MySQL writes are blocked: the primary has no semi-synchronous replica that is up to date. To continue without one and accept that a failover can lose work, set replication=unconfirmed in the URL",
    );
  }
}

export class ReadOnlyError extends UnavailableError {
  constructor() {
    super("The MySQL server does not accept writes: it is a replica or is set to read-only");
  }
}

/** Returns a warning if the settings allow the loss of committed writes. */
export function mysqlDurabilityWarning(
  settings: MysqlServerVariables,
  policy: ReplicationPolicy,
  confirmation: ReplicaAckMechanism,
): string | undefined {
  const synced = [
    "innodb_flush_log_at_trx_commit",
    ...(settings.get("log_bin") === "ON" ? ["sync_binlog"] : []),
  ];
  const unsafe = synced
    .filter((name) => settings.get(name) !== "1")
    .map((name) => `${name} = ${settings.get(name)}`);
  const cautions = [];
  if (unsafe.length > 0)
    cautions.push(
      `MySQL is running with ${unsafe.join(" and ")} instead of 1, so a crash of its machine can lose committed writes`,
    );
  if (confirmation === "none") {
    const cause =
      policy === "unconfirmed"
        ? "With replication=unconfirmed, Holdfast does not confirm that a MySQL replica has its writes"
        : "MySQL is running without semi-synchronous replication, and no Group Replication secondary is visible";
    cautions.push(
      `${cause}. Unless the database replicates its storage, a failover or the loss of its disk can lose committed writes`,
    );
  }
  return cautions.length === 0 ? undefined : cautions.join(". ");
}

/**
 * Interprets the settings and status of a database server: whether it can take writes, and whether a replica has them.
 *
 * A successful commit does not prove that a replica has it. The primary stops waiting after a timeout, when an operator
 * disables semi-synchronous replication, and in MariaDB when a statement is killed. It reports none of these to the client,
 * but each one changes a status variable. If those variables are the same before and after a commit, and the status is ON,
 * a replica has acknowledged that commit. The binary log is sequential, so the replica also has all earlier commits.
 */

import { UnavailableError } from "./errors.ts";

/** Variables or status variables by lowercase name. The names of the semi-synchronous ones have no prefix. */
export type Variables = ReadonlyMap<string, string>;

const SEMI_SYNC = /^rpl_semi_sync_(source|master)_/;
const SETTINGS = [
  "read_only",
  "log_bin",
  "sql_log_bin",
  "binlog_format",
  "sync_binlog",
  "innodb_flush_log_at_trx_commit",
  "max_allowed_packet",
  "wsrep_on",
];
/** Older versions of MariaDB count a killed wait as acknowledged, so only these variables reveal it. */
const KILLS = ["com_kill", "max_statement_time_exceeded"];
/** In bytes. It is the smallest default of any supported server. */
const PACKET_MIN = 4 * 1024 * 1024;

export const SHOW_SETTINGS: string = show("VARIABLES", SETTINGS);
export const SHOW_STATUS: string = show("GLOBAL STATUS", KILLS);

function show(what: string, others: readonly string[]): string {
  return `SHOW ${what} WHERE Variable_name LIKE 'rpl_semi_sync%' OR Variable_name IN ('${others.join("', '")}')`;
}

export function variablesOf(rows: ReadonlyArray<readonly unknown[]>): Variables {
  return new Map(
    rows.map(([name, value]) => [String(name).toLowerCase().replace(SEMI_SYNC, ""), String(value)]),
  );
}

/** True if the replication state has not changed between two readings of the status. */
export function isUnchanged(before: Variables, after: Variables): boolean {
  return ["status", "no_tx", "no_times", "clients", ...KILLS].every(
    (name) => before.get(name) === after.get(name),
  );
}

/** True if a commit has waited for a replica between two readings of the status. */
export function hasWaited(before: Variables, after: Variables): boolean {
  return after.get("status") === "ON" && before.get("yes_tx") !== after.get("yes_tx");
}

/**
 * Throws if the server must not receive writes. A server whose status is OFF after a fallback can be usable, because only a
 * further commit lets it notice that a replica has caught up.
 */
export function requireUsable(status: Variables, settings: Variables, needsReplica: boolean): void {
  if (settings.get("read_only") !== "OFF") throw new ReadOnlyError();
  if (settings.get("wsrep_on") === "ON") throw new Error("Galera clusters are not supported");
  if (Number(settings.get("max_allowed_packet")) < PACKET_MIN)
    throw new Error("max_allowed_packet must be at least 4M");
  const hasBinaryLog = settings.get("log_bin") === "ON" && settings.get("sql_log_bin") === "ON";
  if (hasBinaryLog && settings.get("binlog_format") === "STATEMENT")
    throw new Error("binlog_format must be ROW or MIXED");
  if (settings.get("enabled") !== "ON") {
    if (!needsReplica) return;
    throw new UnavailableError(
      "The MySQL primary does not have semi-synchronous replication enabled. Enable it, or add replication=optional to the URL and accept that a failover can lose work",
    );
  }
  if (!hasBinaryLog)
    throw new Error("Semi-synchronous replication requires the binary log, so enable log_bin");
  if (settings.get("wait_point") !== "AFTER_SYNC")
    throw new Error("Semi-synchronous replication must have its wait point set to AFTER_SYNC");
  const needed = settings.get("wait_for_replica_count") ?? settings.get("wait_for_slave_count") ?? 1;
  if (Number(status.get("clients")) < Number(needed)) throw new NoReplicaError();
}

export class NoReplicaError extends UnavailableError {
  constructor() {
    super("MySQL writes are blocked: the primary has no semi-synchronous replica that is up to date");
  }
}

export class ReadOnlyError extends UnavailableError {
  constructor() {
    super("The MySQL server does not accept writes: it is a replica or is set to read-only");
  }
}

/** Returns a warning if the settings allow the loss of committed writes. */
export function cautionOf(settings: Variables): string | undefined {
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
  if (settings.get("enabled") !== "ON")
    cautions.push(
      "MySQL is running without semi-synchronous replication, so a failover to a replica or the loss of its disk can lose committed writes",
    );
  return cautions.length === 0 ? undefined : cautions.join(". ");
}

/**
 * The table whose single row identifies the database's owner. This row and a named lock ensure that only one Slipway server
 * uses the database.
 */

import { createHash } from "node:crypto";

import { dbRejectedError } from "../database-error.ts";
import { MYSQL_IDLE_S, type MysqlSession } from "./session.ts";

export const DB_OWNER_TABLE = "slipway_owner";
/** The table whose single row describes a replicated installation and its leader. */
export const DB_REPLICAS_TABLE = "slipway_replicas";
export const CREATE_OWNER_TABLE = `create table if not exists ${DB_OWNER_TABLE} (one integer primary key, id varchar(80) not null,
  place text not null, changes bigint not null, writer varchar(80) not null) engine = InnoDB character set utf8mb4`;
/** The owner ID of a database whose rows have been moved elsewhere. Any data directory may claim such a database. */
export const NO_DATABASE_OWNER = "";
const LOCK_WAIT_S = 2;

export interface DatabaseOwner {
  readonly id: string;
  /** The machine and path, for error messages. */
  readonly place: string;
  readonly mayClaim: boolean;
}

export interface DatabaseOwnerRow {
  /** The number of committed transactions. Each transaction increments it. */
  readonly changes: number;
  /** The Slipway run that committed the last transaction. */
  readonly writer: string;
}

/**
 * Gives the session exclusive use of the database. When this function returns, any earlier session of the same Slipway run
 * has ended, so the outcome of that session's last commit is final.
 */
export async function lockMysqlOwnership(
  session: MysqlSession,
  owner: DatabaseOwner,
  run: string,
): Promise<DatabaseOwnerRow> {
  const { earlier } = await session.row("select is_used_lock(?) as earlier", [run]);
  // The server may not have noticed that the client abandoned the earlier session. Ignore errors, because that session may
  // have just ended.
  if (typeof earlier === "number") await session.run(`kill ${earlier}`).catch(() => undefined);
  const lock = await ownershipLockName(session);
  const { own } = await session.row("select get_lock(?, ?) as own", [run, LOCK_WAIT_S]);
  const { shared } = await session.row("select get_lock(?, ?) as shared", [
    lock,
    own === 1 ? LOCK_WAIT_S : 0,
  ]);
  const ownerRow = await readDatabaseOwnerRow(session, owner);
  if (own !== 1 || shared !== 1) {
    throw dbRejectedError(
      "Another Slipway server is using the database.",
      `Stop that server first. If its machine has crashed, the database releases its lock within ${MYSQL_IDLE_S} seconds.`,
    );
  }
  return ownerRow ?? claim(session, owner, run);
}

/** Lock names are server-wide and limited to 64 characters. */
export async function ownershipLockName(session: MysqlSession): Promise<string> {
  const { name } = await session.row("select database() as name");
  return `slipway-${createHash("sha256").update(String(name)).digest("base64url")}`;
}

/** Reads the owner row without changing anything. Returns undefined if the database is unclaimed and `owner` may claim it. */
export async function readDatabaseOwnerRow(
  session: MysqlSession,
  owner: DatabaseOwner,
): Promise<DatabaseOwnerRow | undefined> {
  const tables = (await session.run("show tables")).rows.flatMap((row) => Object.values(row));
  if (tables.length > 0 && !tables.includes(DB_OWNER_TABLE))
    throw dbRejectedError(
      "The database contains tables from another program.",
      "Slipway requires an empty, dedicated database.",
    );
  const row = tables.length === 0 ? {} : await session.row(`select * from ${DB_OWNER_TABLE}`);
  const { id = NO_DATABASE_OWNER, place, changes, writer } = row;
  if (id === owner.id) return { changes: Number(changes), writer: String(writer) };
  if (
    tables.includes(DB_REPLICAS_TABLE) &&
    (await session.row(`select id from ${DB_REPLICAS_TABLE}`))["id"] === id
  )
    throw dbRejectedError(
      "The database belongs to a replicated installation.",
      "To run one of its replicas, specify --shared-log. Otherwise, use a separate database.",
    );
  if (id !== NO_DATABASE_OWNER) {
    throw dbRejectedError(
      "The database belongs to another data directory.",
      `That directory was ${String(place)}. The database cannot be used without its engine data and secrets.key.`,
      "Specify that directory with --data, or use a separate database for this one. If that directory is lost, restore a backup.",
    );
  }
  if (owner.mayClaim) return undefined;
  throw dbRejectedError(
    "The database does not contain the data for this data directory.",
    "Specify the correct database. If it is lost, restore a backup into a new data directory.",
  );
}

async function claim(
  session: MysqlSession,
  { id, place }: DatabaseOwner,
  run: string,
): Promise<DatabaseOwnerRow> {
  await session.run(CREATE_OWNER_TABLE);
  await session.run(
    `replace into ${DB_OWNER_TABLE} (one, id, place, changes, writer) values (1, ?, ?, 0, ?)`,
    [id, place, run],
  );
  return { changes: 0, writer: run };
}

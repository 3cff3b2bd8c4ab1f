/**
 * Moves a data directory's rows from its SQLite file to MySQL, or back.
 *
 * Crash argument: the source is only read, and the target is refilled on each attempt. After every value has been compared,
 * a single rename in the data directory makes the target authoritative.
 */

import { rmSync } from "node:fs";
import { join } from "node:path";

import { sql } from "kysely";

import { replaceDbRows, copyDatabaseToSqlite, findDifferingTable } from "../../database/copy-rows.ts";
import { DatabaseError, dbRejectedError } from "../../database/database-error.ts";
import { SlipwayDb, openSqliteDialect } from "../../database/database.ts";
import { formatMysqlAddress, type MysqlAddress } from "../../database/mysql/address.ts";
import { NO_DATABASE_OWNER, DB_OWNER_TABLE } from "../../database/mysql/ownership.ts";
import type { DatabaseConfig } from "../config.ts";
import { lockDataDir } from "../data-lock.ts";
import {
  ensureDbOwnerIdentity,
  locateDatabase,
  markDatabaseAsMysql,
  switchSlipwayDbToSqlite,
  SLIPWAY_DB,
} from "./database-location.ts";
import { openMysql, openSlipwayDb } from "./open-database.ts";
import { requireUsableDataDir } from "./usable-data-dir.ts";

/**
 * Returns the number of rows moved, or undefined if they are already at the target. Throws `DatabaseError` or
 * `DataLockedError`.
 */
export async function moveRowsToOtherDb(
  config: DatabaseConfig,
  to: "mysql" | "sqlite",
): Promise<number | undefined> {
  const { dataDirectory: directory, database: address } = config;
  requireUsableDataDir(directory);
  if (locateDatabase(directory).kind === "nowhere") {
    const help =
      "A new data directory has nothing to move. It uses the database that is configured at its first start.";
    throw dbRejectedError(`${directory} has no database.`, help);
  }
  const lock = lockDataDir(directory, { pid: process.pid, startedAt: new Date().toISOString() });
  try {
    const { kind } = locateDatabase(directory);
    if (to === "sqlite" && kind === "sqlite") return undefined;
    if (address === undefined)
      throw dbRejectedError(
        'Specify the database with --database, SLIPWAY_DATABASE, or "database" in config.json.',
      );
    if (to === "sqlite") return await moveToSqlite(config);
    const count = kind === "sqlite" ? await moveToMysql(directory, address) : undefined;
    // Open the database as startup would. This verifies that it is the right one, and records its transaction count in the
    // directory.
    await (await openSlipwayDb(config)).close();
    return count;
  } catch (error) {
    if (error instanceof DatabaseError || !(error instanceof Error && "code" in error)) throw error;
    throw dbRejectedError(`The rows were not moved: ${error.message}`);
  } finally {
    lock.release();
  }
}

async function moveToMysql(directory: string, address: MysqlAddress): Promise<number> {
  await using target = await openMysql({ address, owner: ensureDbOwnerIdentity(directory) });
  const path = join(directory, SLIPWAY_DB);
  await using source = await SlipwayDb.open(openSqliteDialect(path));
  const count = await replaceDbRows(source.read, target.read);
  await requireEqual(source, target);
  await source.close();
  markDatabaseAsMysql(directory, formatMysqlAddress(address));
  removeCompanions(path);
  return count;
}

async function moveToSqlite(config: DatabaseConfig): Promise<number> {
  const { dataDirectory: directory } = config;
  await using source = await openSlipwayDb(config);
  const path = join(directory, `${SLIPWAY_DB}.back`);
  rmSync(path, { force: true });
  for (const each of [path, join(directory, SLIPWAY_DB)]) removeCompanions(each);
  const count = await copyDatabaseToSqlite(source.read, path);
  {
    await using target = await SlipwayDb.open(openSqliteDialect(path));
    await requireEqual(source, target);
  }
  switchSlipwayDbToSqlite(directory, path);
  // Release the MySQL database. Ignore errors, because the rows have already been moved back. After an error, the database
  // must be emptied manually before it can be used again.
  await sql`update ${sql.table(DB_OWNER_TABLE)} set id = ${NO_DATABASE_OWNER}`
    .execute(source.read)
    .catch(() => undefined);
  return count;
}

async function requireEqual(source: SlipwayDb, target: SlipwayDb): Promise<void> {
  const table = await findDifferingTable(source.read, target.read);
  if (table !== undefined)
    throw dbRejectedError(`The rows were not moved: the copy of table ${table} differs from the original.`);
}

/**
 * Removes the WAL and shared-memory files. SQLite leaves them if another program has the file open, and would apply them to
 * the next file with that name.
 */
function removeCompanions(path: string): void {
  for (const ending of ["-wal", "-shm"]) rmSync(`${path}${ending}`, { force: true });
}

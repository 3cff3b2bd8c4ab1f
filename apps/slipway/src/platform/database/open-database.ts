/** Opens a data directory's database, either SQLite or MySQL. The caller must hold the directory's lock. */

import { join } from "node:path";

import { DbAvailability } from "../../database/availability.ts";
import { replaceDbRows } from "../../database/copy-rows.ts";
import { DatabaseError, dbRejectedError } from "../../database/database-error.ts";
import { SlipwayDb, openSqliteDialect, type SlipwayDbOptions } from "../../database/database.ts";
import { formatMysqlAddress, type MysqlAddress } from "../../database/mysql/address.ts";
import type { MysqlOptions } from "../../database/mysql/connection.ts";
import { dataDirFlags, type DatabaseConfig } from "../config.ts";
import {
  ensureDbOwnerIdentity,
  locateDatabase,
  saveDbChangeCount,
  markDatabaseAsMysql,
  readDbOwner,
  requireDbMatchesDataDir,
  SLIPWAY_DB,
  type DatabaseLocation,
} from "./database-location.ts";

export interface DbOutageOptions {
  readonly onWarning: (message: string) => void;
  /** Called with each new reason for a database outage, and with undefined when the database is back. */
  readonly onDatabase?: (reason: string | undefined) => void;
}

/** Opens the database. With `waiting`, statements wait during an outage. Otherwise they throw `DatabaseError`. */
export async function openSlipwayDb(config: DatabaseConfig, waiting?: DbOutageOptions): Promise<SlipwayDb> {
  const { dataDirectory: directory, database: address } = config;
  const found = requireMatchingDbKind(config);
  if (address === undefined) return SlipwayDb.open(openSqliteDialect(join(directory, SLIPWAY_DB)));
  if (address.warning !== undefined) waiting?.onWarning(`${address.warning}.`);
  const availability = new DbAvailability();
  const onWait = waiting === undefined ? {} : { onWait: outageReporter(address, availability, waiting) };
  if (found.kind !== "mysql") {
    // Clear the database. It may hold stale rows from before an earlier `move-rows`.
    await using taken = await openMysql({ address, owner: ensureDbOwnerIdentity(directory), ...onWait });
    await using none = await SlipwayDb.open(openSqliteDialect(":memory:"));
    await replaceDbRows(none.read, taken.read);
  }
  const formatted = formatMysqlAddress(address);
  const onOpen = (changes: number): void => {
    requireDbMatchesDataDir(directory, changes);
    if (found.kind !== "mysql" || found.address !== formatted) markDatabaseAsMysql(directory, formatted);
    saveDbChangeCount(directory, changes);
  };
  const onCommit = (changes: number): void => {
    try {
      saveDbChangeCount(directory, changes);
    } catch (error) {
      // The commit has succeeded, so do not report a failure to its caller.
      waiting?.onWarning(`Could not record a database change in the data directory: ${String(error)}`);
    }
  };
  return openMysql({ address, owner: readDbOwner(directory), onOpen, onCommit, ...onWait }, { availability });
}

/** Throws unless the settings select the kind of database that holds the rows. */
export function requireMatchingDbKind(config: DatabaseConfig): DatabaseLocation {
  const { dataDirectory, database } = config;
  const found = locateDatabase(dataDirectory);
  const flags = `${dataDirFlags(config)} --database URL`;
  if (found.kind === "mysql" && database === undefined) {
    throw dbRejectedError(
      `${dataDirectory} stores its rows in ${found.address}, but no database is configured.`,
      'Specify it with --database, SLIPWAY_DATABASE, or "database" in config.json.',
      `To stop using it, first move the rows back to SQLite: slipway move-rows sqlite${flags}`,
    );
  }
  if (found.kind === "sqlite" && database !== undefined) {
    throw dbRejectedError(
      `${dataDirectory} stores its rows in the file ${SLIPWAY_DB}, not in ${formatMysqlAddress(database)}.`,
      `Remove the database setting, or move the rows first: slipway move-rows mysql${flags}`,
    );
  }
  return found;
}

export async function openMysql(options: MysqlOptions, dbOptions?: SlipwayDbOptions): Promise<SlipwayDb> {
  const { mysqlDialect } = await import("../../database/mysql/dialect.ts");
  try {
    return await SlipwayDb.open(mysqlDialect(options), dbOptions);
  } catch (error) {
    if (!(error instanceof DatabaseError)) throw error;
    throw new DatabaseError(error.code, `${formatMysqlAddress(options.address)}: ${error.message}`);
  }
}

/** Returns the outage callback. It reports each reason only once. */
export function outageReporter(
  address: MysqlAddress,
  availability: DbAvailability,
  { onWarning, onDatabase }: DbOutageOptions,
) {
  const formatted = formatMysqlAddress(address);
  return (problem?: DatabaseError): void => {
    const isNew = problem?.reason !== availability.reason;
    if (problem === undefined) availability.found();
    else availability.lost(problem.reason);
    if (!isNew) return;
    onDatabase?.(problem?.reason);
    if (problem === undefined) onWarning(`${formatted}: The database is available again.`);
    else
      onWarning(
        `${formatted}: ${problem.message.replaceAll("\n", " ")} Slipway is waiting for the database.`,
      );
  };
}

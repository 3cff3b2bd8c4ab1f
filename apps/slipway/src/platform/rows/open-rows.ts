/** Opens a data directory's database, either SQLite or MySQL. The caller must hold the directory's lock. */

import { join } from "node:path";

import { copyRows } from "../../database/copy-rows.ts";
import { DatabaseError, refused } from "../../database/database-error.ts";
import { Database, sqliteDialect } from "../../database/database.ts";
import { shownAddress, type MysqlAddress } from "../../database/mysql/address.ts";
import type { LinkOptions } from "../../database/mysql/link.ts";
import { Presence } from "../../database/presence.ts";
import { commandFlags, type RowsConfig } from "../config.ts";
import {
  claimantOf,
  findRows,
  noteChanges,
  noteMysql,
  ownerOf,
  requireSameMoment,
  ROWS,
  type Whereabouts,
} from "./whereabouts.ts";

export interface Waiting {
  readonly onWarning: (message: string) => void;
  /** Called with each new reason for a database outage, and with undefined when the database is back. */
  readonly onDatabase?: (reason: string | undefined) => void;
}

/** Opens the database. With `waiting`, statements wait during an outage. Otherwise they throw `DatabaseError`. */
export async function openRows(config: RowsConfig, waiting?: Waiting): Promise<Database> {
  const { dataDirectory: directory, database: address } = config;
  const found = requireRightKind(config);
  if (address === undefined) return Database.open(sqliteDialect(join(directory, ROWS)));
  const presence = new Presence();
  const onWait = waiting === undefined ? {} : { onWait: teller(address, presence, waiting) };
  if (found.kind !== "mysql") {
    // Clear the database. It may hold stale rows from before an earlier `move-rows`.
    await using taken = await openMysql({ address, owner: claimantOf(directory), ...onWait });
    await using none = await Database.open(sqliteDialect(":memory:"));
    await copyRows(none.read, taken.read);
  }
  const shown = shownAddress(address);
  const onOpen = (changes: number): void => {
    requireSameMoment(directory, changes);
    if (found.kind !== "mysql" || found.address !== shown) noteMysql(directory, shown);
    noteChanges(directory, changes);
  };
  const onCommit = (changes: number): void => {
    try {
      noteChanges(directory, changes);
    } catch (error) {
      // The commit has succeeded, so do not report a failure to its caller.
      waiting?.onWarning(`Could not record a database change in the data directory: ${String(error)}`);
    }
  };
  return openMysql({ address, owner: ownerOf(directory), onOpen, onCommit, ...onWait }, presence);
}

/** Throws unless the settings select the kind of database that holds the rows. */
export function requireRightKind(config: RowsConfig): Whereabouts {
  const { dataDirectory, database } = config;
  const found = findRows(dataDirectory);
  const flags = `${commandFlags(config)} --database URL`;
  if (found.kind === "mysql" && database === undefined) {
    throw refused(
      `${dataDirectory} stores its rows in ${found.address}, but no database is configured.`,
      'Specify it with --database, SLIPWAY_DATABASE, or "database" in config.json.',
      `To stop using it, first move the rows back to SQLite: slipway move-rows sqlite${flags}`,
    );
  }
  if (found.kind === "sqlite" && database !== undefined) {
    throw refused(
      `${dataDirectory} stores its rows in the file ${ROWS}, not in ${shownAddress(database)}.`,
      `Remove the database setting, or move the rows first: slipway move-rows mysql${flags}`,
    );
  }
  return found;
}

export async function openMysql(options: LinkOptions, presence?: Presence): Promise<Database> {
  const { mysqlDialect } = await import("../../database/mysql/dialect.ts");
  try {
    return await Database.open(mysqlDialect(options), presence);
  } catch (error) {
    if (!(error instanceof DatabaseError)) throw error;
    throw new DatabaseError(error.code, `${shownAddress(options.address)}: ${error.message}`);
  }
}

/** Returns the outage callback. It reports each reason only once. */
function teller(address: MysqlAddress, presence: Presence, { onWarning, onDatabase }: Waiting) {
  const shown = shownAddress(address);
  return (trouble?: DatabaseError): void => {
    const isNew = trouble?.reason !== presence.reason;
    if (trouble === undefined) presence.found();
    else presence.lost(trouble.reason);
    if (!isNew) return;
    onDatabase?.(trouble?.reason);
    if (trouble === undefined) onWarning(`${shown}: The database is available again.`);
    else onWarning(`${shown}: ${trouble.message.replaceAll("\n", " ")} Slipway is waiting for the database.`);
  };
}

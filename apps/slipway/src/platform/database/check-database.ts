import { formatMysqlAddress } from "../../database/mysql/address.ts";
import { readDatabaseOwnerRow } from "../../database/mysql/ownership.ts";
import { toDatabaseError } from "../../database/mysql/server-errors.ts";
import { MysqlSession } from "../../database/mysql/session.ts";
import { errorSummary } from "../../model/error-messages.ts";
import type { DatabaseConfig } from "../config.ts";
import { peekDbOwnerIdentity, readDbOwner, requireDbMatchesDataDir } from "./database-location.ts";
import { requireMatchingDbKind } from "./open-database.ts";

/** Checks whether Slipway would be able to open its MySQL database at startup. Changes nothing and takes no lock. */
export async function checkDatabase(
  config: DatabaseConfig,
  isRunning: boolean,
): Promise<{ readonly isFine: boolean; readonly text: string }> {
  const { dataDirectory, database: address } = config;
  let session: MysqlSession | undefined;
  try {
    const isNew = requireMatchingDbKind(config).kind === "nowhere";
    if (address === undefined) return { isFine: true, text: "is a file in the data directory" };
    session = new MysqlSession(address);
    await session.begin();
    const owner = isNew ? peekDbOwnerIdentity(dataDirectory) : readDbOwner(dataDirectory);
    const ownerRow = await readDatabaseOwnerRow(session, owner);
    if (ownerRow !== undefined && !isRunning) requireDbMatchesDataDir(dataDirectory, ownerRow.changes);
    const state = isNew ? "is unused" : "contains Slipway's data";
    return {
      isFine: true,
      text: `${formatMysqlAddress(address)} ${state}: ${session.version}, TLS ${address.tls}`,
    };
  } catch (error) {
    const text = (toDatabaseError(error)?.message ?? errorSummary(error)).replaceAll("\n", " ");
    return { isFine: false, text: session && address ? `${formatMysqlAddress(address)}: ${text}` : text };
  } finally {
    await session?.end();
  }
}

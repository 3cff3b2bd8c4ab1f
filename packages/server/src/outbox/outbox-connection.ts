/** A connection to an outbox database. It opens on demand and reopens after a failure. This file also loads the drivers. */

import { existsSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";

import { HoldfastError, describeError } from "@holdfast/protocol";

import { mysqlConnection } from "./mysql-connection.ts";
import { invalidOutbox, type OutboxAddress } from "./outbox-address.ts";

export type OutboxConnection = {
  /** A warning about the address. */
  readonly warning?: string | undefined;
  /** Runs and commits one statement. Rejects if there is no response within a few seconds. */
  query(text: string): Promise<ReadonlyArray<readonly unknown[]>>;
  close(): Promise<void>;
};

const RESPONSE_MS = 10_000;

/** Rejects with `config-invalid` if the address is invalid or the driver is missing. Does not contact the database. */
export async function outboxConnection({ dialect, url }: OutboxAddress): Promise<OutboxConnection> {
  try {
    if (dialect === "sqlite") return sqliteConnection(url.replace(/^sqlite:(\/\/)?/i, ""));
    return await (dialect === "postgres" ? postgresConnection(url) : mysqlConnection(url, RESPONSE_MS));
  } catch (error) {
    if (error instanceof HoldfastError) throw error;
    if ((error as NodeJS.ErrnoException).code !== "ERR_MODULE_NOT_FOUND")
      throw invalidOutbox(`outbox.url cannot be used: ${describeError(error)}`);
    const driver = dialect === "postgres" ? "pg" : "mysql2";
    throw invalidOutbox("The database driver for outbox.url is not installed", `Run: npm install ${driver}`);
  }
}

async function postgresConnection(url: string): Promise<OutboxConnection> {
  const connection = await (await import("@holdfast/log-postgres")).openPostgresConnection(url);
  return {
    query: (text) => connection.query(text, [], RESPONSE_MS),
    close: () => connection.close(),
  };
}

/**
 * Creates a SQLite connection. It never waits for a lock, because that would block the engine's thread. If the file is
 * locked, the statement fails and is retried later.
 */
function sqliteConnection(path: string): OutboxConnection {
  let db: DatabaseSync | undefined;
  let isClosed = false;
  return {
    async query(text) {
      if (isClosed) throw new Error("The connection is closed");
      // Require the file to exist. Otherwise a mistyped path would create an empty database, and the real rows would never
      // be processed.
      if (db === undefined && !existsSync(path)) throw new Error(`the file ${path} does not exist`);
      if (db === undefined) {
        db = new DatabaseSync(path, { returnArrays: true });
        // Otherwise a power failure on macOS can bring back rows whose deletion was committed.
        db.exec("PRAGMA fullfsync = ON");
      }
      return db.prepare(text).all() as unknown as unknown[][];
    },
    async close() {
      isClosed = true;
      if (db?.isOpen === true) db.close();
    },
  };
}

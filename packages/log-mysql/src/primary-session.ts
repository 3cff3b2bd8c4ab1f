/** A session with a database server that was usable when the session began. It confirms that statements are replicated. */

import type { ResultSetHeader } from "mysql2/promise";

import type { Server } from "./address.ts";
import { UnavailableError } from "./errors.ts";
import {
  cautionOf,
  hasWaited,
  isUnchanged,
  NoReplicaError,
  ReadOnlyError,
  requireUsable,
  SHOW_SETTINGS,
  SHOW_STATUS,
  variablesOf,
  type Variables,
} from "./replication.ts";
import { openSession, type Driver, type Session } from "./session.ts";

export type Value = string | number | Uint8Array | null;
/** Column values by position. */
export type Row = readonly unknown[];

export type SessionOptions = {
  readonly driver: Driver;
  /** Whether a server without semi-synchronous replication is rejected. */
  readonly needsReplica: boolean;
  /** A statement that always changes one row, unless the server is read-only. */
  readonly proof: string;
  /** Receives the current warning whenever the server's settings are read. */
  readonly onCaution: (caution: string | undefined) => void;
};

/** An SQL condition. A user with administrative privileges could otherwise write to a primary that was demoted. */
export const IS_WRITABLE = "CAST(@@global.read_only AS CHAR) IN ('0', 'OFF')";

/** The settings that every statement needs, regardless of the defaults of the server. */
const SETTINGS = [
  // Avoids gap locks, on which competing writers would deadlock.
  "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED, READ WRITE",
  // Each statement is a transaction, so a client that freezes holds no lock. A lock wait fails before the request times out.
  `SET SESSION autocommit = 1, innodb_lock_wait_timeout = 3, lock_wait_timeout = 3, unique_checks = 1,
    sql_mode = 'STRICT_ALL_TABLES,NO_ENGINE_SUBSTITUTION', sql_safe_updates = 0, sql_big_selects = 1,
    sql_select_limit = 1000000 /*M! , max_statement_time = 0 */`,
];
/** The number of proofs after which a server whose replication status keeps changing is given up. */
const PROOFS_MAX = 4;

export class PrimarySession {
  readonly #options: SessionOptions;
  readonly #session: Session;
  /** The last reading of the status. The server was usable with this status. */
  #status: Variables = new Map();
  /** Whether semi-synchronous replication is enabled. It is read again whenever the status changes. */
  #isSemiSync = true;

  /** Begins to connect. Call `begin` before any other method. */
  constructor(options: SessionOptions, server: Server) {
    this.#options = options;
    // The caller has its own timeouts. Without FOUND_ROWS, only a row that changes counts as affected.
    this.#session = openSession(options.driver, server, {
      connectTimeout: 0,
      flags: ["-FOUND_ROWS", "-LOCAL_FILES"],
    });
  }

  get localAddress(): string | undefined {
    return this.#session.socket.localAddress;
  }

  get isClosed(): boolean {
    return this.#session.socket.destroyed;
  }

  /** Rejects, without writing anything, if the server is not usable. */
  async begin(): Promise<void> {
    const connection = await this.#session.connection;
    for (const statement of SETTINGS) await connection.query(statement);
    await this.#inspect(await this.#show(SHOW_STATUS));
  }

  /** The rows may not have reached a replica. */
  async select(sql: string, values: readonly Value[]): Promise<readonly Row[]> {
    return (await this.#execute(sql, values)) as Row[];
  }

  /** Returns the number of affected rows, once the statement and everything that it has seen would survive a failover. */
  async write(sql: string, values: readonly Value[]): Promise<number> {
    const { affectedRows } = (await this.#execute(sql, values)) as ResultSetHeader;
    if (affectedRows === 0 || !(await this.#isConfirmed())) await this.prove();
    return affectedRows;
  }

  /** Creates a table without waiting for its confirmation, because the proof needs the tables. */
  async define(sql: string): Promise<void> {
    await (await this.#session.connection).query(sql);
  }

  /**
   * Resolves once everything that this session has seen would survive a failover. This also proves that the server was still
   * the primary.
   *
   * A proof that is waiting for a replica keeps its row locked, even after its connection has closed. Later proofs therefore
   * fail on that lock, and retries cannot use up the server's connections.
   */
  async prove(): Promise<void> {
    for (let proofs = 0; proofs < PROOFS_MAX; proofs++) {
      const { affectedRows } = (await this.#execute(this.#options.proof, [])) as ResultSetHeader;
      if (affectedRows === 0) throw new ReadOnlyError();
      if (await this.#isConfirmed()) return;
    }
    if (this.#status.get("status") !== "ON") throw new NoReplicaError();
    throw new UnavailableError(
      "MySQL does not confirm that a replica has received the log. Check that the binary log includes the log's database",
    );
  }

  close(): void {
    this.#session.socket.destroy();
  }

  /** Returns true if a replica has acknowledged the last commit, or does not have to. Rejects if the server is no longer usable. */
  async #isConfirmed(): Promise<boolean> {
    const [before, after] = [this.#status, await this.#show(SHOW_STATUS)];
    if (!isUnchanged(before, after)) {
      await this.#inspect(after);
      return false;
    }
    this.#status = after;
    return !this.#isSemiSync || hasWaited(before, after);
  }

  async #inspect(status: Variables): Promise<void> {
    const settings = await this.#show(SHOW_SETTINGS);
    requireUsable(status, settings, this.#options.needsReplica);
    this.#status = status;
    this.#isSemiSync = settings.get("enabled") === "ON";
    this.#options.onCaution(cautionOf(settings));
  }

  async #show(sql: string): Promise<Variables> {
    const [rows] = await (await this.#session.connection).query(sql);
    return variablesOf(rows as unknown as Row[]);
  }

  async #execute(sql: string, values: readonly Value[]): Promise<unknown> {
    const connection = await this.#session.connection;
    const sent = values.map((value) =>
      value instanceof Uint8Array ? Buffer.from(value.buffer, value.byteOffset, value.length) : value,
    );
    return (await connection.execute(sql, sent))[0];
  }
}

/**
 * Gives an elected replica exclusive use of the database, without waiting for a predecessor that is frozen or gone.
 *
 * A leader first announces its term. Only single statements write that row, so a frozen client never holds its lock. The
 * leader then ends the session that holds the named lock, which rolls back any open transaction, and stores a new epoch in the
 * owner row. Every commit requires that epoch.
 */

import { dbRejectedError } from "../database-error.ts";
import { DB_OWNER_TABLE, DB_REPLICAS_TABLE, ownershipLockName, type DatabaseOwnerRow } from "./ownership.ts";
import { dbUnavailableError } from "./server-errors.ts";
import type { MysqlRow, MysqlSession } from "./session.ts";

const LOCK_WAIT_S = 1;

export interface LeaderFenceOptions {
  readonly installation: string;
  /** The election's number, which increases within one shared log. */
  readonly term: number;
  readonly logId: string;
  /** The URL of this replica's API. */
  readonly address: string;
  readonly onDeposed: () => void;
}

export class LeaderFence {
  readonly #options: LeaderFenceOptions;
  #epoch = 0;

  constructor(options: LeaderFenceOptions) {
    this.#options = options;
  }

  /** Known after the first `lock`. Unlike the term, it also increases when the databases are restored or the log is replaced. */
  get epoch(): number {
    return this.#epoch;
  }

  /** Replaces `lockMysqlOwnership`, with the same guarantee about earlier sessions. */
  async lock(session: MysqlSession): Promise<DatabaseOwnerRow> {
    const { installation, term, logId, address } = this.#options;
    await session.run(
      `update ${DB_REPLICAS_TABLE} set term = ?, log_id = ?, address = ? where id = ? and term <= ?`,
      [term, logId, address, installation, term],
    );
    const lock = await ownershipLockName(session);
    // Read the holder before the term. A successor announces its term before it locks, so this holder is not a successor, no
    // matter how late the `kill` arrives.
    const { holder } = await session.row("select is_used_lock(?) as holder", [lock]);
    await this.confirm((text) => session.row(text));
    // The session may have just ended. If it belongs to another user, it ends at the server's idle timeout.
    if (typeof holder === "number") await session.run(`kill ${holder}`).catch(() => undefined);
    const { locked } = await session.row("select get_lock(?, ?) as locked", [lock, LOCK_WAIT_S]);
    if (locked !== 1) throw dbUnavailableError("the session of the previous leader has not ended");
    await this.confirm((text) => session.row(text));
    const row = await session.row(`select *, unix_timestamp() as now from ${DB_OWNER_TABLE} for update`);
    this.#epoch ||= Math.max(Number(row["epoch"]) + 1, 1_000 * Number(row["now"]));
    await session.run(`update ${DB_OWNER_TABLE} set epoch = greatest(epoch, ?)`, [this.#epoch]);
    return { changes: Number(row["changes"]), writer: String(row["writer"]) };
  }

  /** Throws if a successor has announced its term. */
  async confirm(readRow: (text: string) => Promise<MysqlRow | undefined>): Promise<void> {
    const { installation, term, onDeposed } = this.#options;
    const row = await readRow(`select id, term from ${DB_REPLICAS_TABLE}`);
    if (row?.["id"] === installation && Number(row["term"]) === term) return;
    onDeposed();
    throw dbRejectedError("Another replica has taken over the database.");
  }
}

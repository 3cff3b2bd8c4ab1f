/**
 * Manages the `holdfast_transactions` table in the user's database. Each row is a ticket, which grants the right to commit
 * one transaction. A ticket is either open (no result) or committed (it has the result). A ticket without a row cannot be
 * used, and its random id is never reused, so deleting a row never lets a late execution repeat the work.
 *
 * The journal records a ticket as `ID@SCHEMA`, and every statement names that schema. A session with a tenant's search path
 * would otherwise read another table, miss a committed row, and repeat the work. Tickets from SQLite and from older SDKs
 * have no schema.
 *
 * Statements use no parameters, because the parameter syntax differs between drivers. Their only values are validated ids
 * and base64.
 */
import { decodeBase64, encodeBase64 } from "@holdfast/protocol";

import { UsageError } from "../errors.ts";
import { errorString } from "../replay/error-conversion.ts";
import { firstRow, type DatabaseAdapter } from "./database.ts";
import { cachedDbDefaults, quoteSqlName, readDbDefaults, TX_TICKET_TABLE } from "./db-session-settings.ts";

const COLUMNS = {
  postgres: `(id varchar(36) PRIMARY KEY, created_ms bigint NOT NULL, result text)`,
  mysql: `(id varchar(36) PRIMARY KEY, created_ms bigint NOT NULL, result longtext) ENGINE=InnoDB`,
  sqlite: `(id text PRIMARY KEY, created_ms integer NOT NULL, result text)`,
} as const;

const TICKET = /^[0-9a-f-]{36}(?:@.+)?$/s;
const ID_LENGTH = 36;
/** The prefixes of the `result` column while a transaction holds the ticket, and after it has stored its result. */
const [TAKEN, RESULT] = ["!", "="];
/** The `result` of a row that `upsertPrefix` inserted because the ticket did not exist. */
const GONE = "-";
/**
 * The age after which an open ticket is deleted. Such a ticket was most likely left behind by a crash or a kill. If a step
 * still needs the ticket, the step issues a new one.
 */
const OPEN_MS_MAX = 30 * 86_400_000;
/** Ids with this prefix (1 in 256) trigger the deletion of old open tickets. */
const SWEEPS = "00";
const IDS_PER_STATEMENT = 500;

export type CommitTicketState =
  | { readonly kind: "gone" | "open" }
  | { readonly kind: "taken"; readonly mark: string }
  | { readonly kind: "committed"; readonly result: Uint8Array };

const known = new WeakMap<object, CommitTicketTable>();

export class CommitTicketTable {
  readonly db: DatabaseAdapter<unknown>;
  /** Tickets whose results the engine has recorded, and whose rows may still exist. */
  readonly #recorded = new Set<string>();
  /** The latest round of deletes. Rounds run sequentially, and each deletes the tickets that are pending when it starts. */
  #round: Promise<void> = Promise.resolve();
  #hasRoundStarted = true;

  private constructor(db: DatabaseAdapter<unknown>) {
    this.db = db;
  }

  static of(db: DatabaseAdapter<unknown>): CommitTicketTable {
    let tickets = known.get(db);
    if (tickets === undefined) known.set(db, (tickets = new CommitTicketTable(db)));
    return tickets;
  }

  /**
   * Inserts an open ticket. Creates the table only if the insert fails, because the database user may lack the privilege to
   * create tables.
   */
  async issue(): Promise<string> {
    const ticket = await this.#insert().catch(async () => {
      await readDbDefaults(this.db);
      const table = await this.#table();
      const create = `CREATE TABLE IF NOT EXISTS ${table} ${COLUMNS[this.db.dialect]}`;
      const notCreated = await this.db.query(create).then(() => undefined, errorString);
      return await this.#insert().catch((error: unknown) => {
        if (notCreated === undefined || notCreated === errorString(error)) throw error;
        throw new Error(
          `${errorString(error)}; creating the table ${TX_TICKET_TABLE} also failed: ${notCreated}`,
          {
            cause: error,
          },
        );
      });
    });
    if (ticket.startsWith(SWEEPS)) this.#sweep().catch(ignoreDeleteError);
    return ticket;
  }

  async #insert(): Promise<string> {
    const { home } = await cachedDbDefaults(this.db);
    const ticket = crypto.randomUUID() + (home === null ? "" : `@${home}`);
    const row = `('${ticketId(ticket)}', ${Date.now()})`;
    await this.db.query(`INSERT INTO ${await this.#table(ticket)} (id, created_ms) VALUES ${row}`);
    return ticket;
  }

  /** Returns the qualified name of the table that contains this ticket, or of the pool's own table. */
  async #table(ticket = ""): Promise<string> {
    const schema = ticketSchema(ticket) ?? (await cachedDbDefaults(this.db)).home;
    return schema === null ? TX_TICKET_TABLE : `${quoteSqlName(this.db, schema)}.${TX_TICKET_TABLE}`;
  }

  /**
   * Deletes expired open tickets. Selects their ids first, because a DELETE with the same condition would lock every row in
   * MySQL.
   */
  async #sweep(): Promise<void> {
    const table = await this.#table();
    const old = `result IS NULL AND created_ms < ${Date.now() - OPEN_MS_MAX}`;
    const rows = await this.db.query(`SELECT id FROM ${table} WHERE ${old} LIMIT ${IDS_PER_STATEMENT}`);
    const ids = rows.map((row) => (row as { readonly id: string }).id);
    if (ids.length > 0) await this.db.query(`${this.#delete(table, ids)} AND result IS NULL`);
  }

  /**
   * Acquires an open ticket for `tx`, waiting while another transaction holds it. The state is "open" if `tx` now holds the
   * ticket, and the returned mark must then be passed to `store`. If the state is "gone", `tx` must be rolled back.
   */
  async take(
    ticket: string,
    tx: unknown,
  ): Promise<{ readonly state: CommitTicketState; readonly mark: string }> {
    const table = await this.#table(ticket);
    const mark = TAKEN + crypto.randomUUID();
    let state: CommitTicketState;
    if (this.db.dialect === "postgres") {
      const text = `${upsertPrefix(table, ticket)} SET result = coalesce(old_row.result, '${mark}') RETURNING result`;
      state = toState(await this.db.query(text, tx));
    } else {
      await this.db.query(
        `UPDATE ${table} SET result = '${mark}' WHERE ${matchesTicket(ticket)} AND result IS NULL`,
        tx,
      );
      state = await this.read(ticket, tx);
    }
    return { state: state.kind === "taken" && state.mark === mark ? { kind: "open" } : state, mark };
  }

  /**
   * Stores the result in the ticket's row. Returns false if the row no longer has the mark, which means that the transaction
   * was rolled back while its function was running.
   */
  async store(ticket: string, mark: string, result: Uint8Array, tx: unknown): Promise<boolean> {
    const table = await this.#table(ticket);
    const set = `SET result = '${RESULT}${encodeBase64(result)}'`;
    if (this.db.dialect === "postgres") {
      const text = `${upsertPrefix(table, ticket)} ${set} WHERE old_row.result = '${mark}' RETURNING left(result, 1) AS result`;
      return toState(await this.db.query(text, tx)).kind === "committed";
    }
    const mine = `${matchesTicket(ticket)} AND result = '${mark}'`;
    if ((await this.db.query(`SELECT id FROM ${table} WHERE ${mine}`, tx)).length === 0) return false;
    await this.db.query(`UPDATE ${table} ${set} WHERE ${mine}`, tx);
    return true;
  }

  /**
   * Returns the ticket's state. Inside a transaction, the read locks the row, which makes it see changes that were committed
   * after the transaction began.
   */
  async read(ticket: string, tx?: unknown): Promise<CommitTicketState> {
    const lock = tx === undefined || this.db.dialect === "sqlite" ? "" : " FOR UPDATE";
    const text = `SELECT result FROM ${await this.#table(ticket)} WHERE ${matchesTicket(ticket)}${lock}`;
    return toState(await this.db.query(text, tx));
  }

  /** Deletes the ticket as part of the undo transaction `tx`, and returns its previous state. */
  async revoke(ticket: string, tx: unknown): Promise<CommitTicketState> {
    const state = await this.read(ticket, tx);
    if (state.kind !== "gone") await this.db.query(this.#delete(await this.#table(ticket), [ticket]), tx);
    return state;
  }

  /**
   * Deletes the ticket if it is open, waiting for any transaction that holds it. Afterwards, the ticket is either committed
   * or can never be committed.
   */
  async close(ticket: string): Promise<void> {
    await this.db.query(`${this.#delete(await this.#table(ticket), [ticket])} AND result IS NULL`);
  }

  /**
   * Deletes a ticket whose result the engine has recorded. Never rejects. After a failure, the row is deleted in the next
   * round.
   */
  forget(ticket: string): Promise<void> {
    this.#recorded.add(ticket);
    if (this.#hasRoundStarted)
      this.#round = this.#round.then(() => this.#deleteRecorded()).catch(ignoreDeleteError);
    this.#hasRoundStarted = false;
    return this.#round;
  }

  async #deleteRecorded(): Promise<void> {
    this.#hasRoundStarted = true;
    // A schema that has been dropped must not prevent the deletions in the others.
    const all = [...this.#recorded];
    const deleteIn = (schema: string | undefined): Promise<void> =>
      this.#deleteAll(all.filter((ticket) => ticketSchema(ticket) === schema));
    await Promise.allSettled(Array.from(new Set(all.map(ticketSchema)), deleteIn));
  }

  async #deleteAll(all: string[]): Promise<void> {
    const table = await this.#table(all[0]);
    while (all.length > 0) {
      const tickets = all.splice(0, IDS_PER_STATEMENT);
      await this.db.query(this.#delete(table, tickets));
      for (const ticket of tickets) this.#recorded.delete(ticket);
    }
  }

  #delete(table: string, tickets: readonly string[]): string {
    return deleteByIdsSql(this.db, table, tickets.map(ticketId));
  }
}

/**
 * Returns a DELETE statement for validated ids. For MySQL and MariaDB it forces the primary key, because they may scan a
 * small table when given a list of ids. The scan would wait for every open transaction and block new ones.
 */
export function deleteByIdsSql(db: DatabaseAdapter<unknown>, table: string, ids: readonly string[]): string {
  if (db.dialect !== "mysql" || ids.length === 1)
    return `DELETE FROM ${table} WHERE id IN ('${ids.join("', '")}')`;
  const requested = ids.map((id) => `SELECT _binary'${id}' AS id`).join(" UNION ALL ");
  return `DELETE ${table} FROM (${requested}) w STRAIGHT_JOIN ${table} FORCE INDEX (PRIMARY) WHERE ${table}.id = w.id`;
}

/**
 * Returns the start of an upsert that makes PostgreSQL update the ticket's row by its primary key. On a table this small, a
 * plain UPDATE uses a sequential scan, which causes serialization failures between unrelated transactions.
 */
function upsertPrefix(table: string, ticket: string): string {
  const row = `('${ticketId(ticket)}', 0, '${GONE}')`;
  return `INSERT INTO ${table} AS old_row (id, created_ms, result) VALUES ${row} ON CONFLICT (id) DO UPDATE`;
}

function toState(rows: readonly unknown[]): CommitTicketState {
  const { result: text } = (firstRow(rows) ?? { result: GONE }) as { readonly result?: unknown };
  if (text === GONE) return { kind: "gone" };
  if (text === null) return { kind: "open" };
  if (typeof text === "string" && text.startsWith(TAKEN)) return { kind: "taken", mark: text };
  const result =
    typeof text === "string" && text.startsWith(RESULT) ? decodeBase64(text.slice(RESULT.length)) : undefined;
  if (result !== undefined) return { kind: "committed", result };
  throw new UsageError(`A row in ${TX_TICKET_TABLE} has an invalid value in its "result" column.`);
}

export function ignoreDeleteError(): void {
  // Ignore the error, because a leftover row is harmless.
}

/** Validates a ticket from the journal, because operators can set any result for a step. */
export function requireValidTicket(ticket: unknown): string {
  if (typeof ticket === "string" && TICKET.test(ticket)) return ticket;
  throw new UsageError(
    "The recorded ticket of a transaction does not begin with a UUID. Restart from the command before it.",
  );
}

export function ticketId(ticket: string): string {
  return requireValidTicket(ticket).slice(0, ID_LENGTH);
}

function ticketSchema(ticket: string): string | undefined {
  return ticket.length > ID_LENGTH ? ticket.slice(ID_LENGTH + 1) : undefined;
}

function matchesTicket(ticket: string): string {
  return `id IN ('${ticketId(ticket)}')`;
}

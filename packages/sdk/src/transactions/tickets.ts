/**
 * The table `holdfast_transactions` in the user's database. A row is a ticket: the right to commit one transaction. It is open
 * (no result), or committed (it has the result). A ticket without a row cannot be used, and its random id never comes again. So
 * deleting a row lets no late execution do the work a second time.
 *
 * Statements have no parameters, which every driver writes in its own way. Their only values are checked ids and base64.
 */
import { decodeBase64, encodeBase64 } from "@holdfast/protocol";

import { UsageError } from "../errors.ts";
import { messageOf } from "../replay/failure.ts";
import type { DatabaseAdapter } from "./database.ts";

const TABLE = "holdfast_transactions";

const CREATE_TABLE = {
  postgres: `CREATE TABLE IF NOT EXISTS ${TABLE} (id varchar(36) PRIMARY KEY, created_ms bigint NOT NULL, result text)`,
  mysql: `CREATE TABLE IF NOT EXISTS ${TABLE} (id varchar(36) PRIMARY KEY, created_ms bigint NOT NULL, result longtext) ENGINE=InnoDB`,
  sqlite: `CREATE TABLE IF NOT EXISTS ${TABLE} (id text PRIMARY KEY, created_ms integer NOT NULL, result text)`,
} as const;

const ID = /^[0-9a-f-]{36}$/;
/** Begins the column `result` while a transaction has the ticket, and once it has its result. */
const [TAKEN, RESULT] = ["!", "="];
/** In a row that only `byKey` has inserted. */
const GONE = "-";
/** An open ticket of this age was most likely left by a crash or a kill. If not, its step takes a new one. */
const OPEN_MS_MAX = 30 * 86_400_000;
/** Whoever gets an id that begins like this, one in 256, deletes old open tickets. */
const SWEEPS = "00";
const IDS_PER_STATEMENT = 500;

export type TicketState =
  | { readonly kind: "gone" | "open" }
  | { readonly kind: "taken"; readonly mark: string }
  | { readonly kind: "committed"; readonly result: Uint8Array };

const known = new WeakMap<object, Tickets>();

export class Tickets {
  readonly db: DatabaseAdapter<unknown>;
  /** Tickets whose results the engine has, and whose rows may still be there. */
  readonly #recorded = new Set<string>();
  /** The newest round of deletes. Rounds take turns, and each takes the tickets that are there when it begins. */
  #round: Promise<void> = Promise.resolve();
  #hasRoundBegun = true;

  private constructor(db: DatabaseAdapter<unknown>) {
    this.db = db;
  }

  static of(db: DatabaseAdapter<unknown>): Tickets {
    let tickets = known.get(db);
    if (tickets === undefined) known.set(db, (tickets = new Tickets(db)));
    return tickets;
  }

  /** Inserts an open ticket. Creates the table only if that fails, because the user may lack the right to. */
  async issue(): Promise<string> {
    const id = await this.#insert().catch(async () => {
      const notCreated = await this.db.query(CREATE_TABLE[this.db.dialect]).then(() => undefined, messageOf);
      return await this.#insert().catch((error: unknown) => {
        if (notCreated === undefined || notCreated === messageOf(error)) throw error;
        throw new Error(`${messageOf(error)}; and ${TABLE} cannot be created: ${notCreated}`, {
          cause: error,
        });
      });
    });
    if (id.startsWith(SWEEPS)) this.#sweep().catch(leaveRows);
    return id;
  }

  async #insert(): Promise<string> {
    const id = crypto.randomUUID();
    await this.db.query(`INSERT INTO ${TABLE} (id, created_ms) VALUES ('${id}', ${Date.now()})`);
    return id;
  }

  /** Reads first, because a DELETE with this condition would lock every row in MySQL. */
  async #sweep(): Promise<void> {
    const old = `result IS NULL AND created_ms < ${Date.now() - OPEN_MS_MAX}`;
    const rows = await this.db.query(`SELECT id FROM ${TABLE} WHERE ${old} LIMIT ${IDS_PER_STATEMENT}`);
    if (rows.length > 0) await this.close(rows.map((row) => (row as { readonly id: string }).id));
  }

  /**
   * Takes an open ticket for `tx`, and waits while another transaction has it. The state is "open" if `tx` has it now: `store` then
   * takes the mark. If it is "gone", `tx` has to be rolled back.
   */
  async take(id: string, tx: unknown): Promise<{ readonly state: TicketState; readonly mark: string }> {
    const mark = TAKEN + crypto.randomUUID();
    let state: TicketState;
    if (this.db.dialect === "postgres") {
      const text = `${byKey(id)} SET result = coalesce(old_row.result, '${mark}') RETURNING result`;
      state = stateOf(await this.db.query(text, tx));
    } else {
      await this.db.query(
        `UPDATE ${TABLE} SET result = '${mark}' WHERE ${among([id])} AND result IS NULL`,
        tx,
      );
      state = await this.read(id, tx);
    }
    return { state: state.kind === "taken" && state.mark === mark ? { kind: "open" } : state, mark };
  }

  /** False if the mark is gone: the transaction was rolled back in between, and its function went on. */
  async store(id: string, mark: string, result: Uint8Array, tx: unknown): Promise<boolean> {
    const set = `SET result = '${RESULT}${encodeBase64(result)}'`;
    if (this.db.dialect === "postgres") {
      const text = `${byKey(id)} ${set} WHERE old_row.result = '${mark}' RETURNING left(result, 1) AS result`;
      return stateOf(await this.db.query(text, tx)).kind === "committed";
    }
    const mine = `${among([id])} AND result = '${mark}'`;
    if ((await this.db.query(`SELECT id FROM ${TABLE} WHERE ${mine}`, tx)).length === 0) return false;
    await this.db.query(`UPDATE ${TABLE} ${set} WHERE ${mine}`, tx);
    return true;
  }

  /** In a transaction it locks the row, and so sees what was committed after that transaction began. */
  async read(id: string, tx?: unknown): Promise<TicketState> {
    const lock = tx === undefined || this.db.dialect === "sqlite" ? "" : " FOR UPDATE";
    return stateOf(await this.db.query(`SELECT result FROM ${TABLE} WHERE ${among([id])}${lock}`, tx));
  }

  /** For an undo: deletes the ticket together with what `tx` changes, and returns what it was. */
  async revoke(id: string, tx: unknown): Promise<TicketState> {
    const state = await this.read(id, tx);
    if (state.kind !== "gone") await this.db.query(this.#delete([id]), tx);
    return state;
  }

  /** Deletes those that are open, and waits for transactions that have one. Afterwards each is committed, or can never be. */
  async close(ids: readonly string[]): Promise<void> {
    await this.db.query(`${this.#delete(ids)} AND result IS NULL`);
  }

  /** Deletes a ticket whose result the engine has. Never rejects: after a failure, the row goes with the next one. */
  forget(id: string): Promise<void> {
    this.#recorded.add(id);
    if (this.#hasRoundBegun) this.#round = this.#round.then(() => this.#deleteRecorded()).catch(leaveRows);
    this.#hasRoundBegun = false;
    return this.#round;
  }

  async #deleteRecorded(): Promise<void> {
    this.#hasRoundBegun = true;
    const all = [...this.#recorded];
    while (all.length > 0) {
      const ids = all.splice(0, IDS_PER_STATEMENT);
      await this.db.query(this.#delete(ids));
      for (const id of ids) this.#recorded.delete(id);
    }
  }

  /** With a list of ids, MySQL and MariaDB may read all of so small a table: they then wait for every open transaction, and hold up new ones. */
  #delete(ids: readonly string[]): string {
    if (this.db.dialect !== "mysql" || ids.length === 1) return `DELETE FROM ${TABLE} WHERE ${among(ids)}`;
    const wanted = ids.map((id) => `SELECT _binary'${requireTicket(id)}' AS id`).join(" UNION ALL ");
    return `DELETE t FROM (${wanted}) w STRAIGHT_JOIN ${TABLE} t FORCE INDEX (PRIMARY) WHERE t.id = w.id`;
  }
}

/**
 * The beginning of an update for PostgreSQL that always goes by the primary key. A plain UPDATE reads all of so small a table, and then
 * serializable transactions that have nothing in common make each other fail.
 */
function byKey(id: string): string {
  const row = `('${requireTicket(id)}', 0, '${GONE}')`;
  return `INSERT INTO ${TABLE} AS old_row (id, created_ms, result) VALUES ${row} ON CONFLICT (id) DO UPDATE`;
}

function stateOf(rows: readonly unknown[]): TicketState {
  if (!Array.isArray(rows))
    throw new UsageError("The `query` of an adapter has to resolve with a list of rows.");
  const { result: text } = (rows[0] ?? { result: GONE }) as { readonly result?: unknown };
  if (text === GONE) return { kind: "gone" };
  if (text === null) return { kind: "open" };
  if (typeof text === "string" && text.startsWith(TAKEN)) return { kind: "taken", mark: text };
  const result = typeof text === "string" ? decodeBase64(text.slice(RESULT.length)) : undefined;
  if (result !== undefined) return { kind: "committed", result };
  throw new UsageError(`A row of ${TABLE} does not have in its column "result" what was written.`);
}

export function leaveRows(): void {
  // A row that stays does no harm.
}

/** Operators can give a step any result, so what the journal calls a ticket is checked. */
export function requireTicket(id: unknown): string {
  if (typeof id === "string" && ID.test(id)) return id;
  throw new UsageError(
    "The recorded ticket of a transaction is no UUID. Restart from the command before it.",
  );
}

function among(ids: readonly string[]): string {
  return `id IN (${ids.map((id) => `'${requireTicket(id)}'`).join(", ")})`;
}

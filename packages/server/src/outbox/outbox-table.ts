/**
 * The statements on the table of an outbox, for each kind of database. Each is a transaction of its own, so none holds a lock for long.
 * Their only values are checked ids and claims, and texts in hex, so they need no parameters.
 */

import type { Dialect, OutboxAddress } from "./outbox-address.ts";
import type { OutboxConnection } from "./outbox-connection.ts";

/** A row for good: ids may come again after a TRUNCATE, but not with the same claim. */
export type RowName = { readonly id: string; readonly claim: string };

export type OutboxRow = RowName & {
  readonly handler: string;
  readonly key: string | undefined;
  /** Undefined also if it is too large to be read. */
  readonly input: string | undefined;
  readonly inputBytes: number;
  readonly delay: string | undefined;
  readonly scope: string | undefined;
  readonly limitKey: string | undefined;
  readonly idempotencyKey: string | undefined;
  /** As in the header `x-holdfast-queue`. */
  readonly queue: string | undefined;
  readonly error: string | undefined;
  /** By the clock of the database. */
  readonly ageMs: number;
};

export type OutboxCounts = { readonly waiting: number; readonly refused: number; readonly oldestMs: number };

export const ROWS_PER_ROUND = 500;
const ERROR_LENGTH = 500;

const TEXTS =
  "handler text NOT NULL, object_key text, delay text, scope text, limit_key text, idempotency_key text, queue text";

type Sql = {
  readonly quote: string;
  readonly text: string;
  readonly inputBytes: string;
  readonly ageMs: string;
  readonly create: (table: string, address: Pick<OutboxAddress, "table" | "schema">) => readonly string[];
};

const SQL: Readonly<Record<Dialect, Sql>> = {
  postgres: {
    quote: '"',
    text: "text",
    inputBytes: "octet_length(CAST(input AS text))",
    ageMs: "1000 * extract(epoch FROM now() - created_at)",
    create: (table, address) => [
      `CREATE TABLE IF NOT EXISTS ${table} (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, ${TEXTS}, input text, ` +
        "created_at timestamptz NOT NULL DEFAULT clock_timestamp(), claim text, error text)",
      `CREATE INDEX IF NOT EXISTS ${address.table}_waiting ON ${table} (id) WHERE error IS NULL`,
    ],
  },
  mysql: {
    quote: "`",
    text: "char",
    inputBytes: "octet_length(input)",
    ageMs: "timestampdiff(MICROSECOND, created_at, utc_timestamp(3)) / 1000",
    create: (table) => [
      `CREATE TABLE IF NOT EXISTS ${table} (id bigint AUTO_INCREMENT PRIMARY KEY, ${TEXTS}, input longtext, ` +
        `created_at datetime(3) NOT NULL DEFAULT (utc_timestamp(3)), claim text, error varchar(${ERROR_LENGTH}), INDEX (error)) ` +
        "ENGINE=InnoDB CHARACTER SET utf8mb4",
    ],
  },
  sqlite: {
    quote: '"',
    text: "text",
    inputBytes: "octet_length(input)",
    ageMs: "1000 * (unixepoch('subsec') - unixepoch(created_at, 'subsec'))",
    create: (table, { table: name, schema }) => [
      `CREATE TABLE IF NOT EXISTS ${table} (id integer PRIMARY KEY, ${TEXTS}, input text, ` +
        "created_at text NOT NULL DEFAULT (strftime('%Y-%m-%d %H:%M:%f')), claim text, error text)",
      `CREATE INDEX IF NOT EXISTS ${schema === undefined ? "" : `${schema}.`}${name}_waiting ON "${name}" (id) WHERE error IS NULL`,
    ],
  },
};

export class OutboxTable {
  readonly #connection: OutboxConnection;
  readonly #address: OutboxAddress;
  readonly #sql: Sql;
  readonly #table: string;
  readonly #id: string;

  constructor(connection: OutboxConnection, address: OutboxAddress) {
    this.#connection = connection;
    this.#address = address;
    this.#sql = SQL[address.dialect];
    const { quote, text } = this.#sql;
    const names = address.schema === undefined ? [address.table] : [address.schema, address.table];
    this.#table = names.map((name) => quote + name + quote).join(".");
    // As text, because a number of JavaScript cannot hold every id.
    this.#id = `CAST(id AS ${text}) AS id_text`;
  }

  /** Creates the table only if it is missing, because the user may lack the right to. */
  async ensure(): Promise<void> {
    try {
      await this.#connection.query(`SELECT id FROM ${this.#table} WHERE 1 = 0`);
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      if (code !== "42P01" && code !== "ER_NO_SUCH_TABLE" && !message.startsWith("no such table"))
        throw error;
      for (const text of this.#sql.create(this.#table, this.#address)) await this.#connection.query(text);
    }
  }

  /** The oldest rows that no other engine has claimed: those without an error, or else those with one behind an id. */
  async next(engine: string, refusedAfter?: string): Promise<ReadonlyArray<{ id: string; bytes: number }>> {
    const which =
      refusedAfter === undefined ? "error IS NULL" : `error IS NOT NULL AND id > ${whole(refusedAfter)}`;
    const rows = await this.#connection.query(
      `SELECT ${this.#id}, ${this.#sql.inputBytes} FROM ${this.#table} WHERE ${which} AND (claim IS NULL OR ${claimedBy(engine)}) ` +
        `ORDER BY id LIMIT ${ROWS_PER_ROUND}`,
    );
    return rows.map(([id, bytes]) => ({ id: String(id), bytes: Number(bytes) }));
  }

  /** Claims those that have no claim, and returns all of them that this engine has claimed, now or earlier. */
  async claim(ids: readonly string[], engine: string, claim: string, bytesMax: number): Promise<OutboxRow[]> {
    const { inputBytes, ageMs, text } = this.#sql;
    await this.#connection.query(
      `UPDATE ${this.#table} SET claim = ${literal(claim)} WHERE ${among(ids)} AND claim IS NULL`,
    );
    const rows = await this.#connection.query(
      `SELECT ${this.#id}, claim, ${inputBytes}, ${ageMs}, handler, object_key, delay, scope, limit_key, idempotency_key, queue, error, ` +
        `CASE WHEN ${inputBytes} <= ${bytesMax} THEN CAST(input AS ${text}) END ` +
        `FROM ${this.#table} WHERE ${among(ids)} AND ${claimedBy(engine)} ORDER BY id`,
    );
    return rows.map(([id, claimed, bytes, age, ...texts]) => {
      const [handler = "", key, delay, scope, limitKey, idempotencyKey, queue, error, input] =
        texts.map(textOf);
      const numbers = { inputBytes: Number(bytes), ageMs: Math.max(0, Math.floor(Number(age))) };
      return {
        id: String(id),
        claim: String(claimed),
        handler,
        key,
        delay,
        scope,
        limitKey,
        idempotencyKey,
        queue,
        error,
        input,
        ...numbers,
      };
    });
  }

  async delete(rows: readonly RowName[]): Promise<void> {
    for (const [claim, same] of Map.groupBy(rows, (row) => row.claim)) {
      const ids = same.map(({ id }) => whole(id));
      const them = `FROM ${this.#table} WHERE ${among(ids)} AND claim = ${literal(claim)}`;
      // With a list of ids, MySQL and MariaDB may read the whole table, and wait for every insert that is not committed yet.
      const wanted = ids.map((id) => `SELECT ${id} AS id`).join(" UNION ALL ");
      const byKey = `t FROM (${wanted}) w STRAIGHT_JOIN ${this.#table} t FORCE INDEX (PRIMARY) WHERE t.id = w.id AND claim = ${literal(claim)}`;
      await this.#connection.query(`DELETE ${this.#address.dialect === "mysql" ? byKey : them}`);
      // Else they would be started again and again.
      if ((await this.#connection.query(`SELECT id ${them}`)).length > 0)
        throw new Error("DELETE leaves the rows in the table: a trigger, a rule or a policy keeps them");
    }
  }

  /** Writes why these rows cannot be started. */
  async refuse(rows: readonly RowName[], reason: string): Promise<void> {
    for (const [claim, same] of Map.groupBy(rows, (row) => row.claim)) {
      const which = `${among(same.map(({ id }) => id))} AND claim = ${literal(claim)}`;
      const hex = Buffer.from(storedError(reason)).toString("hex");
      const error =
        this.#address.dialect === "postgres"
          ? `convert_from(decode('${hex}', 'hex'), 'UTF8')`
          : `CAST(x'${hex}' AS ${this.#sql.text})`;
      await this.#connection.query(`UPDATE ${this.#table} SET error = ${error} WHERE ${which}`);
    }
  }

  async count(): Promise<OutboxCounts> {
    const [[all, refused, oldestMs] = []] = await this.#connection.query(
      `SELECT count(*), count(error), max(CASE WHEN error IS NULL THEN ${this.#sql.ageMs} END) FROM ${this.#table}`,
    );
    return {
      waiting: Number(all) - Number(refused),
      refused: Number(refused),
      oldestMs: Math.max(0, Number(oldestMs)),
    };
  }
}

/** A reason quotes the row, so it is cut to what the column holds. Every encoding of a database has these characters. */
export function storedError(reason: string): string {
  return reason
    .replaceAll("…", "...")
    .slice(0, ERROR_LENGTH)
    .replaceAll(/[^ -~]/g, "?");
}

/** Languages without a null for texts write an empty one. */
function textOf(value: unknown): string | undefined {
  if (value === null || value === undefined || value === "") return undefined;
  return value instanceof Uint8Array ? Buffer.from(value).toString() : `${value as string}`;
}

function among(ids: readonly string[]): string {
  return `id IN (${ids.map(whole).join(", ")})`;
}

function claimedBy(engine: string): string {
  return `substr(claim, 1, ${engine.length}) = ${literal(engine)}`;
}

function whole(id: string): string {
  if (/^-?\d+$/.test(id)) return id;
  throw new Error('the column "id" has to be a whole number');
}

function literal(claim: string): string {
  if (/^[\w:-]+$/.test(claim)) return `'${claim}'`;
  throw new Error('the column "claim" has a value that Holdfast has not written: set it to NULL');
}

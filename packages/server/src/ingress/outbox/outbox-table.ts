/**
 * The SQL statements for an outbox table, in each dialect. Every statement is its own transaction, so none holds a lock for
 * long. The statements need no parameters, because their only values are validated ids, claims and handler names, and
 * hex-encoded strings.
 */

import { hash } from "node:crypto";

import type { OwnOutboxClaims } from "./claims.ts";
import type { OutboxDbLocation, OutboxConnection, SqlDialect } from "./outbox-connection.ts";
import { OUTBOX_PERMANENT_ERROR_CODES, type OutboxTarget } from "./row-rejection.ts";

/** Permanently identifies a row. An id can be reused after a TRUNCATE, but never with the same claim. */
export type OutboxRowId = { readonly id: string; readonly claim: string };

/** The columns that are read before a row is claimed. They are enough to decide which engine takes the row. */
export type OutboxRowHead = OutboxTarget & {
  readonly id: string;
  readonly claim: string | undefined;
  readonly inputBytes: number;
  readonly error: string | undefined;
};

export type OutboxRow = OutboxRowHead &
  OutboxRowId & {
    /** Undefined if the input is blank or too large to read. */
    readonly input: string | undefined;
    readonly delay: string | undefined;
    readonly limitKey: string | undefined;
    /** Queue options, in the format of the `x-holdfast-queue` header. */
    readonly queue: string | undefined;
    /** The age of the row according to the database's clock. */
    readonly ageMs: number;
  };

export type OutboxCounts = {
  readonly waiting: number;
  /** The number of rejected rows, including the `final` and `unclaimed` ones. */
  readonly refused: number;
  readonly final: number;
  /** The number of rows rejected by an engine that lacks the handler. Another engine may have it. */
  readonly unclaimed: number;
  readonly oldestMs: number;
};

/** The ids above `after`, up to and including `until`. */
export type OutboxIdRange = { readonly after: bigint; readonly until: bigint | undefined };

/** Each id is undefined if the table has too few rows for it. */
export type OutboxRowIdBounds = {
  /** The last id of a full page. */
  readonly pageEnd: bigint | undefined;
  /** The highest id below the `RECENT_ROWS` newest rows. */
  readonly belowRecent: bigint | undefined;
  readonly highest: bigint | undefined;
};

export const OUTBOX_ID_MIN = -9223372036854775807n;
export const FULL_OUTBOX_ID_RANGE: OutboxIdRange = { after: OUTBOX_ID_MIN, until: undefined };
export const OUTBOX_BATCH_ROWS = 500;
/**
 * The maximum number of rows that one statement reads, however many rejected rows the table has. The limit matters because
 * SQLite runs on the engine's thread.
 */
const ROWS_PER_PAGE = 5_000;
const RECENT_ROWS = 1_000;
const ERROR_LENGTH = 500;
const SQLITE_ERROR = 1;

const NO_ERROR = isBlank("error");
const NO_CLAIM = isBlank("claim");
const IS_FINAL = `(error IS NOT NULL AND (${OUTBOX_PERMANENT_ERROR_CODES.map((code) => `error LIKE '${code}:%'`).join(" OR ")}))`;

export const OUTBOX_TEXT_COLUMNS_DDL =
  "handler text NOT NULL, object_key text, delay text, scope text, limit_key text, idempotency_key text, queue text";

type Sql = {
  readonly quote: string;
  readonly text: string;
  /** An expression for comparing the `handler` column case-sensitively. */
  readonly handler: string;
  readonly inputBytes: string;
  readonly ageMs: string;
  /** Returns a query for the table's identity. The result changes if the table is replaced by another with the same name. */
  readonly identity: (table: string, address: Pick<OutboxDbLocation, "table" | "schema">) => string;
  readonly create: (table: string, address: Pick<OutboxDbLocation, "table" | "schema">) => readonly string[];
};

export const OUTBOX_SQL_BY_DIALECT: Readonly<Record<SqlDialect, Sql>> = {
  postgres: {
    quote: '"',
    text: "text",
    handler: "handler",
    inputBytes: "octet_length(CAST(input AS text))",
    ageMs: "CASE WHEN isfinite(created_at) THEN 1000 * extract(epoch FROM now() - created_at) ELSE 0 END",
    identity: (table) => `SELECT CAST(CAST(CAST('${table}' AS regclass) AS oid) AS text)`,
    create: (table, address) => [
      `CREATE TABLE IF NOT EXISTS ${table} (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, ${OUTBOX_TEXT_COLUMNS_DDL}, input text, ` +
        "created_at timestamptz NOT NULL DEFAULT clock_timestamp(), claim text, error text)",
      `CREATE INDEX IF NOT EXISTS ${address.table}_waiting ON ${table} (id) WHERE error IS NULL`,
    ],
  },
  mysql: {
    quote: "`",
    text: "char",
    handler: "CAST(handler AS binary)",
    inputBytes: "octet_length(input)",
    ageMs: "timestampdiff(MICROSECOND, created_at, utc_timestamp(3)) / 1000",
    identity: (_, { table, schema }) =>
      "SELECT CAST(create_time AS char) FROM information_schema.tables " +
      `WHERE table_schema = ${schema === undefined ? "DATABASE()" : `'${schema}'`} AND table_name = '${table}'`,
    create: (table) => [
      `CREATE TABLE IF NOT EXISTS ${table} (id bigint AUTO_INCREMENT PRIMARY KEY, ${OUTBOX_TEXT_COLUMNS_DDL}, input longtext, ` +
        `created_at datetime(3) NOT NULL DEFAULT (utc_timestamp(3)), claim text, error varchar(${ERROR_LENGTH}), INDEX (error)) ` +
        "ENGINE=InnoDB CHARACTER SET utf8mb4",
    ],
  },
  sqlite: {
    quote: '"',
    text: "text",
    handler: "handler",
    inputBytes: "octet_length(input)",
    ageMs: "1000 * (unixepoch('subsec') - unixepoch(created_at, 'subsec'))",
    identity: (_, { table }) =>
      `SELECT CAST(rootpage AS text) FROM sqlite_schema WHERE name = '${table}' COLLATE NOCASE`,
    create: (table, { table: name, schema }) => [
      `CREATE TABLE IF NOT EXISTS ${table} (id integer PRIMARY KEY, ${OUTBOX_TEXT_COLUMNS_DDL}, input text, ` +
        "created_at text NOT NULL DEFAULT (strftime('%Y-%m-%d %H:%M:%f')), claim text, error text)",
      `CREATE INDEX IF NOT EXISTS ${schema === undefined ? "" : `${schema}.`}${name}_waiting ON "${name}" (id) WHERE error IS NULL`,
    ],
  },
};

export class OutboxTable {
  /** A hash of the address (without credentials and options) and of the table that `ensure` found there. */
  fingerprint = "";
  readonly #connection: OutboxConnection;
  readonly #address: OutboxDbLocation;
  readonly #sql: Sql;
  readonly #table: string;
  /** The columns of a `OutboxRowHead`. */
  readonly #listed: string;

  constructor(connection: OutboxConnection, address: OutboxDbLocation) {
    this.#connection = connection;
    this.#address = address;
    this.#sql = OUTBOX_SQL_BY_DIALECT[address.dialect];
    const { text } = this.#sql;
    this.#table = outboxTableName(address);
    // Read the id as text, because a JavaScript number cannot represent every id.
    this.#listed = `CAST(id AS ${text}) AS id_text, ${this.#sql.inputBytes}, claim, error, handler, object_key, scope, idempotency_key`;
  }

  /** Creates the table only if it is missing, because the database user may lack the privilege to create tables. */
  async ensure(): Promise<void> {
    try {
      await this.#connection.query(`SELECT id FROM ${this.#table} WHERE 1 = 0`);
    } catch (error) {
      if (!isMissingTableError(error)) throw error;
      for (const text of this.#sql.create(this.#table, this.#address)) await this.#connection.query(text);
    }
    const location = this.#address.url.replace(/\/\/[^/]*@/, "//").replace(/\?.*/s, "");
    const [identity = []] = await this.#connection.query(this.#sql.identity(this.#table, this.#address));
    this.fingerprint = hash("sha256", `${location} ${this.#table} ${sqlValueToString(identity[0])}`).slice(
      0,
      16,
    );
  }

  /** Returns the bounds of the table and of the page that starts after the given id. */
  async bounds(after: bigint): Promise<OutboxRowIdBounds> {
    const ids = [
      `WHERE id > ${after} ORDER BY id LIMIT 1 OFFSET ${ROWS_PER_PAGE - 1}`,
      `ORDER BY id DESC LIMIT 1 OFFSET ${RECENT_ROWS}`,
      "ORDER BY id DESC LIMIT 1",
    ].map((which) => `CAST((SELECT id FROM ${this.#table} ${which}) AS ${this.#sql.text})`);
    const [row = []] = await this.#connection.query(`SELECT ${ids.join(", ")}`);
    const [pageEnd, belowRecent, highest] = row
      .map(sqlValueToString)
      .map((id) => (id === undefined ? undefined : BigInt(requireInteger(id))));
    return { pageEnd, belowRecent, highest };
  }

  /**
   * Returns the end of a range's first page and the end of the range. An open range ends at the table's current highest id,
   * so that a pass finishes even while the table grows.
   */
  async firstPage({
    after,
    until,
  }: OutboxIdRange): Promise<{ readonly until: bigint; readonly end: bigint }> {
    const { pageEnd, highest = OUTBOX_ID_MIN } = await this.bounds(after);
    const end = until ?? highest;
    return { until: pageEnd !== undefined && pageEnd < end ? pageEnd : end, end };
  }

  /** Lists the oldest rows whose `error` is NULL. Uses an index, so the number of rejected rows does not matter. */
  listIndexed(claimant: OwnOutboxClaims): Promise<OutboxRowHead[]> {
    return this.#list(claimant, "error IS NULL");
  }

  /** Lists the oldest waiting rows of a page. */
  listWaiting(
    claimant: OwnOutboxClaims,
    handlers: readonly string[],
    page: OutboxIdRange,
  ): Promise<OutboxRowHead[]> {
    return this.#list(claimant, `${idRangeSql(page)} AND ${this.#isWaiting(handlers)}`);
  }

  /**
   * Lists the rows of a page that have a non-final error and that regular polls do not find. Polls find only the rows that
   * `listIndexed` returns, and the rows above `floor` that `listWaiting` returns.
   */
  listRetryable(
    claimant: OwnOutboxClaims,
    handlers: readonly string[],
    page: OutboxIdRange,
    floor: bigint,
  ): Promise<OutboxRowHead[]> {
    const isMissed = `(id <= ${floor} OR NOT ${this.#isWaiting(handlers)})`;
    return this.#list(
      claimant,
      `${idRangeSql(page)} AND error IS NOT NULL AND NOT ${IS_FINAL} AND ${isMissed}`,
    );
  }

  /**
   * Returns the SQL condition for a waiting row. A row is waiting if its `error` is blank, or if it is for one of `handlers`
   * and was rejected by an engine that lacked the handler.
   */
  #isWaiting(handlers: readonly string[]): string {
    const names = handlers.filter((name) => /^[\w./-]+$/.test(name)).map((name) => `'${name}'`);
    if (names.length === 0) return NO_ERROR;
    const isKnown = `coalesce(${this.#sql.handler}, '') IN (${names.join(", ")})`;
    return `(${NO_ERROR} OR (${NO_CLAIM} AND ${isKnown} AND NOT ${IS_FINAL}))`;
  }

  /** Lists matching rows, excluding those that another engine has claimed. */
  async #list(claimant: OwnOutboxClaims, condition: string): Promise<OutboxRowHead[]> {
    const rows = await this.#connection.query(
      `SELECT ${this.#listed} FROM ${this.#table} WHERE ${condition} AND (${NO_CLAIM} OR ${claimedBy(claimant)}) ` +
        `ORDER BY id LIMIT ${OUTBOX_BATCH_ROWS}`,
    );
    return rows.map(toOutboxRowHead);
  }

  /** Claims the given rows if they are still unclaimed. */
  async claim(ids: readonly string[], claim: string): Promise<void> {
    await this.#connection.query(
      `UPDATE ${this.#table} SET claim = ${quoteOutboxClaim(claim)} WHERE ${sqlIdInClause(ids)} AND ${NO_CLAIM}`,
    );
  }

  /** Reads the given rows, except those that `claimant` has not claimed or that have a final error. */
  async read(ids: readonly string[], claimant: OwnOutboxClaims, bytesMax: number): Promise<OutboxRow[]> {
    const { inputBytes, ageMs, text } = this.#sql;
    const rows = await this.#connection.query(
      `SELECT ${this.#listed}, delay, limit_key, queue, CASE WHEN ${inputBytes} <= ${bytesMax} THEN CAST(input AS ${text}) END, ${ageMs} ` +
        `FROM ${this.#table} WHERE ${sqlIdInClause(ids)} AND ${claimedBy(claimant)} AND NOT ${IS_FINAL} ORDER BY id`,
    );
    return rows.map((values) => {
      const row = toOutboxRowHead(values);
      const [delay, limitKey, queue, input] = values.slice(-5, -1).map(nonBlankColumnText);
      const age = Math.max(0, Math.floor(Number(values.at(-1))));
      return { ...row, claim: row.claim ?? "", delay, limitKey, queue, input, ageMs: age };
    });
  }

  /** Removes these claims, so that any engine can take the rows. */
  async release(rows: readonly OutboxRowId[]): Promise<void> {
    for (const [claim, same] of Map.groupBy(rows, (row) => row.claim))
      await this.#connection.query(
        `UPDATE ${this.#table} SET claim = NULL WHERE ${sqlIdInClause(same.map(({ id }) => id))} AND claim = ${quoteOutboxClaim(claim)}`,
      );
  }

  async delete(rows: readonly OutboxRowId[]): Promise<void> {
    for (const [claim, same] of Map.groupBy(rows, (row) => row.claim)) {
      const ids = same.map(({ id }) => requireInteger(id));
      const byList = `FROM ${this.#table} WHERE ${sqlIdInClause(ids)} AND claim = ${quoteOutboxClaim(claim)}`;
      // With an IN list, MySQL and MariaDB may scan the whole table and block on every uncommitted insert.
      const idRows = ids.map((id) => `SELECT ${id} AS id`).join(" UNION ALL ");
      const byKey = `t FROM (${idRows}) w STRAIGHT_JOIN ${this.#table} t FORCE INDEX (PRIMARY) WHERE t.id = w.id AND claim = ${quoteOutboxClaim(claim)}`;
      await this.#connection.query(`DELETE ${this.#address.dialect === "mysql" ? byKey : byList}`);
      // Verify the delete. Rows that remain would otherwise be started repeatedly.
      if ((await this.#connection.query(`SELECT id ${byList}`)).length > 0)
        throw new Error("DELETE did not remove the rows: a trigger, rule or policy prevents it");
    }
  }

  /** Stores why these rows cannot be started, unless their claims have changed. A late write never overwrites a final error. */
  async reject(rows: ReadonlyArray<Pick<OutboxRowHead, "id" | "claim">>, reason: string): Promise<void> {
    for (const [claim, same] of Map.groupBy(rows, (row) => row.claim)) {
      const hasClaim = claim === undefined ? NO_CLAIM : `claim = ${quoteOutboxClaim(claim)}`;
      const which = `${sqlIdInClause(same.map(({ id }) => id))} AND ${hasClaim} AND NOT ${IS_FINAL}`;
      const hex = Buffer.from(outboxErrorText(reason)).toString("hex");
      const error =
        this.#address.dialect === "postgres"
          ? `convert_from(decode('${hex}', 'hex'), 'UTF8')`
          : `CAST(x'${hex}' AS ${this.#sql.text})`;
      await this.#connection.query(`UPDATE ${this.#table} SET error = ${error} WHERE ${which}`);
    }
  }

  /** Returns a sample of the claims on the waiting rows of a page. */
  async waitingClaims(page: OutboxIdRange): Promise<string[]> {
    const rows = await this.#connection.query(
      `SELECT DISTINCT claim FROM ${this.#table} WHERE ${idRangeSql(page)} AND ${NO_ERROR} AND NOT ${NO_CLAIM} ORDER BY claim LIMIT 10`,
    );
    return rows.map(([claim]) => sqlValueToString(claim) ?? "");
  }

  async count(page: OutboxIdRange): Promise<OutboxCounts> {
    const isUnclaimed = `${NO_CLAIM} AND NOT ${NO_ERROR} AND NOT ${IS_FINAL}`;
    const counts = [NO_ERROR, IS_FINAL, isUnclaimed].map((is) => `count(CASE WHEN ${is} THEN 1 END)`);
    const [row = []] = await this.#connection.query(
      `SELECT count(*), ${counts.join(", ")}, max(CASE WHEN ${NO_ERROR} THEN ${this.#sql.ageMs} END) ` +
        `FROM ${this.#table} WHERE ${idRangeSql(page)}`,
    );
    const [all = 0, waiting = 0, final = 0, unclaimed = 0, oldestMs = 0] = row.map(Number);
    return { waiting, refused: all - waiting, final, unclaimed, oldestMs: Math.max(0, oldestMs) };
  }
}

export function outboxTableName({ dialect, schema, table }: OutboxDbLocation): string {
  const { quote } = OUTBOX_SQL_BY_DIALECT[dialect];
  return (schema === undefined ? [table] : [schema, table]).map((name) => quote + name + quote).join(".");
}

/** SQLite has only its generic error code for a missing table. Creating a table that exists has no effect. */
export function isMissingTableError(error: unknown): boolean {
  const { code, errcode } = error as { readonly code?: string; readonly errcode?: number };
  return code === "42P01" || code === "ER_NO_SUCH_TABLE" || errcode === SQLITE_ERROR;
}

/**
 * Formats a reason for the `error` column. A reason can quote the row, so it is truncated to fit and restricted to printable
 * ASCII, which every database encoding supports.
 */
export function outboxErrorText(reason: string): string {
  return reason
    .replaceAll("…", "...")
    .slice(0, ERROR_LENGTH)
    .replaceAll(/[^ -~]/g, "?");
}

export function toOutboxRowHead(values: readonly unknown[]): OutboxRowHead {
  const [id, bytes, claim, error, handler, key, scope, idempotencyKey] = values;
  return {
    id: String(id),
    inputBytes: Number(bytes),
    claim: nonBlankColumnText(claim),
    error: nonBlankColumnText(error),
    handler: sqlValueToString(handler) ?? "",
    // Do not use `nonBlankColumnText` here, because a string of spaces is a valid object key.
    key: sqlValueToString(key),
    scope: nonBlankColumnText(scope),
    idempotencyKey: nonBlankColumnText(idempotencyKey),
  };
}

/** Converts a column value to a string. An empty string counts as NULL, because some languages have no null string. */
export function sqlValueToString(value: unknown): string | undefined {
  if (value === null || value === undefined) return undefined;
  return (value instanceof Uint8Array ? Buffer.from(value).toString() : `${value as string}`) || undefined;
}

/** Like `sqlValueToString`, but also returns undefined for a whitespace-only string. This must agree with the SQL in `isBlank`. */
export function nonBlankColumnText(value: unknown): string | undefined {
  const text = sqlValueToString(value);
  return text !== undefined && /[^ \t\r\n]/.test(text) ? text : undefined;
}

function isBlank(column: string): string {
  const stripped = ["\t", "\r", "\n"].reduce((text, space) => `replace(${text}, '${space}', '')`, column);
  // Checking the first character rules out most values cheaply.
  return `(${column} IS NULL OR (substr(${column}, 1, 1) IN ('', ' ', '\t', '\r', '\n') AND trim(${stripped}) = ''))`;
}

function idRangeSql({ after, until }: OutboxIdRange): string {
  return until === undefined ? `id > ${after}` : `id > ${after} AND id <= ${until}`;
}

export function sqlIdInClause(ids: readonly string[]): string {
  return `id IN (${ids.map(requireInteger).join(", ")})`;
}

function claimedBy({ engine, copies }: OwnOutboxClaims): string {
  const beginsWith = (prefix: string): string =>
    `substr(claim, 1, ${prefix.length}) = ${quoteOutboxClaim(prefix)}`;
  const notCopies = [...copies].map(
    ([run, last]) =>
      `NOT (${beginsWith(run)} AND substr(claim, ${run.length + 2}) > ${quoteOutboxClaim(last)})`,
  );
  return `(${[beginsWith(engine), ...notCopies].join(" AND ")})`;
}

function requireInteger(id: string): string {
  if (/^-?\d+$/.test(id)) return id;
  throw new Error('the column "id" must be an integer');
}

export function quoteOutboxClaim(claim: string): string {
  if (/^[\w:-]+$/.test(claim)) return `'${claim}'`;
  throw new Error('the column "claim" contains a value that Holdfast did not write: set it to NULL');
}

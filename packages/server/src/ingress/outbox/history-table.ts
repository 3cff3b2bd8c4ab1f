/**
 * The SQL statements for the table that retains copies of started outbox rows.
 * Its `engine_id`, `run_id` and `batch` are the parts of a claim that the engine recorded after it had started the row.
 *
 * An engine's oldest row is a marker with an empty handler. It stands for all rows up to its batch that have no copy, so the
 * history covers a log only if that log contains the marker's batch.
 */

import type { OutboxDbLocation, OutboxConnection, SqlDialect } from "./outbox-connection.ts";
import {
  sqlIdInClause,
  isMissingTableError,
  toOutboxRowHead,
  quoteOutboxClaim,
  outboxTableName,
  OUTBOX_BATCH_ROWS,
  OUTBOX_SQL_BY_DIALECT,
  sqlValueToString,
  OUTBOX_TEXT_COLUMNS_DDL,
  nonBlankColumnText,
  type OutboxRow,
  type OutboxRowId,
} from "./outbox-table.ts";

const COPIED = "handler, object_key, scope, idempotency_key, delay, limit_key, queue";
const CLEARED =
  "handler = '', object_key = NULL, scope = NULL, idempotency_key = NULL, delay = NULL, limit_key = NULL, queue = NULL, input = NULL";

/** IDs must not be reused, because the log refers to them. */
const ID_COLUMN: Readonly<Record<SqlDialect, string>> = {
  postgres: "bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY",
  mysql: "bigint AUTO_INCREMENT PRIMARY KEY",
  sqlite: "integer PRIMARY KEY AUTOINCREMENT",
};

export type OutboxHistoryRow = OutboxRowId & {
  readonly historyId: string;
  readonly batch: number;
  readonly inputBytes: number;
};

export class OutboxHistoryTable {
  readonly #connection: OutboxConnection;
  readonly #dialect: SqlDialect;
  readonly #outbox: string;
  readonly #table: string;

  constructor(connection: OutboxConnection, address: OutboxDbLocation) {
    this.#connection = connection;
    this.#dialect = address.dialect;
    this.#outbox = outboxTableName(address);
    this.#table = outboxTableName({ ...address, table: `${address.table}_history` });
  }

  async ensure(): Promise<void> {
    try {
      await this.#connection.query(`SELECT id FROM ${this.#table} WHERE 1 = 0`);
    } catch (error) {
      if (!isMissingTableError(error)) throw error;
      const [text, options] =
        this.#dialect === "mysql" ? ["longtext", " ENGINE=InnoDB CHARACTER SET utf8mb4"] : ["text", ""];
      await this.#connection.query(
        `CREATE TABLE IF NOT EXISTS ${this.#table} (id ${ID_COLUMN[this.#dialect]}, ${OUTBOX_TEXT_COLUMNS_DDL}, input ${text}, ` +
          "row_id bigint, claim varchar(100), engine_id varchar(36), run_id varchar(36), batch bigint, created_ms bigint, started_ms bigint, " +
          `UNIQUE (row_id, claim), UNIQUE (engine_id, run_id, batch, id), UNIQUE (engine_id, started_ms, id))${options}`,
      );
    }
  }

  /** Copies at most `OUTBOX_BATCH_ROWS` rows that have the same claim. A row that already has a copy is skipped. */
  async add(rows: readonly OutboxRowId[], claim: string, batchClaim: string, now: number): Promise<void> {
    const ids = rows.map(({ id }) => id);
    const [engine = "", run = "", batch] = batchClaim.split(":");
    const { text, ageMs } = OUTBOX_SQL_BY_DIALECT[this.#dialect];
    const skip =
      this.#dialect === "mysql" ? `DUPLICATE KEY UPDATE batch = ${this.#table}.batch` : "CONFLICT DO NOTHING";
    await this.#connection.query(
      `INSERT INTO ${this.#table} (${COPIED}, input, row_id, claim, engine_id, run_id, batch, created_ms, started_ms) ` +
        `SELECT ${COPIED}, CAST(input AS ${text}), id, claim, ${quoteOutboxClaim(engine)}, ${quoteOutboxClaim(run)}, ${Number(batch)}, ` +
        `round(${now} - coalesce(${ageMs}, 0)), ${Math.round(now)} ` +
        `FROM ${this.#outbox} WHERE ${sqlIdInClause(ids)} AND claim = ${quoteOutboxClaim(claim)} ORDER BY id ON ${skip}`,
    );
  }

  async addMarker(batchClaim: string, now: number): Promise<void> {
    const [engine = "", run = "", batch] = batchClaim.split(":");
    await this.#connection.query(
      `INSERT INTO ${this.#table} (handler, row_id, claim, engine_id, run_id, batch, started_ms) ` +
        `VALUES ('', 0, ${quoteOutboxClaim(batchClaim)}, ${quoteOutboxClaim(engine)}, ${quoteOutboxClaim(run)}, ${Number(batch)}, ${Math.round(now)})`,
    );
  }

  /** Lists the runs of an engine, with one index lookup for each. */
  async *runs(engine: string): AsyncGenerator<string> {
    for (let after = ""; ;) {
      const [row = []] = await this.#connection.query(
        `SELECT run_id FROM ${this.#table} WHERE engine_id = ${quoteOutboxClaim(engine)} ${after} ORDER BY run_id LIMIT 1`,
      );
      const run = sqlValueToString(row[0]);
      if (run === undefined) return;
      yield run;
      after = `AND run_id > ${quoteOutboxClaim(run)}`;
    }
  }

  /** Lists the rows of the next complete batches of a run. */
  async listAfter(engine: string, run: string, batch: number): Promise<OutboxHistoryRow[]> {
    const { text, inputBytes } = OUTBOX_SQL_BY_DIALECT[this.#dialect];
    const rows = await this.#connection.query(
      `SELECT CAST(id AS ${text}) AS id_text, CAST(row_id AS ${text}), claim, batch, ${inputBytes} FROM ${this.#table} ` +
        `WHERE engine_id = ${quoteOutboxClaim(engine)} AND run_id = ${quoteOutboxClaim(run)} AND batch > ${batch} ORDER BY batch, id LIMIT ${OUTBOX_BATCH_ROWS + 1}`,
    );
    const entries = rows.map(([historyId, id, claim, number, bytes]) => ({
      historyId: String(historyId),
      id: String(id),
      claim: sqlValueToString(claim) ?? "",
      batch: Number(number),
      inputBytes: Number(bytes),
    }));
    return entries.filter((entry) => entry.batch !== entries[OUTBOX_BATCH_ROWS]?.batch);
  }

  /** Reads rows as they were in the outbox, in the order in which they were started. */
  async read(
    historyIds: readonly string[],
    bytesMax: number,
    now: number,
  ): Promise<Array<OutboxRow & { readonly historyId: string }>> {
    const { text, inputBytes } = OUTBOX_SQL_BY_DIALECT[this.#dialect];
    const rows = await this.#connection.query(
      `SELECT CAST(row_id AS ${text}), ${inputBytes}, claim, NULL, ${COPIED}, CASE WHEN ${inputBytes} <= ${bytesMax} THEN input END, ` +
        `created_ms, CAST(id AS ${text}) AS id_text FROM ${this.#table} WHERE ${sqlIdInClause(historyIds)} ORDER BY id`,
    );
    return rows.map((values) => {
      const row = toOutboxRowHead(values);
      const [delay, limitKey, queue, input, createdMs, historyId = ""] = values
        .slice(-6)
        .map(nonBlankColumnText);
      const ageMs = Math.max(0, now - Number(createdMs));
      return { ...row, claim: row.claim ?? "", delay, limitKey, queue, input, ageMs, historyId };
    });
  }

  /**
   * Deletes one page of the rows that the engine started before `time`, except for the newest, which first becomes the marker.
   * Resolves with true if more may remain.
   */
  async deleteBefore(engine: string, time: number): Promise<boolean> {
    const rows = await this.#connection.query(
      `SELECT CAST(id AS ${OUTBOX_SQL_BY_DIALECT[this.#dialect].text}) AS id_text, handler FROM ${this.#table} ` +
        `WHERE engine_id = ${quoteOutboxClaim(engine)} AND started_ms < ${Math.round(time)} ORDER BY started_ms, id LIMIT ${OUTBOX_BATCH_ROWS + 1}`,
    );
    const ids = rows.map(([id]) => String(id));
    if (sqlValueToString(rows.at(-1)?.[1]) !== undefined)
      await this.#connection.query(
        `UPDATE ${this.#table} SET ${CLEARED} WHERE ${sqlIdInClause(ids.slice(-1))}`,
      );
    if (ids.length > 1)
      await this.#connection.query(`DELETE FROM ${this.#table} WHERE ${sqlIdInClause(ids.slice(0, -1))}`);
    return ids.length > OUTBOX_BATCH_ROWS;
  }
}

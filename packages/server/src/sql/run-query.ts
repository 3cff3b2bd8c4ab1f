/** Runs one query, from the statement to the encoded response, in the worker thread of the query process. */

import type { StatementSync } from "node:sqlite";

import { encodeArrowBatch, arrowEndMarker, encodeArrowSchema } from "./arrow-stream.ts";
import { booleanResultColumns } from "./boolean-columns.ts";
import { rowsAsJsonArrays, rowsAsJsonObjects } from "./json-response.ts";
import { exportQueryRowChunks, loadPeerRowsIntoSqlSnapshot } from "./partition-row-transfer.ts";
import { planPushdown } from "./query-pushdown.ts";
import { type QueryLimitName, type QueryLimits, QueryRefusal, type QueryTask } from "./query-task.ts";
import { inferSqlResultColumns, type ResultColumn } from "./result-column.ts";
import { SqlSnapshot } from "./snapshot.ts";
import type { SqlCell } from "./sqlite-cell.ts";
import { sqlRuntimeError } from "./statement-failure.ts";
import { sqlFiltersOnColumn, sqlStringLiterals, toSqliteSelect, requireSqlParameters } from "./statement.ts";
import { unmarkSqlColumnName } from "./time-comparisons.ts";
import { CALLER_ID_COLUMN } from "./view-sql.ts";
import { INDEX_LOOKUP_STATUSES } from "./views/invocation-views.ts";
import { retainedDataView } from "./views/retained-data-view.ts";

/** The size of a chunk. The engine's thread handles one chunk per tick. */
const CHUNK_BYTES = 256 * 1024;
const BATCH_ROWS = 4_096;
/** The memory overhead of a value in addition to its bytes. */
const CELL_BYTES = 16;

type Rows = ReadonlyArray<readonly SqlCell[]>;

/** Calls `send` with each chunk of the response and returns the number of rows. Throws a `QueryRefusal`. */
export function runQuery(task: QueryTask, send: (bytes: Uint8Array) => void): number {
  const sql = toSqliteSelect(task.sql);
  const snapshot = SqlSnapshot.open(task.path, {
    valueBytesMax: Math.floor(task.limits.memoryBytesMax / 2),
    searched: {
      byStatus: [...sqlStringLiterals(task.sql), ...task.parameters].some((text) =>
        INDEX_LOOKUP_STATUSES.has(String(text)),
      ),
      byCaller: sqlFiltersOnColumn(task.sql, CALLER_ID_COLUMN),
      byText: task.hidesPayloads
        ? undefined
        : planPushdown(sql, task.parameters).find(({ view }) => view === retainedDataView.name)?.searchText,
    },
    hidesPayloads: task.hidesPayloads,
    now: task.partitions?.now,
  });
  try {
    let statement = snapshot.prepare(sql);
    requireSqlParameters(task.sql, task.parameters.length);
    const { partitions } = task;
    if (partitions !== undefined) {
      if (partitions.rows === undefined) {
        exportQueryRowChunks(snapshot, sql, { ...task, partitions }, send);
        return 0;
      }
      loadPeerRowsIntoSqlSnapshot(snapshot, sql, { ...task, partitions });
      statement = snapshot.prepare(sql);
    }
    const names = statement.columns().map(({ name }) => unmarkSqlColumnName(name));
    const rows = collect(statement, task);
    const bounded = boundedSend(send, task.limits);
    const columns = inferSqlResultColumns(names, rows, booleanResultColumns(task.sql));
    if (task.format === "arrow") sendArrow(columns, rows, bounded);
    else sendText((task.format === "json" ? rowsAsJsonObjects : rowsAsJsonArrays)(columns, rows), bounded);
    return rows.length;
  } finally {
    snapshot.close();
  }
}

function collect(statement: StatementSync, { parameters, limits }: QueryTask): Rows {
  const { rowsMax, resultBytesMax } = limits;
  const rows: SqlCell[][] = [];
  let bytes = 0;
  try {
    statement.setReadBigInts(true);
    statement.setReturnArrays(true);
    for (const row of statement.iterate(...parameters) as unknown as Iterable<SqlCell[]>) {
      if (rows.length === rowsMax) throw limitError("The result", "query.rowsMax", rowsMax);
      for (const cell of row)
        bytes += CELL_BYTES + (typeof cell === "string" || cell instanceof Uint8Array ? cell.length : 0);
      if (bytes > resultBytesMax) throw limitError("The result", "query.resultBytesMax", resultBytesMax);
      rows.push(row);
    }
  } catch (error) {
    throw sqlRuntimeError(error);
  }
  return rows;
}

function sendText(parts: Iterable<string>, send: (bytes: Uint8Array) => void): void {
  let text = "";
  for (const part of parts) {
    text += part;
    if (text.length < CHUNK_BYTES) continue;
    send(Buffer.from(text));
    text = "";
  }
  send(Buffer.from(text));
}

function sendArrow(columns: readonly ResultColumn[], rows: Rows, send: (bytes: Uint8Array) => void): void {
  send(encodeArrowSchema(columns));
  for (let at = 0; at < rows.length; at += BATCH_ROWS) {
    const batch = encodeArrowBatch(columns, rows.slice(at, at + BATCH_ROWS));
    for (let from = 0; from < batch.length; from += CHUNK_BYTES)
      send(batch.subarray(from, from + CHUNK_BYTES));
  }
  send(arrowEndMarker());
}

/**
 * Enforces the size limit on the encoded response. The response can be larger than its rows, because each blob byte becomes
 * two characters.
 */
function boundedSend(send: (bytes: Uint8Array) => void, limits: QueryLimits): (bytes: Uint8Array) => void {
  let sent = 0;
  return (bytes) => {
    sent += bytes.length;
    if (sent > limits.resultBytesMax)
      throw limitError("The response", "query.resultBytesMax", limits.resultBytesMax);
    send(bytes);
  };
}

function limitError(what: string, name: QueryLimitName, limit: number): QueryRefusal {
  return new QueryRefusal({ kind: "limit", what, name, limit });
}

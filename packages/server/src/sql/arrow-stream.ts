/**
 * Writes a result as an Arrow IPC stream: a schema message, one message per batch of rows, and an end-of-stream marker.
 * Format: https://arrow.apache.org/docs/format/Columnar.html. Flechette writes only whole streams, so each message is taken
 * from a stream of its own. This keeps one encoded batch in memory at a time.
 */

import * as arrow from "@uwdata/flechette";

import type { ResultColumn, SqlResultType } from "./result-column.ts";
import { type SqlCell, sqliteCellText, parseSqlDuration } from "./sqlite-cell.ts";

type Rows = ReadonlyArray<readonly SqlCell[]>;
type Encoding = { readonly type: arrow.DataType; readonly value: (cell: Exclude<SqlCell, null>) => unknown };

/** A message starts with a 32-bit marker and the 32-bit length of its metadata. A length of zero ends the stream. */
const PREFIX_BYTES = 8;
const { MILLISECOND } = arrow.TimeUnit;

/** The types are those of Restate's tables, which its CLI requires. */
const ENCODINGS: Readonly<Record<SqlResultType, Encoding>> = {
  text: { type: arrow.utf8(), value: sqliteCellText },
  binary: { type: arrow.binary(), value: (cell) => cell },
  boolean: { type: arrow.bool(), value: (cell) => cell === 1n },
  integer: { type: arrow.uint32(), value: Number },
  unsigned: { type: arrow.uint64(), value: (cell) => cell },
  whole: { type: arrow.int64(), value: (cell) => cell },
  float: { type: arrow.float64(), value: Number },
  instant: { type: arrow.timestamp(MILLISECOND, "UTC"), value: (cell) => Date.parse(String(cell)) },
  duration: { type: arrow.duration(MILLISECOND), value: (cell) => parseSqlDuration(String(cell)) },
  integers: listEncoding(arrow.uint32()),
  texts: listEncoding(arrow.utf8()),
};

export function encodeArrowSchema(columns: readonly ResultColumn[]): Uint8Array {
  return encodeStream(columns, []).subarray(0, -PREFIX_BYTES);
}

export function encodeArrowBatch(columns: readonly ResultColumn[], rows: Rows): Uint8Array {
  return encodeStream(columns, rows).subarray(encodeArrowSchema(columns).length, -PREFIX_BYTES);
}

export function arrowEndMarker(): Uint8Array {
  return Uint8Array.of(0xff, 0xff, 0xff, 0xff, 0, 0, 0, 0);
}

function encodeStream(columns: readonly ResultColumn[], rows: Rows): Uint8Array {
  const entries = columns.map((column, index): [string, arrow.Column<unknown>] => {
    const { type, value } = ENCODINGS[column.type];
    const values = rows.map((row) => row[index] ?? null).map((cell) => (cell === null ? null : value(cell)));
    return [column.name, arrow.columnFromArray(values, type)];
  });
  // The result is null only with a custom sink.
  return arrow.tableToIPC(arrow.tableFromColumns(entries), { format: "stream" }) as Uint8Array;
}

function listEncoding(item: arrow.DataType): Encoding {
  return { type: arrow.list(arrow.field("item", item)), value: (cell): unknown => JSON.parse(String(cell)) };
}

import { scanInPages, type Table } from "../tables/table.ts";

/** The number of rows that are in memory at a time. A row can have several megabytes. */
const SCAN_ROWS = 32;

/** Iterates over the rows whose keys start with a directory name, such as "streams". */
export function* scanPrefix<Row>(
  table: Table<Row>,
  directory: string,
): Generator<readonly [string, Readonly<Row>]> {
  // "0" is the character after "/".
  yield* scanInPages(table, `${directory}/`, `${directory}0`, SCAN_ROWS);
}

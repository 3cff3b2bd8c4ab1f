import type { Table } from "../tables/table.ts";

/** The number of rows that are in memory at a time. A row can have several megabytes. */
const SCAN_ROWS = 32;

/** Iterates over the rows whose keys start with a directory name, such as "streams". */
export function* scanPrefix<Row>(
  table: Table<Row>,
  directory: string,
): Generator<readonly [string, Readonly<Row>]> {
  for (let from = `${directory}/`; ;) {
    // "0" is the character after "/".
    const rows = table.scan(from, `${directory}0`, SCAN_ROWS);
    yield* rows;
    const last = rows[SCAN_ROWS - 1];
    if (last === undefined) return;
    from = `${last[0]}\u0000`;
  }
}

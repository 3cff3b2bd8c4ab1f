import { truncateText } from "@holdfast/protocol";

import type { Output } from "../output/output.ts";

/** The maximum length of a value in the table. `state get OBJECT NAME` and --json print values in full. */
const VALUE_LENGTH_MAX = 20_000;

/** Prints a table of entries, with each value on one line. */
export function showStateEntries(entries: Readonly<Record<string, unknown>>, out: Output): void {
  const rows = Object.entries(entries).map(([name, value]) => [
    name,
    truncateText(JSON.stringify(value), VALUE_LENGTH_MAX),
  ]);
  out.table([{ title: "NAME" }, { title: "VALUE", shrinks: true }], rows);
}

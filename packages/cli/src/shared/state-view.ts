import { shortText } from "@holdfast/protocol";

import type { Output } from "../output/output.ts";

/** `state get OBJECT NAME` and --json print values whole. */
const VALUE_LENGTH_MAX = 20_000;

/** Prints a table of entries, with each value on one line. */
export function showEntries(entries: Readonly<Record<string, unknown>>, out: Output): void {
  const rows = Object.entries(entries).map(([name, value]) => [
    name,
    shortText(JSON.stringify(value), VALUE_LENGTH_MAX),
  ]);
  out.table([{ title: "NAME" }, { title: "VALUE", shrinks: true }], rows);
}

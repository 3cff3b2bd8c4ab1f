/** Reads and writes the generated sections of documents. Each section is enclosed in its own pair of markers. */
import { readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

const RELIABILITY = fileURLToPath(new URL("../../../docs/internals/testing.md", import.meta.url));

/** Writes a section. `name` identifies its markers: "simulator", "fault-tests", "fuzz" or "compatibility". */
export function writeSection(name: string, text: string, document: string = RELIABILITY): void {
  writeFileSync(document, withSection(readFileSync(document, "utf8"), name, text));
}

/** Returns the text between a section's markers, or an empty string if there are none. */
export function readSection(name: string, document: string = RELIABILITY): string {
  const [, rest = ""] = readFileSync(document, "utf8").split(`<!-- ${name}:begin -->`);
  return rest.split(`<!-- ${name}:end -->`)[0]?.trim() ?? "";
}

/** Replaces the text between a section's markers. If the document has no such markers, appends the section. */
export function withSection(document: string, name: string, text: string): string {
  const begin = `<!-- ${name}:begin -->`;
  const end = `<!-- ${name}:end -->`;
  const section = `${begin}\n\n${text}\n\n${end}`;
  const from = document.indexOf(begin);
  const to = document.indexOf(end);
  if (from === -1 || to < from) return `${document.trimEnd()}\n\n${section}\n`;
  return document.slice(0, from) + section + document.slice(to + end.length);
}

/** Returns the rows of a Markdown table, keyed by the backticked name at the start of each row. */
export function tableRows(table: string): Map<string, string> {
  const rows = new Map<string, string>();
  for (const line of table.split("\n")) {
    const name = /^\| `([^`]+)`/.exec(line)?.[1];
    if (name !== undefined) rows.set(name, line);
  }
  return rows;
}

/** The sections of documents that programs write, each between two marks of its own. */
import { readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

const RELIABILITY = fileURLToPath(new URL("../../../docs/reliability.md", import.meta.url));

/** `name` is that of the marks: "simulator", "fault-tests", "fuzz", "compatibility". */
export function writeSection(name: string, text: string, document: string = RELIABILITY): void {
  writeFileSync(document, withSection(readFileSync(document, "utf8"), name, text));
}

/** What stands between the marks; empty without them. */
export function readSection(name: string, document: string = RELIABILITY): string {
  const [, rest = ""] = readFileSync(document, "utf8").split(`<!-- ${name}:begin -->`);
  return rest.split(`<!-- ${name}:end -->`)[0]?.trim() ?? "";
}

/** Replaces what stands between the marks; a document without them gets both at its end. */
export function withSection(document: string, name: string, text: string): string {
  const begin = `<!-- ${name}:begin -->`;
  const end = `<!-- ${name}:end -->`;
  const section = `${begin}\n\n${text}\n\n${end}`;
  const from = document.indexOf(begin);
  const to = document.indexOf(end);
  if (from === -1 || to < from) return `${document.trimEnd()}\n\n${section}\n`;
  return document.slice(0, from) + section + document.slice(to + end.length);
}

/** The rows of a table, by the name in code marks with which each begins. */
export function tableRows(table: string): Map<string, string> {
  const rows = new Map<string, string>();
  for (const line of table.split("\n")) {
    const name = /^\| `([^`]+)`/.exec(line)?.[1];
    if (name !== undefined) rows.set(name, line);
  }
  return rows;
}

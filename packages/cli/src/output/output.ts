/**
 * Prints the output of commands. Results go to stdout. Progress, notes, questions and errors go to stderr, so that a pipe
 * receives only results. With --json, stdout contains only JSON.
 *
 * Any text may come from a caller, so every method escapes control characters. Only the color codes from `paint` and
 * `paintNote` reach the terminal. Escaping uses JSON syntax, so it does not change the values in JSON output.
 */
import { randomUUID } from "node:crypto";
import { createInterface } from "node:readline";

import { toCsv, escapeLine, escapeLines, stringifyExactJson, type QueryResponse } from "@holdfast/protocol";

import { usageError } from "../cli-error.ts";
import type { CliEnv } from "../process-environment.ts";
import { colorize, noColor, shouldUseColor, type Colorizer } from "./colors.ts";
import { formatNameValueLines, formatCliTable, type CliCell, type CliColumn } from "./table.ts";

export type CliOutputOptions = { readonly json: boolean; readonly noColour: boolean };

export type CliListColumn<Item> = readonly [
  title: string,
  cellOf: (item: Item) => CliCell | number | undefined,
  look?: "right" | "shrinks",
];

function asCell(value: CliCell | number | undefined): CliCell {
  return typeof value === "number" ? String(value) : (value ?? "");
}

/**
 * A placeholder for the escape character in colored text. It is replaced when the text is written. The placeholder is
 * random, so text from a caller cannot contain it.
 */
const OWN_ESCAPE = `<${randomUUID()}>`;
const painted: Colorizer = (style, text) => colorize(style, text, OWN_ESCAPE);

/**
 * Escapes a line for output. Leading line breaks are kept because they only add blank lines. Any other line break could
 * forge a line of output.
 */
function safeLine(line: string): string {
  const text = line.replace(/^\n+/, "");
  return (line.slice(0, line.length - text.length) + escapeLine(text)).replaceAll(OWN_ESCAPE, "\u001b");
}

export class CliOutput {
  readonly isJson: boolean;
  /** Colors text for stdout. */
  readonly paint: Colorizer;
  /** Colors text for stderr. */
  readonly paintNote: Colorizer;
  readonly #environment: CliEnv;
  #hasProgress = false;

  constructor(environment: CliEnv, options: CliOutputOptions) {
    const { stdout, stderr, variables } = environment;
    this.#environment = environment;
    this.isJson = options.json;
    this.paint = !options.noColour && shouldUseColor(stdout, variables) ? painted : noColor;
    this.paintNote = !options.noColour && shouldUseColor(stderr, variables) ? painted : noColor;
  }

  get now(): number {
    return this.#environment.now();
  }

  /** True if the user can answer questions. */
  get isInteractive(): boolean {
    return this.#environment.stdin.isTTY === true && this.#environment.stderr.isTTY === true && !this.isJson;
  }

  print(line = ""): void {
    this.#environment.stdout.write(`${safeLine(line)}\n`);
  }

  /** Prints a string that is the whole result, preserving its line breaks. */
  printText(text: string): void {
    this.#environment.stdout.write(`${escapeLines(text)}\n`);
  }

  /** Prints `prefix` followed by a line of output from the user's program. Tabs and colors are preserved. */
  printProgramLine(prefix: string, line: string): void {
    // oxlint-disable-next-line no-control-regex
    const parts = line.split(/(\t|\u001b\[[\d;]*m)/);
    const text = parts.map((part, index) => (index % 2 === 0 ? escapeLine(part) : part)).join("");
    const reset = text.includes("\u001b") ? "\u001b[0m" : "";
    this.#environment.stdout.write(`${safeLine(prefix)}${text}${reset}\n`);
  }

  /** Prints a query result as CSV. On a terminal, each row is one line. */
  csv(response: QueryResponse): void {
    const { stdout } = this.#environment;
    for (const row of toCsv(response)) stdout.write(`${stdout.isTTY === true ? escapeLine(row) : row}\n`);
  }

  /** Prints the error that terminates a command. Unlike a note, it is also printed with --json. */
  error(lines: readonly string[]): void {
    this.endProgress();
    this.#environment.stderr.write(`${lines.map(safeLine).join("\n")}\n`);
  }

  /** Clears the terminal, so that the next result replaces the previous one. */
  clear(): void {
    this.endProgress();
    if (!this.isJson && this.#environment.stdout.isTTY === true)
      this.#environment.stdout.write("\u001b[H\u001b[J");
  }

  /** Prints a note about the result. */
  note(line: string): void {
    if (this.isJson) return;
    this.endProgress();
    this.#environment.stderr.write(`${safeLine(line)}\n`);
  }

  /** Prints warnings about the result. With `--json` they are part of the result instead. */
  warnings(texts: readonly string[] = []): void {
    for (const text of texts) this.note(`Warning: ${text}`);
  }

  /** Prints a progress line that the next one overwrites. Does nothing unless stderr is a terminal. */
  progress(line: string): void {
    if (this.isJson || this.#environment.stderr.isTTY !== true) return;
    this.#environment.stderr.write(`\r\u001b[2K${safeLine(line)}`);
    this.#hasProgress = true;
  }

  /** Prints a command's single JSON document: indented on a terminal, otherwise on one line. */
  document(value: unknown): void {
    const indent = this.#environment.stdout.isTTY === true ? 2 : undefined;
    this.printText(stringifyExactJson(value ?? null, indent));
  }

  /** Prints one of several JSON values on its own line. */
  jsonLine(value: unknown): void {
    this.print(stringifyExactJson(value));
  }

  /** Prints the result as JSON, or calls `show`. */
  result(value: unknown, show: () => void): void {
    if (this.isJson) this.document(value);
    else show();
  }

  table(columns: readonly CliColumn[], rows: ReadonlyArray<readonly CliCell[]>): void {
    const { isTTY, columns: width } = this.#environment.stdout;
    const layout = { paint: this.paint, width: isTTY === true ? width : undefined };
    for (const line of formatCliTable(columns, rows, layout)) this.print(line);
  }

  /** Prints a table with one row per item. If there are no items and `whenEmpty` is given, prints that note instead. */
  list<Item>(items: readonly Item[], columns: ReadonlyArray<CliListColumn<Item>>, whenEmpty?: string): void {
    if (items.length === 0 && whenEmpty !== undefined) {
      this.note(whenEmpty);
      return;
    }
    this.table(
      columns.map(([title, , layout]) =>
        layout === "right" ? { title, align: layout } : { title, shrinks: layout === "shrinks" },
      ),
      items.map((item) => columns.map(([, cellOf]) => asCell(cellOf(item)))),
    );
  }

  /** Prints the items as one JSON document, or as `list` does. */
  listResult<Item>(
    items: readonly Item[],
    columns: ReadonlyArray<CliListColumn<Item>>,
    whenEmpty?: string,
  ): void {
    this.result(items, () => this.list(items, columns, whenEmpty));
  }

  fields(fields: ReadonlyArray<readonly [name: string, value: CliCell | undefined]>): void {
    for (const line of formatNameValueLines(fields, { paint: this.paint })) this.print(line);
  }

  heading(text: string): void {
    this.print();
    this.print(this.paint("bold", text));
  }

  /** Asks for confirmation. If the session is not interactive, throws a usage error that asks for --yes. */
  async confirm(question: string): Promise<boolean> {
    if (!this.isInteractive) {
      throw usageError(`Confirmation required: ${question}`, {
        hint: "Add --yes to confirm.",
      });
    }
    return /^y(es)?$/i.test(await this.ask(`${question} ${this.paintNote("dim", "[y/N]")}`));
  }

  /** Reads one line, without surrounding spaces. The session must be interactive. The end of the input counts as an empty line. */
  async ask(prompt: string): Promise<string> {
    const { stdin, stderr } = this.#environment;
    stderr.write(safeLine(`${prompt} `));
    if (stdin.readableEnded === true) return "";
    const readline = createInterface({ input: stdin, terminal: false });
    const answer = await new Promise<string>((resolve) => {
      readline.once("close", () => resolve(""));
      readline.once("line", resolve);
    });
    readline.close();
    return answer.trim();
  }

  endProgress(): void {
    if (!this.#hasProgress) return;
    this.#environment.stderr.write("\r\u001b[2K");
    this.#hasProgress = false;
  }
}

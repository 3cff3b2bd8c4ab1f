import { appendFileSync, mkdirSync, rmSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { stripVTControlCharacters } from "node:util";

import { AppLogTimesWriter, logTimesPath } from "../processes/log-times.ts";

const LINE_CHARACTERS_MAX = 4_000;
/** How many trailing lines are kept when the log is truncated, and how many of those appear in the failure message. */
const LAST_LINES = 200;
const EXCERPT_LAST_LINES = 20;
/** The number of lines shown starting at the first error. */
const EXCERPT_FIRST_LINES = 5;
const LOOKS_LIKE_AN_ERROR = /\b(error|fatal|failed|failure|exception|panic|cannot|not found|no such|ERR!)\b/i;
const LOOKS_HARMLESS = /\b(0|no) (errors?|failures?|failed)\b|\bwarn(ing)?\b/i;
const BYTES_PER_MB = 1024 * 1024;

/** Splits a program's output into lines. Truncates long lines, so that memory stays bounded even if a line never ends. */
export class LineSplitter {
  #line = "";
  /** The full length of the current line. `#line` holds only its beginning. */
  #length = 0;

  push(chunk: string): readonly string[] {
    const [first = "", ...others] = chunk.split("\n");
    this.#add(first);
    const rest = others.pop();
    if (rest === undefined) return [];
    const lines = [this.#take(), ...others.map((line) => truncateLine(line, line.length))];
    this.#add(rest);
    return lines;
  }

  /** Returns the text after the last newline, if any. */
  end(): readonly string[] {
    return this.#length === 0 ? [] : [this.#take()];
  }

  #add(part: string): void {
    this.#line += part.slice(0, LINE_CHARACTERS_MAX + 1 - this.#line.length);
    this.#length += part.length;
  }

  #take(): string {
    const line = truncateLine(this.#line, this.#length);
    this.#line = "";
    this.#length = 0;
    return line;
  }
}

function truncateLine(line: string, length: number): string {
  if (length <= LINE_CHARACTERS_MAX) return line;
  const more = (length - LINE_CHARACTERS_MAX).toLocaleString("en-US");
  return `${line.slice(0, LINE_CHARACTERS_MAX)} … (${more} more characters)`;
}

/** Returns a line as a terminal would show it, without text overwritten by a progress bar and without control sequences. */
export function renderTerminalLine(line: string): string {
  const written = line.replace(/\r+$/, "");
  return stripVTControlCharacters(written.slice(written.lastIndexOf("\r") + 1)).replaceAll(
    /[^\P{Cc}\t]/gu,
    "",
  );
}

export interface BuildLogOptions {
  readonly path: string;
  readonly bytesMax: number;
  readonly onLine: (line: string) => void;
}

/** A build's human-readable log. Writes a size-limited file and keeps the lines that explain a failure. */
export class BuildLog {
  readonly #options: BuildLogOptions;
  #bytes: number;
  #leftOut = 0;
  #last: string[] = [];
  #firstError: string[] = [];

  constructor(options: BuildLogOptions) {
    this.#options = options;
    mkdirSync(dirname(options.path), { recursive: true });
    // A build that is retried after a crash appends to the same log, unless the log is full.
    this.#bytes = statSync(options.path, { throwIfNoEntry: false })?.size ?? 0;
    if (this.#bytes < options.bytesMax) return;
    rmSync(options.path);
    rmSync(logTimesPath(options.path), { force: true });
    this.#bytes = 0;
  }

  write(lines: readonly string[]): void {
    const capacity = this.#options.bytesMax - this.#bytes;
    if (this.#leftOut > 0 || lines.length === 0) {
      this.#discard(lines);
      return;
    }
    let bytes = 0;
    // Measure the lines before sanitizing them, which can only shorten them.
    const fitting = lines.findIndex((line) => (bytes += Buffer.byteLength(line) + 1) > capacity);
    const written = (fitting === -1 ? lines : lines.slice(0, fitting)).map(renderTerminalLine);
    this.#remember(written);
    this.#append(written, Date.now());
    if (fitting === -1) return;
    const megabytes = (this.#options.bytesMax / BYTES_PER_MB).toLocaleString("en-US");
    this.#append([`… The log was truncated at ${megabytes} MB. The build continues.`], Date.now());
    this.#discard(lines.slice(fitting));
  }

  /**
   * Discards lines once the log has reached its size limit. Only the last lines are sanitized and remembered, because a
   * build can print lines faster than they can be sanitized.
   */
  #discard(lines: readonly string[]): void {
    this.#leftOut += lines.length;
    this.#remember(lines.slice(-LAST_LINES).map(renderTerminalLine));
  }

  /** Appends the final lines to a truncated log. They were printed earlier, so they get no time. */
  end(): void {
    if (this.#leftOut === 0) return;
    const last = this.#last.slice(-Math.min(this.#leftOut, LAST_LINES));
    const between = this.#leftOut - last.length;
    this.#append([
      `… ${between.toLocaleString("en-US")} ${between === 1 ? "line" : "lines"} omitted. The log ends with:`,
      ...last,
    ]);
  }

  /** Returns the lines that best explain a failure: the first apparent error and the final lines. */
  excerpt(): readonly string[] {
    const last = this.#last.slice(-EXCERPT_LAST_LINES);
    const isPrinted = this.#firstError.every((line) => last.includes(line));
    return isPrinted ? last : [...this.#firstError, "…", ...last];
  }

  #remember(lines: readonly string[]): void {
    this.#last = [...this.#last, ...lines].slice(-LAST_LINES);
    for (const line of lines) {
      const count = this.#firstError.length;
      if (count === EXCERPT_FIRST_LINES) return;
      if (count > 0 || (LOOKS_LIKE_AN_ERROR.test(line) && !LOOKS_HARMLESS.test(line)))
        this.#firstError.push(line);
    }
  }

  #recordTime(bytes: number, at: number): void {
    const { path } = this.#options;
    // The file is shorter than `#bytes` if the disk was full.
    const start = statSync(path, { throwIfNoEntry: false })?.size ?? 0;
    const times = new AppLogTimesWriter(path);
    times.record(start, start + bytes, at);
    times.close();
  }

  /** Appends lines to the file. Ignores a full disk, because another check fails the build with a better message. */
  #append(lines: readonly string[], at?: number): void {
    if (lines.length === 0) return;
    const text = `${lines.join("\n")}\n`;
    const bytes = Buffer.byteLength(text);
    this.#bytes += bytes;
    if (at !== undefined) this.#recordTime(bytes, at);
    try {
      appendFileSync(this.#options.path, text);
    } catch (error) {
      if (!(error instanceof Error && "code" in error && error.code === "ENOSPC")) throw error;
    }
    for (const line of lines) this.#options.onLine(line);
  }
}

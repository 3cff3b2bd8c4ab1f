/** Reads the instance logs that `LimitedLog` writes: the newest lines, older pages, and new lines as they arrive. */

import { closeSync, fstatSync, openSync, readSync } from "node:fs";

import type { Clock } from "../../model/interfaces/clock.ts";

const LINE_END = 10;
/** The maximum number of bytes that a page reads from one file, regardless of line length. */
const PAGE_BYTES_MAX = 256 * 1024;
const LOOK_MS = 250;

const utf8 = new TextDecoder();

/** A position between two lines: a file identity, which is stable across rotation, and an offset in that file. */
export interface LogPosition {
  readonly file: string;
  readonly offset: number;
}

export interface LogPage {
  /** Oldest first. */
  readonly lines: readonly string[];
  /** The end of the previous page. Undefined if there are no older lines. */
  readonly older: LogPosition | undefined;
  /** The end of this page. `followLog` can resume from here. */
  readonly end: LogPosition | undefined;
}

interface LogFile extends LogPosition {
  readonly descriptor: number;
}

/** Returns the last lines before `before`, or the newest lines if it is omitted. A missing log has no lines. */
export function readLog(path: string, linesMax: number, before?: LogPosition): LogPage {
  return withFiles(path, (files) => {
    const first = before === undefined ? 0 : files.findIndex(({ file }) => file === before.file);
    let lines: readonly string[] = [];
    let older: LogPosition | undefined = undefined;
    let end: LogPosition | undefined = undefined;
    // If the file that `before` refers to has been deleted by a rotation, there are no older lines.
    for (const [index, log] of files.entries()) {
      if (first === -1 || index < first) continue;
      const offset = index === first ? Math.min(before?.offset ?? log.offset, log.offset) : log.offset;
      const part = linesBefore(log, offset, linesMax - lines.length);
      lines = [...part.lines, ...lines];
      end ??= { file: log.file, offset };
      const next = files[index + 1];
      older = part.start > 0 ? { file: log.file, offset: part.start } : next && positionOf(next);
      if (part.start > 0 || lines.length >= linesMax) break;
    }
    return { lines, older, end };
  });
}

/** Newly written lines and the position at which they end. */
export interface FollowedLines {
  readonly lines: readonly string[];
  readonly end: LogPosition | undefined;
}

/** Yields complete lines as they are written, until the signal aborts. Starts at `after`, or at the current end of the log. */
export async function* followLog(
  path: string,
  {
    clock,
    signal,
    after,
  }: { readonly clock: Clock; readonly signal: AbortSignal; readonly after?: LogPosition },
): AsyncGenerator<FollowedLines> {
  let position = after ?? readLog(path, 0).end;
  while (!signal.aborted) {
    const { lines, end } = withFiles(path, (files) => linesAfter(files, position));
    const isAtEnd = end?.file === position?.file && end?.offset === position?.offset;
    position = end;
    if (lines.length > 0) yield { lines, end };
    if (isAtEnd) await clock.sleep(LOOK_MS, signal).catch(() => undefined);
  }
}

/** Calls `read` with the log and its rotated file, newest first. Each file's offset is its size. */
function withFiles<Result>(path: string, read: (files: readonly LogFile[]) => Result): Result {
  const files: LogFile[] = [];
  try {
    for (const name of [path, `${path}.1`]) {
      try {
        const descriptor = openSync(name, "r");
        const { dev, ino, size } = fstatSync(descriptor);
        files.push({ descriptor, file: `${dev}:${ino}`, offset: size });
      } catch {
        // Nothing has been written yet, or the log has not been rotated.
      }
    }
    return read(files);
  } finally {
    for (const { descriptor } of files) closeSync(descriptor);
  }
}

function linesBefore(
  { descriptor }: LogFile,
  end: number,
  linesMax: number,
): { readonly lines: readonly string[]; readonly start: number } {
  if (linesMax === 0) return { lines: [], start: end };
  const from = Math.max(0, end - PAGE_BYTES_MAX);
  const bytes = readBytes(descriptor, from, end);
  let start = bytes.length;
  for (let count = 0; count < linesMax && start > 0; count++) {
    const before = bytes.lastIndexOf(LINE_END, start - 2);
    // A line that starts before this page belongs to the previous page, unless that line fills the whole of this page.
    if (start > 1 && before === -1 && from > 0 && count > 0) break;
    start = start > 1 ? before + 1 : 0;
  }
  return { lines: splitLines(bytes.subarray(start)), start: from + start };
}

/**
 * Returns the complete lines after `position`. Starts at the oldest available line if there is no position or its file is
 * gone.
 */
function linesAfter(
  files: readonly LogFile[],
  position: LogPosition | undefined,
): { readonly lines: readonly string[]; readonly end: LogPosition | undefined } {
  const found = files.findIndex(({ file }) => file === position?.file);
  const index = found === -1 ? files.length - 1 : found;
  const log = files[index];
  if (log === undefined) return { lines: [], end: position };
  const from = found === -1 ? 0 : (position?.offset ?? 0);
  const newer = files[index - 1];
  if (from >= log.offset && newer !== undefined) return { lines: [], end: { file: newer.file, offset: 0 } };
  const bytes = readBytes(log.descriptor, from, Math.min(log.offset, from + PAGE_BYTES_MAX));
  // The last line may still be incomplete, unless its file was rotated or it is longer than a page.
  const isWhole = newer !== undefined || bytes.length === PAGE_BYTES_MAX;
  const length = bytes.lastIndexOf(LINE_END) + 1 || (isWhole ? bytes.length : 0);
  return { lines: splitLines(bytes.subarray(0, length)), end: { file: log.file, offset: from + length } };
}

function readBytes(descriptor: number, from: number, end: number): Uint8Array {
  const bytes = new Uint8Array(Math.max(0, end - from));
  return bytes.subarray(0, readSync(descriptor, bytes, 0, bytes.length, from));
}

function splitLines(bytes: Uint8Array): readonly string[] {
  if (bytes.length === 0) return [];
  return utf8
    .decode(bytes)
    .replace(/\r?\n$/, "")
    .split(/\r?\n/);
}

function positionOf({ file, offset }: LogFile): LogPosition {
  return { file, offset };
}

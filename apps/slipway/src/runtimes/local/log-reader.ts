/** Reads the instance logs that `RotatingLog` writes: the newest lines, older pages, and new lines as they arrive. */

import { closeSync, fstatSync, openSync, readSync, statSync } from "node:fs";

import type { LogSegment } from "../../model/interfaces/log-archive.ts";
import { readAppLogTimes, logTimesPath, type LogOffsetTime } from "../../processes/log-times.ts";
import { SLIPWAY_LOG_PREFIX } from "../../processes/rotating-log.ts";

const LINE_END = 10;
/** The maximum number of bytes that a page reads from one file, regardless of line length. */
const PAGE_BYTES_MAX = 256 * 1024;
/** The maximum number of lines to decode in one event-loop tick. */
export const LOG_LINES_PER_TICK_MAX = 4_000;

const utf8 = new TextDecoder();

/** The path of a local log, or the segments of an archived log, newest first. */
export type LogLocation = string | readonly LogSegment[];

/** A position between two lines: a file identity, which is stable across rotation, and an offset in that file. */
export interface AppLogCursor {
  readonly file: string;
  readonly offset: number;
}

/** A line with the time of its first byte. */
export interface LogFileLine extends LogOffsetTime {
  readonly text: string;
  readonly end: AppLogCursor;
}

export interface LocalAppLogPage {
  /** Oldest first. */
  readonly lines: readonly LogFileLine[];
  /** The end of the previous page. Undefined if there are no older lines. */
  readonly older: AppLogCursor | undefined;
  /** The end of this page. `readAppLogAfter` can resume from here. */
  readonly end: AppLogCursor | undefined;
}

interface LogFile extends AppLogCursor {
  readonly descriptor: number;
  readonly isSegment: boolean;
  /** The descriptor of the file with the times, if there is one. */
  readonly times: number | undefined;
}

/** Returns the last lines before `before`, or the newest lines if it is omitted. A missing log has no lines. */
export function readAppLog(location: LogLocation, linesMax: number, before?: AppLogCursor): LocalAppLogPage {
  return withFiles(location, (files) => {
    const first = before === undefined ? 0 : indexOfFile(files, before);
    let lines: readonly LogFileLine[] = [];
    let older: AppLogCursor | undefined = undefined;
    let end: AppLogCursor | undefined = undefined;
    // If the file that `before` refers to has been deleted by a rotation, there are no older lines.
    for (const [index, log] of files.entries()) {
      if (first === -1 || index < first) continue;
      const offset =
        index === first && before !== undefined ? Math.min(before.offset, log.offset) : log.offset;
      const part = linesBefore(log, offset, linesMax - lines.length);
      lines = [...part.lines, ...lines];
      end ??= { file: log.file, offset };
      const next = files[index + 1];
      older =
        part.start > 0
          ? { file: log.file, offset: part.start }
          : next && { file: next.file, offset: next.offset };
      if (part.start > 0 || lines.length >= linesMax) break;
    }
    return { lines, older, end };
  });
}

/** Newly written lines and the position at which they end. */
export interface NewLogLines {
  readonly lines: readonly LogFileLine[];
  readonly end: AppLogCursor | undefined;
  /** True if the next read can return more lines without waiting. */
  readonly hasMore: boolean;
}

/**
 * Returns the next complete lines after `position`. Starts at the oldest available line if there is no position or its file
 * is gone.
 */
export function readAppLogAfter(location: LogLocation, position: AppLogCursor | undefined): NewLogLines {
  return withFiles(location, (files) => linesAfter(files, position));
}

/** Calls `read` with the log's files, newest first. Each file's offset is its size. */
function withFiles<Result>(location: LogLocation, read: (files: readonly LogFile[]) => Result): Result {
  const isSegment = typeof location !== "string";
  const names = isSegment ? location : [location, `${location}.1`].map((path) => ({ path, id: undefined }));
  for (;;) {
    const opened: number[] = [];
    const open = (name: string): number | undefined => {
      try {
        opened.push(openSync(name, "r"));
        return opened.at(-1);
      } catch {
        return undefined; // Nothing has been written yet, or the log has not been rotated.
      }
    };
    try {
      const before = isSegment ? undefined : readInode(location);
      const files = names.flatMap(({ path: name, id }) => {
        const descriptor = open(name);
        if (descriptor === undefined) return [];
        // Read the size first. The times of all bytes up to that size have been written by then.
        const { dev, ino, size } = fstatSync(descriptor);
        return [
          {
            descriptor,
            times: open(logTimesPath(name)),
            file: id ?? `${dev}:${ino}`,
            offset: size,
            isSegment,
          },
        ];
      });
      // Retry if the log was rotated in the meantime, because the opened files may not belong together.
      if (isSegment || readInode(location) === before) return read(files);
    } finally {
      for (const descriptor of opened) closeSync(descriptor);
    }
  }
}

function readInode(path: string): number | undefined {
  return statSync(path, { throwIfNoEntry: false })?.ino;
}

/**
 * Returns the index of the file that contains a position, or -1. A new file often reuses the inode number of the file that
 * the rotation deleted. Logs only grow, so a position beyond the end of a file belongs to a deleted file. Segment IDs are
 * never reused: a position beyond the end of a segment refers to output that its leader could not store.
 */
function indexOfFile(files: readonly LogFile[], position: AppLogCursor): number {
  return files.findIndex(
    ({ file, offset, isSegment }) => file === position.file && (isSegment || position.offset <= offset),
  );
}

function linesBefore(
  log: LogFile,
  end: number,
  linesMax: number,
): { readonly lines: readonly LogFileLine[]; readonly start: number } {
  if (linesMax === 0) return { lines: [], start: end };
  const from = Math.max(0, end - PAGE_BYTES_MAX);
  const bytes = readBytes(log.descriptor, from, end);
  let start = bytes.length;
  for (let count = 0; count < linesMax && start > 0; count++) {
    const before = bytes.lastIndexOf(LINE_END, start - 2);
    // A line that starts before this page belongs to the previous page, unless that line fills the whole of this page.
    if (start > 1 && before === -1 && from > 0 && count > 0) break;
    start = start > 1 ? before + 1 : 0;
  }
  return { lines: splitLines(log, from + start, bytes.subarray(start)), start: from + start };
}

function linesAfter(files: readonly LogFile[], position: AppLogCursor | undefined): NewLogLines {
  const found = position === undefined ? -1 : indexOfFile(files, position);
  const index = found === -1 ? files.length - 1 : found;
  const log = files[index];
  if (log === undefined) return { lines: [], end: position, hasMore: false };
  const from = found === -1 ? 0 : (position?.offset ?? 0);
  const newer = files[index - 1];
  if (from >= log.offset && newer !== undefined)
    return { lines: [], end: { file: newer.file, offset: 0 }, hasMore: true };
  const bytes = readBytes(log.descriptor, from, Math.min(log.offset, from + PAGE_BYTES_MAX));
  // The last line may still be incomplete, unless its file was rotated or it is longer than a page.
  const isWhole = newer !== undefined || bytes.length === PAGE_BYTES_MAX;
  const length = lengthOfLines(bytes, LOG_LINES_PER_TICK_MAX) || (isWhole ? bytes.length : 0);
  const hasMore = isWhole || bytes.includes(LINE_END, length);
  const end = { file: log.file, offset: from + length };
  return { lines: splitLines(log, from, bytes.subarray(0, length)), end, hasMore };
}

/** Returns the number of bytes in the first complete lines, up to `linesMax` of them. */
function lengthOfLines(bytes: Uint8Array, linesMax: number): number {
  let length = 0;
  for (let count = 0; count < linesMax; count++) {
    const end = bytes.indexOf(LINE_END, length);
    if (end === -1) break;
    length = end + 1;
  }
  return length;
}

function readBytes(descriptor: number, from: number, end: number): Uint8Array {
  const bytes = new Uint8Array(Math.max(0, end - from));
  return bytes.subarray(0, readSync(descriptor, bytes, 0, bytes.length, from));
}

/** Splits bytes that start at the offset `from` of a log. */
function splitLines({ file, times }: LogFile, from: number, bytes: Uint8Array): readonly LogFileLine[] {
  if (bytes.length === 0) return [];
  const texts = utf8
    .decode(bytes)
    .replace(/\r?\n$/, "")
    .split(/\r?\n/);
  const starts: number[] = [];
  for (let start = 0; starts.length < texts.length; start = bytes.indexOf(LINE_END, start) + 1)
    starts.push(from + start);
  return readAppLogTimes(times, starts).map(({ at, order }, index) => ({
    at,
    order,
    text: texts[index] ?? "",
    end: { file, offset: starts[index + 1] ?? from + bytes.length },
  }));
}

const LINES_MAX = 20;
/** Matches a native stack frame. Node prints a page of them after the actual error, such as running out of memory. */
const NATIVE_FRAME = /^\s*\d+: 0x[0-9a-f]+ /;
const LINES_READ = 3 * LINES_MAX;

/** Returns the last lines that a program wrote to its log, excluding those of earlier runs. */
export function readLogTail(log: LogLocation): readonly string[] {
  const lines = readAppLog(log, LINES_READ)
    .lines.map(({ text }) => text)
    .filter((line) => !NATIVE_FRAME.test(line));
  const last = lines.findLastIndex((line) => !line.startsWith(SLIPWAY_LOG_PREFIX));
  // Slipway writes its own line each time a program exits, so the previous such line marks the start of this run.
  const before = lines.findLastIndex((line, index) => index < last && line.startsWith(SLIPWAY_LOG_PREFIX));
  return lines.slice(before + 1, last + 1).slice(-LINES_MAX);
}

/** Reads several logs as one, ordered by time. The lines of each log keep their order. Each read yields to the event loop. */

import { setImmediate as nextTick } from "node:timers/promises";

import { stripAnsiStyles } from "../model/strip-ansi-styles.ts";
import {
  readAppLogAfter,
  readAppLog,
  LOG_LINES_PER_TICK_MAX,
  type LogFileLine,
  type AppLogCursor,
  type LogLocation,
} from "../runtimes/local/log-reader.ts";

/** A page ends once its lines have this many characters. */
const PAGE_CHARACTERS_MAX = 1024 * 1024;

/** A position in each log, by source name. */
export type LogCursorBySource = ReadonlyMap<string, AppLogCursor>;

export interface LogMergeOptions {
  /** The location of each log, by source name. */
  readonly paths: ReadonlyMap<string, LogLocation>;
  /** Selects the lines that contain this text, ignoring case and terminal colors. "" selects all lines. */
  readonly search: string;
  readonly signal: AbortSignal;
}

export interface MergedLogLine extends LogFileLine {
  readonly source: string;
}

export interface MergedLogPage {
  /** Oldest first. */
  readonly lines: readonly MergedLogLine[];
  readonly end: LogCursorBySource;
}

interface Reader {
  readonly source: string;
  readonly path: LogLocation;
  /** Lines that were read but not used yet. The next one is last. */
  lines: LogFileLine[];
  /** The position for the next read. */
  position: AppLogCursor | undefined;
  hasMore: boolean;
}

/**
 * Returns the newest lines, or those before `before`. A log that is missing from `before` or from the returned `older` has
 * no older lines.
 */
export async function readOlderMergedLogs(
  { paths, search, signal }: LogMergeOptions,
  linesMax: number,
  before?: LogCursorBySource,
): Promise<MergedLogPage & { readonly older: LogCursorBySource }> {
  const readers = createReaders(paths, before).filter(({ source }) => before?.has(source) ?? true);
  const matches = createMatcher(search);
  const end = new Map<string, AppLogCursor>();
  const fill = async (reader: Reader): Promise<void> => {
    while (reader.lines.length === 0 && reader.hasMore && !signal.aborted) {
      const page = readAppLog(
        reader.path,
        search === "" ? linesMax : LOG_LINES_PER_TICK_MAX,
        reader.position,
      );
      if (page.end !== undefined && !end.has(reader.source)) end.set(reader.source, page.end);
      reader.lines = page.lines.filter(matches);
      reader.position = page.older;
      reader.hasMore = page.older !== undefined;
      await nextTick();
    }
  };
  for (const reader of readers) await fill(reader);
  const lines: MergedLogLine[] = [];
  for (let characters = 0; lines.length < linesMax && characters < PAGE_CHARACTERS_MAX;) {
    const reader = pick(readers, (order, best) => order >= best);
    const line = reader?.lines.pop();
    if (reader === undefined || line === undefined) break;
    lines.push({ ...line, source: reader.source });
    characters += line.text.length;
    await fill(reader);
  }
  const older = readers.flatMap(({ source, lines: left }) => {
    const next = left.at(-1);
    return next === undefined ? [] : [[source, next.end] as const];
  });
  return { lines: lines.toReversed(), older: new Map(older), end };
}

/**
 * Returns the next complete lines after `after`. A log that is missing from `after` is read from its start. `hasMore` is
 * false if all logs were read to their end.
 */
export async function mergeLogsAfter(
  { paths, search }: LogMergeOptions,
  after: LogCursorBySource,
): Promise<MergedLogPage & { readonly hasMore: boolean }> {
  const readers = createReaders(paths, after);
  const matches = createMatcher(search);
  const end = new Map(after);
  for (const reader of readers) {
    const page = readAppLogAfter(reader.path, reader.position);
    reader.lines = page.lines.filter(matches).toReversed();
    reader.position = page.end;
    reader.hasMore = page.hasMore;
    await nextTick();
  }
  const lines: MergedLogLine[] = [];
  // Stop when a log's next line has not been read yet, because it may be older than the remaining lines of the others.
  const isBlocked = (): boolean => readers.some((reader) => reader.hasMore && reader.lines.length === 0);
  for (
    let characters = 0;
    characters < PAGE_CHARACTERS_MAX && lines.length < LOG_LINES_PER_TICK_MAX && !isBlocked();
  ) {
    const reader = pick(readers, (order, best) => order < best);
    const line = reader?.lines.pop();
    if (reader === undefined || line === undefined) break;
    lines.push({ ...line, source: reader.source });
    characters += line.text.length;
    end.set(reader.source, line.end);
  }
  for (const { source, position, lines: left } of readers)
    if (left.length === 0 && position !== undefined) end.set(source, position);
  return { lines, end, hasMore: readers.some((reader) => reader.hasMore || reader.lines.length > 0) };
}

function createReaders(
  paths: LogMergeOptions["paths"],
  positions: LogCursorBySource | undefined,
): readonly Reader[] {
  return [...paths].map(([source, path]) => ({
    source,
    path,
    lines: [],
    position: positions?.get(source),
    hasMore: true,
  }));
}

/** Returns the reader whose next line comes first, or undefined if no reader has a line. */
function pick(
  readers: readonly Reader[],
  isBetter: (order: number, best: number) => boolean,
): Reader | undefined {
  let picked: Reader | undefined;
  for (const reader of readers) {
    const next = reader.lines.at(-1);
    const best = picked?.lines.at(-1);
    if (next !== undefined && (best === undefined || isBetter(next.order, best.order))) picked = reader;
  }
  return picked;
}

function createMatcher(search: string): (line: LogFileLine) => boolean {
  const requested = search.toLowerCase();
  return ({ text }) => requested === "" || stripAnsiStyles(text).toLowerCase().includes(requested);
}

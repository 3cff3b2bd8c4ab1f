/** The lines of a log that the dashboard holds. They are always consecutive. */
import type { AppLogPage, DeploymentLogLine } from "../../../operations/logs.ts";

/** The most lines that are kept. Following drops the oldest lines, and loading earlier lines drops the newest. */
export const LOG_VIEW_LINES_MAX = 2_000;

export type LogViewBuffer = {
  readonly entries: readonly DeploymentLogLine[];
  /** The number of the first entry. Each line keeps its number while lines are added and dropped. */
  readonly first: number;
  /** The cursor of the lines before `entries`. Undefined if there are none, or if earlier lines were dropped. */
  readonly older: string | undefined;
  /** The cursor of the lines after `entries`. Undefined if the log does not exist yet, or if later lines were dropped. */
  readonly end: string | undefined;
  /** True if earlier lines were dropped. */
  readonly isTrimmed: boolean;
};

export function toLoadedLog({ entries, older, end }: AppLogPage): LogViewBuffer {
  return { entries, first: 0, older, end, isTrimmed: false };
}

export function withNewerLines(log: LogViewBuffer, pages: readonly AppLogPage[]): LogViewBuffer {
  const all = [log, ...pages].flatMap(({ entries }) => entries);
  const end = pages.at(-1)?.end ?? log.end;
  const dropped = all.length - LOG_VIEW_LINES_MAX;
  if (dropped <= 0) return { ...log, entries: all, end };
  return { entries: all.slice(dropped), first: log.first + dropped, older: undefined, end, isTrimmed: true };
}

export function withOlderLines(log: LogViewBuffer, { entries, older }: AppLogPage): LogViewBuffer {
  const all = [...entries, ...log.entries];
  const end = all.length > LOG_VIEW_LINES_MAX ? undefined : log.end;
  return { ...log, entries: all.slice(0, LOG_VIEW_LINES_MAX), first: log.first - entries.length, older, end };
}

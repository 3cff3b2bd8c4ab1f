import { formatClock, formatDay } from "@holdfast/ui";
import type { JSX } from "preact";
import { useMemo } from "preact/hooks";

import type { LogEntry } from "../../../operations/logs.ts";
import { isErrorLine, plainLine, splitAtMatches } from "./log-text.ts";

type LogRowProps = {
  readonly number: number;
  readonly entry: LogEntry;
  readonly search: string;
  readonly showsSource: boolean;
};

/** One line of a log. The element is memoized, because the log renders all of its lines whenever one is added. */
export function LogRow({ number, entry, search, showsSource }: LogRowProps): JSX.Element {
  const { at, source, text } = entry;
  return useMemo(
    () => (
      <div data-line={number} tabIndex={-1} class={isErrorLine(text) ? "error" : undefined}>
        {at === undefined ? (
          <time />
        ) : (
          <time dateTime={new Date(at).toISOString()} title={new Date(at).toString()}>
            {timeText(at)}
          </time>
        )}
        {showsSource && (
          <span class="source" title={source}>
            {source}
          </span>
        )}
        <samp>
          {splitAtMatches(plainLine(text, search), search).map((part, index) =>
            index % 2 === 0 ? part : <mark key={index}>{part}</mark>,
          )}
        </samp>
      </div>
    ),
    [number, entry, search, showsSource],
  );
}

/** Returns text such as "14:32:20.118" for today, and "19 Dec 14:32:20" for another day. */
function timeText(at: number): string {
  const clock = formatClock(at, true);
  if (new Date(at).toDateString() !== new Date().toDateString()) return `${formatDay(at)} ${clock}`;
  return `${clock}.${String(Math.floor(at) % 1_000).padStart(3, "0")}`;
}

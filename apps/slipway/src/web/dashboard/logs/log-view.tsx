/** A log that follows new lines. It can be searched, filtered by instance and paused, and it can jump to the first error. */
import {
  errorText,
  Icon,
  formatCount,
  formatTimeOfDay,
  formatDay,
  hrefTo,
  parseRoute,
  type UiRoute,
} from "@holdfast/ui";
import type { JSX } from "preact";
import { useEffect, useLayoutEffect, useRef, useState, useMemo } from "preact/hooks";

import { ALL_LOGS_SOURCE, BUILD_LOG_ID } from "../../../model/log-sources.ts";
import type { DeploymentLogLine } from "../../../operations/logs.ts";
import { useQuery } from "../session/session.ts";
import type { LogViewBuffer } from "./loaded-log.ts";
import { isErrorLine, toPlainLogLine, splitAtMatches } from "./log-text.ts";
import { useDeploymentLog, type LogViewQuery } from "./use-log.ts";

/** The delay between the last keystroke and the search. */
const TYPING_MS = 250;
/** The view counts as scrolled to the end within this many pixels. */
const NEAR = 24;

/** "scrolled" pauses the log until the user scrolls back to the end. "paused" lasts until the user resumes. */
type Mode = "following" | "scrolled" | "paused";

type LogViewerProps = LogViewQuery & {
  /** Receives a new source or search string. The caller stores them in the URL. */
  readonly onChange: (change: Partial<Pick<LogViewQuery, "source" | "search">>) => void;
};

export function LogViewer(props: LogViewerProps): JSX.Element {
  const { deployment, source, search } = props;
  const [mode, setMode] = useState<Mode>("following");
  useLayoutEffect(() => setMode("following"), [deployment, source, search]);
  const { log, problem, loadOlder } = useDeploymentLog(props, mode === "following");
  const { entries, first = 0, older, isTrimmed = false } = log ?? {};
  const box = useRef<HTMLDivElement>(null);
  /** The number of the line that was first before earlier lines were requested. */
  const anchor = useRef<number | undefined>(undefined);
  const lineAt = (number: number): HTMLElement | null | undefined =>
    box.current?.querySelector(`[data-line="${number}"]`);
  useLayoutEffect(() => {
    if (box.current === null) return;
    if (mode === "following") box.current.scrollTop = box.current.scrollHeight;
    else if (anchor.current === undefined || anchor.current === first) return;
    else box.current.scrollTop = lineAt(anchor.current)?.offsetTop ?? 0;
    anchor.current = undefined;
  }, [entries, mode === "following"]);
  const errorIndex = entries?.findIndex(({ text }) => isErrorLine(text)) ?? -1;
  const showError = (): void => {
    setMode("paused");
    lineAt(first + errorIndex)?.focus();
  };
  const showOlder = (): void => {
    setMode("paused");
    anchor.current = first;
    void loadOlder();
  };
  return (
    <div class="log-view">
      <Toolbar
        {...props}
        found={entries && `${formatCount(entries.length)}${older !== undefined || isTrimmed ? "+" : ""}`}
        isFollowing={mode === "following"}
        onMode={setMode}
        onFirstError={errorIndex < 0 ? undefined : showError}
      />
      <div
        class="log"
        ref={box}
        tabIndex={0}
        role="log"
        aria-label={`Log of ${source === ALL_LOGS_SOURCE ? "all instances" : source}`}
        aria-live="off"
        dir="ltr"
        onScroll={({ currentTarget }) => mode !== "paused" && setMode(modeAfterScroll(currentTarget))}
      >
        {log !== undefined && <Lines {...props} log={log} onOlder={showOlder} />}
      </div>
      <p class="problem" role="alert">
        {problem !== undefined && errorText(problem)}
      </p>
    </div>
  );
}

type LinesProps = LogViewQuery & { readonly log: LogViewBuffer; readonly onOlder: () => void };

function Lines({
  log: { entries, first, older, isTrimmed },
  source,
  search,
  onOlder,
}: LinesProps): JSX.Element {
  return (
    <>
      {older !== undefined && (
        <p>
          <button onClick={onOlder}>Load earlier lines</button>
        </p>
      )}
      {isTrimmed && <p>Earlier lines are hidden. Search the log or reload the page to see them.</p>}
      {entries.map((entry, index) => (
        <LogRow
          key={first + index}
          number={first + index}
          entry={entry}
          search={search}
          showsSource={source === ALL_LOGS_SOURCE}
        />
      ))}
      {entries.length === 0 && (
        <p>{search === "" ? "This log is empty." : "No retained line contains this text."}</p>
      )}
    </>
  );
}

function modeAfterScroll({ scrollTop, scrollHeight, clientHeight }: HTMLElement): Mode {
  return scrollHeight - scrollTop - clientHeight < NEAR ? "following" : "scrolled";
}

type ToolbarProps = LogViewerProps & {
  /** The number of loaded lines as text. Undefined while they are loading. */
  readonly found: string | undefined;
  readonly isFollowing: boolean;
  readonly onMode: (mode: Mode) => void;
  /** Undefined if no loaded line looks like an error. */
  readonly onFirstError: (() => void) | undefined;
};

function Toolbar({ found, isFollowing, onMode, onFirstError, ...log }: ToolbarProps): JSX.Element {
  return (
    <div class="log-bar">
      <SourceChoice {...log} />
      <SearchField {...log} />
      <span role="status">{log.search !== "" && found !== undefined && `${found} found`}</span>
      {onFirstError !== undefined && <button onClick={onFirstError}>First error</button>}
      <button onClick={() => onMode(isFollowing ? "paused" : "following")}>
        <Icon name={isFollowing ? "pause" : "play"} /> {isFollowing ? "Pause" : "Follow"}
      </button>
    </div>
  );
}

function SourceChoice({ deployment, source, onChange }: LogViewerProps): JSX.Element {
  const { value: sources = [] } = useQuery(`log sources ${deployment}`, (api) => api.logSources(deployment));
  const names = new Set([BUILD_LOG_ID, ALL_LOGS_SOURCE, ...sources.map(({ name }) => name), source]);
  return (
    <select
      aria-label="Log source"
      value={source}
      onChange={({ currentTarget }) => onChange({ source: currentTarget.value })}
    >
      {[...names].map((name) => (
        <option key={name} value={name}>
          {name === BUILD_LOG_ID ? "Build" : name === ALL_LOGS_SOURCE ? "All instances" : name}
        </option>
      ))}
    </select>
  );
}

function SearchField({ search, onChange }: LogViewerProps): JSX.Element {
  const [typed, setTyped] = useState(search);
  useEffect(() => setTyped(search), [search]);
  useEffect(() => {
    if (typed === search) return undefined;
    const timer = setTimeout(() => onChange({ search: typed }), TYPING_MS);
    return () => clearTimeout(timer);
  }, [typed]);
  return (
    <input
      type="search"
      aria-label="Search the log"
      placeholder="Search the log"
      value={typed}
      spellcheck={false}
      onInput={({ currentTarget }) => setTyped(currentTarget.value)}
    />
  );
}

type LogRowProps = {
  readonly number: number;
  readonly entry: DeploymentLogLine;
  readonly search: string;
  readonly showsSource: boolean;
};

/** One line of a log. The element is memoized, because the log renders all of its lines whenever one is added. */
function LogRow({ number, entry, search, showsSource }: LogRowProps): JSX.Element {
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
          {splitAtMatches(toPlainLogLine(text, search), search).map((part, index) =>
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
  const clock = formatTimeOfDay(at, true);
  if (new Date(at).toDateString() !== new Date().toDateString()) return `${formatDay(at)} ${clock}`;
  return `${clock}.${String(Math.floor(at) % 1_000).padStart(3, "0")}`;
}

export function parseLogViewerQuery(
  deployment: string,
  query: UiRoute["query"],
  defaultSource: string,
): LogViewQuery {
  return { deployment, source: query["log"] || defaultSource, search: query["search"] ?? "" };
}

/** Changes the URL without adding a history entry. */
export function setLogQuery({ source, search }: Partial<LogViewQuery>): void {
  const { path, query } = parseRoute(location.hash);
  location.replace(
    hrefTo(path, { ...query, log: source ?? query["log"], search: (search ?? query["search"]) || undefined }),
  );
}

/** Returns the arguments of the `slipway` command that shows the same lines. */
export function logsCliArgs({ deployment, source, search }: LogViewQuery): readonly string[] {
  return [
    "logs",
    deployment,
    `--source=${source}`,
    ...(search === "" ? [] : [`--search=${search}`]),
    "--timestamps",
    "--follow",
  ];
}

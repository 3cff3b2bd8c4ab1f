/** A log that follows new lines. It can be searched, filtered by instance and paused, and it can jump to the first error. */
import { errorText, Icon, formatCount } from "@holdfast/ui";
import type { JSX } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";

import { ALL_INSTANCES_LOG, BUILD_LOG } from "../../../model/log-sources.ts";
import { useQuery } from "../session/session.ts";
import type { LoadedLog } from "./loaded-log.ts";
import { LogRow } from "./log-line.tsx";
import { isErrorLine } from "./log-text.ts";
import { useLog, type LogSelection } from "./use-log.ts";

/** The delay between the last keystroke and the search. */
const TYPING_MS = 250;
/** The view counts as scrolled to the end within this many pixels. */
const NEAR = 24;

/** "scrolled" pauses the log until the user scrolls back to the end. "paused" lasts until the user resumes. */
type Mode = "following" | "scrolled" | "paused";

type LogViewerProps = LogSelection & {
  /** Receives a new source or search string. The caller stores them in the URL. */
  readonly onChange: (change: Partial<Pick<LogSelection, "source" | "search">>) => void;
};

export function LogViewer(props: LogViewerProps): JSX.Element {
  const { deployment, source, search } = props;
  const [mode, setMode] = useState<Mode>("following");
  useLayoutEffect(() => setMode("following"), [deployment, source, search]);
  const { log, problem, loadOlder } = useLog(props, mode === "following");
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
        aria-label={`Log of ${source === ALL_INSTANCES_LOG ? "all instances" : source}`}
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

type LinesProps = LogSelection & { readonly log: LoadedLog; readonly onOlder: () => void };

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
          showsSource={source === ALL_INSTANCES_LOG}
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
  const names = new Set([BUILD_LOG, ALL_INSTANCES_LOG, ...sources.map(({ name }) => name), source]);
  return (
    <select
      aria-label="Log source"
      value={source}
      onChange={({ currentTarget }) => onChange({ source: currentTarget.value })}
    >
      {[...names].map((name) => (
        <option key={name} value={name}>
          {name === BUILD_LOG ? "Build" : name === ALL_INSTANCES_LOG ? "All instances" : name}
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

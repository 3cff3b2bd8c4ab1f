/** A live, searchable view of the log of a build, a region's instances or a worker. It can jump to the first error. */
import { errorText, Name, shownCount } from "@holdfast/ui";
import { shownLine } from "@holdfast/ui/text";
import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";

import { useSession } from "../frame/session.ts";
import { firstErrorIn, matchesOf } from "./log-search.ts";

/** The maximum number of lines shown. The CLI can show the whole log. */
const LINES_MAX = 2_000;
/** The number of lines in the initial request. */
const LINES_FIRST = 500;
/** Lines that arrive within this many milliseconds are rendered together. */
const TOGETHER_MS = 100;
/** The view scrolls automatically while it is within this many pixels of the end. */
const NEAR = 40;

type LogViewProps = {
  readonly deployment: string;
  readonly sources: readonly string[];
  /** The initially selected source. */
  readonly source: string;
};

export function LogView({ deployment, sources, source: given }: LogViewProps): JSX.Element {
  const [source, setSource] = useState(given);
  const [search, setSearch] = useState("");
  const { lines, problem } = useLog(deployment, source);
  const box = useRef<HTMLDivElement>(null);
  const isAtEnd = useRef(true);
  useEffect(() => {
    if (isAtEnd.current && box.current !== null) box.current.scrollTop = box.current.scrollHeight;
  }, [lines]);
  const error = firstErrorIn(lines);
  const found = matchesOf(lines, search);
  const show = (line: number): void => {
    setSearch("");
    isAtEnd.current = false;
    requestAnimationFrame(() => {
      const row = box.current?.querySelector<HTMLElement>(`[data-line="${line}"]`);
      row?.scrollIntoView({ block: "center" });
      row?.focus({ preventScroll: true });
    });
  };
  return (
    <section aria-labelledby="log">
      <h2 id="log">Log</h2>
      <div class="log-bar">
        {sources.map((each) => (
          <button key={each} aria-pressed={each === source} onClick={() => setSource(each)}>
            {each === "build" ? "Build" : <Name>{each}</Name>}
          </button>
        ))}
        <input
          type="search"
          aria-label="Search the log"
          placeholder="Search"
          value={search}
          onInput={({ currentTarget }) => setSearch(currentTarget.value)}
        />
        {search !== "" && <span role="status">{shownCount(found.length)} found</span>}
        {error !== undefined && search === "" && <button onClick={() => show(error)}>First error</button>}
      </div>
      <div
        class="log"
        ref={box}
        tabIndex={0}
        role="log"
        aria-label={`Log of ${source}`}
        aria-live="off"
        dir="ltr"
        onScroll={({ currentTarget: { scrollTop, scrollHeight, clientHeight } }) => {
          isAtEnd.current = scrollHeight - scrollTop - clientHeight < NEAR;
        }}
      >
        {found.map((index) => (
          <div key={index} data-line={index} tabIndex={-1} class={index === error ? "error" : undefined}>
            {shownLine(lines[index] ?? "") || " "}
          </div>
        ))}
        {lines.length === 0 && problem === undefined && <p>No log output yet.</p>}
      </div>
      <p class="problem" role="alert">
        {problem !== undefined && errorText(problem)}
      </p>
    </section>
  );
}

type Log = { readonly lines: readonly string[]; readonly problem: unknown };
const EMPTY: Log = { lines: [], problem: undefined };

/** Follows a log while the component is mounted. */
function useLog(deployment: string, source: string): Log {
  const { api } = useSession();
  const [log, setLog] = useState(EMPTY);
  useEffect(() => {
    const stop = new AbortController();
    const { signal } = stop;
    let waiting: string[] = [];
    let timer: ReturnType<typeof setTimeout> | undefined;
    const flush = (): void => {
      timer = undefined;
      const more = waiting;
      waiting = [];
      setLog((last) => ({ lines: [...last.lines, ...more].slice(-LINES_MAX), problem: undefined }));
    };
    const read = async (): Promise<void> => {
      for await (const lines of api.followLog(deployment, { source, lines: LINES_FIRST, signal })) {
        waiting.push(...lines);
        timer ??= setTimeout(flush, TOGETHER_MS);
      }
    };
    setLog(EMPTY);
    read().catch((problem: unknown) => {
      if (!signal.aborted) setLog((last) => ({ ...last, problem }));
    });
    return () => {
      clearTimeout(timer);
      stop.abort();
    };
  }, [api, deployment, source]);
  return log;
}

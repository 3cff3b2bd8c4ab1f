/** Reads and follows a log. */
import { useEffect, useLayoutEffect, useMemo, useState } from "preact/hooks";

import type { AppLogPage } from "../../../operations/logs.ts";
import { useRerender, useSession } from "../session/session.ts";
import { toLoadedLog, withNewerLines, withOlderLines, type LogViewBuffer } from "./loaded-log.ts";

/** The number of lines in one request. */
const PAGE_LINES = 500;
/** Lines that arrive within this many milliseconds are rendered together. */
const TOGETHER_MS = 100;
/** After a longer pause, following starts again with the newest lines, because the next lines may have been deleted. */
const RESUME_MS_MAX = 60_000;

export type LogViewQuery = { readonly deployment: string; readonly source: string; readonly search: string };

type LogState = {
  /** Undefined until the first response. */
  log?: LogViewBuffer;
  /** The error of the last request, if it failed. */
  problem?: unknown;
  isStreaming?: boolean;
  /** The time at which the last stream was closed. */
  stoppedAt?: number;
};

/**
 * Follows the selected log while `isFollowing` is true, and resumes after the last line. A hidden tab does not follow, because
 * browsers allow only six connections per server.
 */
export function useDeploymentLog(
  selection: LogViewQuery,
  isFollowing: boolean,
): Readonly<LogState> & { readonly loadOlder: () => Promise<void> } {
  const { api } = useSession();
  const { deployment, source, search } = selection;
  const query = { source, lines: PAGE_LINES, ...(search === "" ? {} : { search }) };
  // Each selection has its own state, so neither old lines nor late responses can appear under a new selection.
  const state = useMemo<LogState>(() => ({}), [api, deployment, source, search]);
  const render = useRerender();
  const update = (change: LogState): void => {
    Object.assign(state, { problem: undefined }, change);
    render();
  };
  const isActive = useIsVisible() && isFollowing;
  useLayoutEffect(() => {
    if (!isActive) return undefined;
    state.isStreaming = true;
    const stop = new AbortController();
    const { signal } = stop;
    const after = Date.now() - (state.stoppedAt ?? 0) < RESUME_MS_MAX ? state.log?.end : undefined;
    /** True once this stream continues the loaded lines. */
    let isContinuing = after !== undefined;
    const arrived: AppLogPage[] = [];
    let timer: ReturnType<typeof setTimeout> | undefined;
    const flush = (): void => {
      timer = undefined;
      if (state.log !== undefined) update({ log: withNewerLines(state.log, arrived.splice(0)) });
    };
    const read = async (): Promise<void> => {
      for await (const page of api.followLogEntries(deployment, { ...query, signal, lastEventId: after })) {
        if (signal.aborted) return;
        if (!isContinuing) update({ log: toLoadedLog(page) });
        else {
          arrived.push(page);
          timer ??= setTimeout(flush, TOGETHER_MS);
        }
        isContinuing = true;
      }
    };
    read().catch((problem: unknown) => {
      if (signal.aborted) return;
      // A later flush would clear the error.
      clearTimeout(timer);
      if (arrived.length > 0) flush();
      isContinuing = false;
      update({ problem });
    });
    // Lines that have not been rendered are discarded. The cursor is before them, so they arrive again.
    return () => {
      state.isStreaming = false;
      if (isContinuing) state.stoppedAt = Date.now();
      clearTimeout(timer);
      stop.abort();
    };
  }, [state, isActive]);

  const loadOlder = async (): Promise<void> => {
    const before = state.log?.older;
    if (before === undefined) return;
    try {
      const page = await api.logEntries(deployment, { ...query, before });
      // If the newest lines would be dropped while a stream continues after them, the lines would have a gap.
      if (state.log?.older === before && !state.isStreaming) update({ log: withOlderLines(state.log, page) });
    } catch (problem) {
      update({ problem });
    }
  };
  return { ...state, loadOlder };
}

function useIsVisible(): boolean {
  const [isVisible, setIsVisible] = useState(!document.hidden);
  useEffect(() => {
    const update = (): void => setIsVisible(!document.hidden);
    document.addEventListener("visibilitychange", update);
    return () => document.removeEventListener("visibilitychange", update);
  }, []);
  return isVisible;
}

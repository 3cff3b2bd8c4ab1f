/** A hook that fetches data from the server and keeps showing the last response until a newer one arrives. */
import { useEffect, useState } from "preact/hooks";

import { isUnauthorizedError, useSession } from "./session.ts";

const SLOW_MS = 300;
/**
 * The minimum wait before a refetch, as a multiple of the last request's duration. It limits the load that a live page puts
 * on the server.
 */
const COOLDOWN_FACTOR = 20;
/**
 * The upper bound of the wait that is computed from `COOLDOWN_FACTOR`. Without this bound, one slow response would delay updates
 * for too long.
 */
const COOLDOWN_MS_MAX = 10_000;
/** The polling interval while no change notifications are available. */
const POLL_MS = 5_000;
/**
 * The refresh interval when nothing changes. A refresh is still needed, because the server's messages contain durations that
 * go stale.
 */
const STALE_MS = 20_000;

export type FetchState<Value> = {
  readonly value: Value | undefined;
  /** The error of the last request, if it failed. `value` is then from an earlier request. */
  readonly error: unknown;
  /** The time at which `value` was received. */
  readonly at: number | undefined;
  readonly isSlow: boolean;
  readonly refetch: () => void;
};

type State<Value> = Omit<FetchState<Value>, "refetch">;

/**
 * @param inputs The values that the request depends on. The request is repeated when one of them changes.
 * @param everyMs The minimum interval between refetches after a change, while the page is visible. By default, the request
 * is sent only once.
 * @param invocation If set, only changes to this invocation trigger a refetch.
 */
export function useFetch<Value>(
  load: () => Promise<Value>,
  inputs: ReadonlyArray<string | number | undefined>,
  everyMs?: number,
  invocation?: string,
): FetchState<Value> {
  const { end, live } = useSession();
  const [refetches, setRefetches] = useState(0);
  const [state, setState] = useState<State<Value>>({
    value: undefined,
    error: undefined,
    at: undefined,
    isSlow: false,
  });
  const refetch = (): void => setRefetches((last) => last + 1);

  useEffect(() => {
    const stop = new AbortController();
    const { signal } = stop;
    const started = performance.now();
    const slow = setTimeout(() => setState((last) => ({ ...last, isSlow: true })), SLOW_MS);
    let hasChanged = false;
    let isCooledDown = false;
    const refetchIfDue = (): void => {
      if (hasChanged && isCooledDown) whenVisible(signal, refetch);
    };
    const change = (): void => {
      hasChanged = true;
      refetchIfDue();
    };
    if (everyMs !== undefined) {
      const leave = live.listen(invocation, change);
      signal.addEventListener("abort", leave);
    }
    const finish = (next: (last: State<Value>) => State<Value>): void => {
      clearTimeout(slow);
      if (signal.aborted) return;
      setState(next);
      if (everyMs === undefined) return;
      const tookMs = performance.now() - started;
      const cooldownMs = Math.max(everyMs, Math.min(COOLDOWN_MS_MAX, COOLDOWN_FACTOR * tookMs));
      after(cooldownMs, signal, () => {
        isCooledDown = true;
        refetchIfDue();
      });
      after(Math.max(cooldownMs, POLL_MS), signal, () => {
        if (!live.isConnected) change();
      });
      after(Math.max(cooldownMs, STALE_MS), signal, change);
    };
    load().then(
      (value) => finish(() => ({ value, error: undefined, at: Date.now(), isSlow: false })),
      (error: unknown) => {
        if (!signal.aborted && isUnauthorizedError(error)) end();
        finish((last) => ({ ...last, error, isSlow: false }));
      },
    );
    return () => {
      clearTimeout(slow);
      stop.abort();
    };
  }, [...inputs, refetches]);

  return { ...state, refetch };
}

function after(ms: number, signal: AbortSignal, then: () => void): void {
  const timer = setTimeout(then, ms);
  signal.addEventListener("abort", () => clearTimeout(timer));
}

/** Calls `then` once the tab is visible, so that a hidden tab sends no requests. */
function whenVisible(signal: AbortSignal, then: () => void): void {
  if (!document.hidden) then();
  else document.addEventListener("visibilitychange", then, { once: true, signal });
}

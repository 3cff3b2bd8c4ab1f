/** Components for timestamps and durations. Hovering over them shows the exact time. */

import { formatElapsed, formatTime } from "@holdfast/ui";
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";

/** Renders "14:32:20" for today, or "19 Dec 14:32" for another day. */
export function DateTimeLabel({ time }: { readonly time: number }): JSX.Element {
  return <Time time={time} text={formatTime(time, Date.now())} />;
}

/** Renders the time since or until `time`, updated every second. */
export function RelativeTimeLabel({ time }: { readonly time: number }): JSX.Element {
  return <Time time={time} text={formatElapsed(wholeSeconds(Math.abs(useNow() - time)))} />;
}

function Time({ time, text }: { readonly time: number; readonly text: string }): JSX.Element {
  const exact = new Date(time).toISOString();
  return (
    <time dateTime={exact} title={exact}>
      {text}
    </time>
  );
}

type DurationProps = { readonly from: number; readonly to?: number | undefined };

/** Renders the duration between two times, or until now. */
export function ElapsedTime({ from, to }: DurationProps): JSX.Element {
  const now = useNow(to === undefined);
  return <>{formatElapsed(to === undefined ? wholeSeconds(now - from) : to - from)}</>;
}

/** Rounds to whole seconds, because the timer updates only once a second. */
function wholeSeconds(ms: number): number {
  return Math.max(1, Math.round(ms / SECOND_MS)) * SECOND_MS;
}

const SECOND_MS = 1_000;

/** Provides the current time for timers on the page. Updates pause while the tab is hidden. */
export function useNow(isRunning = true): number {
  const [now, setNow] = useState(Date.now);
  useEffect(() => {
    if (!isRunning) return undefined;
    const timer = setInterval(() => {
      if (!document.hidden) setNow(Date.now());
    }, SECOND_MS);
    return () => clearInterval(timer);
  }, [isRunning]);
  return isRunning ? now : Date.now();
}

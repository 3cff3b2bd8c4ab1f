/** Provides the current time for timers on the page. Updates pause while the tab is hidden. */
import { useEffect, useState } from "preact/hooks";

const SECOND_MS = 1_000;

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

/** Waits for a moment at which a leader can hand over without interrupting a step. */

import type { Clock } from "../base/clock.ts";
import type { AttemptSession } from "./attempt-session.ts";
import type { AttemptWatch } from "./attempt-watch.ts";

/** The polling interval, and the idle time after which an attempt without a running step is asked to suspend, in ms. */
const [POLL_MS, IDLE_MS] = [10, 500];

/** Returns true as soon as no step is running. Returns false after `ms`, or immediately if a step has already taken that long. */
export async function waitForSteps(
  attempts: { values(): Iterable<AttemptSession> },
  watch: AttemptWatch,
  clock: Pick<Clock, "elapsed" | "after">,
  ms: number,
): Promise<boolean> {
  const asked = new Set<AttemptSession>();
  for (const deadline = clock.elapsed() + ms; clock.elapsed() < deadline;) {
    // Other transports may report a step only after it has ended, so their attempts must end or suspend.
    const busy = Array.from(attempts.values()).filter(
      (each) => !each.handsOver || watch.isExecutingStep(each),
    );
    if (busy.length === 0) return true;
    for (const attempt of busy) {
      const silentMs = attempt.silentMs(clock.elapsed());
      if (watch.isExecutingStep(attempt)) {
        if (silentMs >= ms) return false;
      } else if (silentMs >= IDLE_MS && !asked.has(attempt)) {
        asked.add(attempt);
        attempt.session?.requestSuspend();
      }
    }
    await new Promise<void>((resolve) => void clock.after(POLL_MS, resolve));
  }
  return false;
}

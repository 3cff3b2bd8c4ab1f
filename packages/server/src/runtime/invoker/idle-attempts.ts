/** Selects the idle attempts whose handlers are asked what they await. */
import type { AttemptSession } from "./attempt-session.ts";

/** The idle time before a handler is asked what it awaits. A busier handler's response would already be out of date. */
const IDLE_MS_MIN = 100;
/** The maximum number of idle handlers that are queried in one call. Querying this many takes a few milliseconds. */
const IDLE_QUERIED_MAX = 1_000;
/** The maximum number of attempts that are searched for idle handlers in one call. */
const IDLE_VISITED_MAX = 10_000;

export function idleAttemptIds(attempts: Iterable<AttemptSession>, now: number): readonly string[] {
  const found: string[] = [];
  let visited = 0;
  for (const attempt of attempts) {
    if (++visited > IDLE_VISITED_MAX) break;
    if (attempt.silentMs(now) < IDLE_MS_MIN) continue;
    if (found.push(attempt.id) === IDLE_QUERIED_MAX) break;
  }
  return found;
}

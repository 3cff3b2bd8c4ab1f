/** Asks handlers what they are waiting for, to show it to operators. No engine behavior depends on the responses. */

import type { AwaitedIds } from "@holdfast/protocol";

import type { Clock } from "../../base/index.ts";
import type { AttemptSession } from "./attempt-session.ts";

const RESPONSE_MS_MAX = 100;

type WaitListener = (awaiting: AwaitedIds | undefined) => void;

export class HandlerWaitQueries {
  readonly #clock: Clock;
  readonly #listeners = new Map<AttemptSession, WaitListener[]>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns the responses that arrive in time, by invocation ID. */
  query(attempts: readonly AttemptSession[]): Promise<ReadonlyMap<string, AwaitedIds>> {
    const responses = new Map<string, AwaitedIds>();
    const pending = new Set(attempts.filter(({ session }) => session?.requestAwaited() === true));
    if (pending.size === 0) return Promise.resolve(responses);
    return new Promise((resolve) => {
      const stop = this.#clock.after(RESPONSE_MS_MAX, () => resolve(responses));
      for (const attempt of pending) {
        const listeners = this.#listeners.get(attempt) ?? [];
        this.#listeners.set(attempt, listeners);
        listeners.push((awaiting) => {
          if (awaiting !== undefined) responses.set(attempt.id, awaiting);
          pending.delete(attempt);
          if (pending.size > 0) return;
          stop();
          resolve(responses);
        });
      }
    });
  }

  /** Call this when an attempt has responded or ended. */
  resolve(attempt: AttemptSession, awaiting: AwaitedIds | undefined): void {
    const listeners = this.#listeners.get(attempt);
    if (listeners === undefined) return;
    this.#listeners.delete(attempt);
    for (const listener of listeners) listener(awaiting);
  }
}

/** The idle time before a handler is asked what it awaits. A busier handler's response would already be out of date. */
const IDLE_MS_MIN = 100;
/** The maximum number of idle handlers that are queried in one call. Querying this many takes a few milliseconds. */
const IDLE_QUERIED_MAX = 1_000;
/** The maximum number of attempts that are searched for idle handlers in one call. */
const IDLE_VISITED_MAX = 10_000;

/** Selects the idle attempts whose handlers are asked what they await. */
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

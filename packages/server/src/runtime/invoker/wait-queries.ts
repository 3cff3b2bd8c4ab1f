/** Asks handlers what they are waiting for, to show it to operators. No engine behavior depends on the responses. */

import type { AwaitingSet } from "@holdfast/protocol";

import type { Clock } from "../../base/index.ts";
import type { AttemptSession } from "./attempt-session.ts";

/** The maximum wait for a handler's response, in ms. */
const RESPONSE_MS_MAX = 100;

type WaitListener = (awaiting: AwaitingSet | undefined) => void;

export class WaitQueries {
  readonly #clock: Clock;
  readonly #hearers = new Map<AttemptSession, WaitListener[]>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns the responses that arrive in time, by invocation ID. */
  ask(attempts: readonly AttemptSession[]): Promise<ReadonlyMap<string, AwaitingSet>> {
    const responses = new Map<string, AwaitingSet>();
    const asked = new Set(attempts.filter(({ session }) => session?.askAwaited() === true));
    if (asked.size === 0) return Promise.resolve(responses);
    return new Promise((resolve) => {
      const stop = this.#clock.after(RESPONSE_MS_MAX, () => resolve(responses));
      for (const attempt of asked) {
        const hearers = this.#hearers.get(attempt) ?? [];
        this.#hearers.set(attempt, hearers);
        hearers.push((awaiting) => {
          if (awaiting !== undefined) responses.set(attempt.id, awaiting);
          asked.delete(attempt);
          if (asked.size > 0) return;
          stop();
          resolve(responses);
        });
      }
    });
  }

  /** Call this when an attempt has responded or ended. */
  tell(attempt: AttemptSession, awaiting: AwaitingSet | undefined): void {
    const hearers = this.#hearers.get(attempt);
    if (hearers === undefined) return;
    this.#hearers.delete(attempt);
    for (const hear of hearers) hear(awaiting);
  }
}

/** Detects a process that has stopped responding. */

import type { Clock } from "../../base/index.ts";

const PING_MS = 1_000;
export const MISSED_PINGS_MAX = 15;
const LATE_PINGS = 5;

/** Counts pings and not elapsed time, so that a pause of the supervisor or of the whole machine counts as only one ping. */
export class PingWatch {
  #missed = 0;
  #cancel: () => void;

  constructor(clock: Clock, ping: () => void, onUnresponsive: () => void) {
    const tick = (): void => {
      if (this.#missed++ === MISSED_PINGS_MAX) return onUnresponsive();
      ping();
      this.#cancel = clock.after(PING_MS, tick);
    };
    this.#cancel = clock.after(PING_MS, tick);
  }

  /** True if the process has not responded for several seconds. */
  get isLate(): boolean {
    return this.#missed > LATE_PINGS;
  }

  onResponse(): void {
    this.#missed = 0;
  }

  close(): void {
    this.#cancel();
  }
}

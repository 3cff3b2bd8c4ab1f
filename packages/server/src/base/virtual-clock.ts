/** A clock for tests and simulations. It advances only when `step` is called. */

import * as timers from "node:timers";

import type { Clock } from "./clock.ts";

// Keep the real timers. `replay: "always"` updates named imports from built-in modules, which copies a test's fakes to them.
const { clearImmediate, setImmediate } = timers;

/** The default start of an application's tests: 2030-01-01T00:00:00Z, which is easy to tell apart from the real time. */
export const TEST_START_TIME = 1_893_456_000_000;
/** The virtual time between two retention sweeps in an application's tests, in milliseconds. */
export const TEST_RETENTION_INTERVAL_MS = 3_600_000;

type Alarm = { readonly at: number; readonly order: number; readonly wake: () => void };

export class VirtualClock implements Clock {
  #now: number;
  #order = 0;
  #alarms = new Set<Alarm>();

  constructor(start: number) {
    this.#now = start;
  }

  now(): number {
    return this.#now;
  }

  elapsed(): number {
    return this.#now;
  }

  after(ms: number, wake: () => void): () => void {
    const alarm: Alarm = { at: this.#now + Math.max(0, ms), order: this.#order++, wake };
    this.#alarms.add(alarm);
    return () => this.#alarms.delete(alarm);
  }

  soon(run: () => void): void {
    setImmediate(run);
  }

  /** Returns the time of the next alarm, or infinity if there is none. */
  nextAlarm(): number {
    return this.#next()?.at ?? Number.POSITIVE_INFINITY;
  }

  #next(): Alarm | undefined {
    let next: Alarm | undefined;
    for (const alarm of this.#alarms) {
      if (next === undefined || alarm.at < next.at || (alarm.at === next.at && alarm.order < next.order))
        next = alarm;
    }
    return next;
  }

  /** Advances to `to`. If an alarm is due by then, advances only to that alarm and fires it. Returns true if an alarm fired. */
  step(to: number): boolean {
    const next = this.#next();
    if (next === undefined || next.at > to) {
      this.#now = Math.max(this.#now, to);
      return false;
    }
    this.#alarms.delete(next);
    this.#now = Math.max(this.#now, next.at);
    next.wake();
    return true;
  }
}

/** A virtual clock whose timers fire immediately for a delay of 0 or less, without the clock advancing. */
export class TestClock extends VirtualClock {
  override after(ms: number, wake: () => void): () => void {
    if (ms > 0) return super.after(ms, wake);
    const immediate = setImmediate(wake);
    return () => clearImmediate(immediate);
  }
}

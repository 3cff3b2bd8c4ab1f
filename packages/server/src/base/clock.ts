// Imported explicitly, because tests replace the globals with fakes.
import { performance } from "node:perf_hooks";
import { clearTimeout, setImmediate, setTimeout } from "node:timers";

/** The latest time that a `Date` can represent, in epoch milliseconds. Nothing is scheduled later than this. */
export const EPOCH_MS_MAX = 8.64e15;

/** The server's source of time and timers. Injected, so that tests and simulations control it. */
export interface Clock {
  /** Milliseconds since the Unix epoch. May jump in either direction. */
  now(): number;
  /** Monotonic milliseconds since an arbitrary origin. Might not advance while the machine sleeps. */
  elapsed(): number;
  /**
   * Calls `wake` once after at least `ms` milliseconds. The returned function cancels the timer. Does not keep the process alive.
   */
  after(ms: number, wake: () => void): () => void;
  /** Calls `run` at the end of the current event-loop tick, after the pending events have been handled. */
  soon(run: () => void): void;
}

/** The system clocks and timers from which a `Clock` is built. */
export type TimeSource = {
  /** The wall clock. */
  readonly now: () => number;
  /** Monotonic milliseconds since an arbitrary origin. Might not advance while the machine sleeps. */
  readonly elapsed: () => number;
  /** `ms` is at most `RECHECK_MS`. Does not keep the process alive. */
  setTimer(ms: number, wake: () => void): () => void;
};

/**
 * The maximum interval between two clock checks. System timers do not advance while the machine sleeps, but a due timer must
 * fire soon after a laptop wakes, a machine is migrated, or its clock is set.
 */
const RECHECK_MS = 60_000;

/**
 * Creates a clock whose timers fire as soon as they are due by either the wall clock or the monotonic clock. A jump in one
 * of the two therefore never delays a timer for long.
 */
export function createClock(time: TimeSource): Pick<Clock, "now" | "elapsed" | "after"> {
  return {
    now: time.now,
    elapsed: time.elapsed,
    after(ms, wake) {
      const due = time.now() + ms;
      const startedAt = time.elapsed();
      let stop = (): void => {};
      const check = (): void => {
        const left = Math.min(due - time.now(), ms - (time.elapsed() - startedAt));
        if (left <= 0) wake();
        else stop = time.setTimer(Math.min(Math.ceil(left), RECHECK_MS), check);
      };
      stop = time.setTimer(Math.min(Math.max(0, ms), RECHECK_MS), check);
      return () => stop();
    },
  };
}

export const systemClock: Clock = {
  ...createClock({
    now: () => Date.now(),
    elapsed: () => performance.now(),
    setTimer(ms, wake) {
      const timeout = setTimeout(wake, ms);
      timeout.unref();
      return () => clearTimeout(timeout);
    },
  }),
  soon: (run) => {
    setImmediate(run);
  },
};

/** Formats a time as ISO 8601. Times beyond the range of `Date` become its maximum. */
export function toIso(at: number): string {
  return new Date(Math.min(at, EPOCH_MS_MAX)).toISOString();
}

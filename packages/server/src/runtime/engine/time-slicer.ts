/**
 * Shares the engine's thread between calls and long background work, such as lists, counts and bulk actions. Background work
 * calls `pause` between small steps, and runs in time slices, one task at a time. While records are being applied, each
 * slice is followed by a period that is reserved for calls.
 */

import type { Clock } from "../../base/index.ts";

/** The length of a slice, in ms. If the steps are small, this is the longest that background work delays a call. */
const SLICE_MS = 1;
/** After a slice, the thread is reserved for calls for this multiple of the slice's length. */
const CALLS_SHARE = 4;

export type TimeSlicerOptions = {
  readonly clock: Pick<Clock, "elapsed" | "after" | "soon">;
  /** Increases with every applied record. */
  readonly progress: () => number;
};

export class TimeSlicer {
  readonly #options: TimeSlicerOptions;
  /** The background tasks that are waiting for a slice, in order. */
  readonly #waiting: Array<() => void> = [];
  #isScheduled = false;
  #isInSlice = false;
  #startedAt = 0;
  /** True if the task that has the current slice is urgent. */
  #isUrgent = false;
  /** The value of `progress` when the last slice started. */
  #progress = 0;
  /** The thread is reserved for calls until this time. */
  #callsUntil = 0;

  constructor(options: TimeSlicerOptions) {
    this.#options = options;
  }

  /**
   * Call this between steps. If the slice is used up, it returns a promise that the caller must await. No time is reserved
   * after the slice of an urgent task, so it can get a slice in every tick.
   */
  pause(priority?: "urgent"): Promise<void> | undefined {
    const { clock } = this.#options;
    if (this.#isInSlice) {
      if (clock.elapsed() - this.#startedAt < SLICE_MS) return undefined;
      this.#endSlice();
    }
    return new Promise((resolve) => {
      this.#waiting.push(() => {
        this.#isUrgent = priority === "urgent";
        resolve();
      });
      this.#scheduleNext();
    });
  }

  #endSlice(): void {
    const now = this.#options.clock.elapsed();
    this.#isInSlice = false;
    this.#callsUntil = this.#isUrgent ? now : now + CALLS_SHARE * (now - this.#startedAt);
  }

  /** Schedules the next slice for a later tick, once the time reserved for calls has passed. */
  #scheduleNext(): void {
    if (this.#isScheduled || this.#waiting.length === 0) return;
    this.#isScheduled = true;
    const { clock, progress } = this.#options;
    clock.soon(() => {
      const left = this.#callsUntil - clock.elapsed();
      if (left > 0 && progress() !== this.#progress) clock.after(left, () => this.#beginSlice());
      else this.#beginSlice();
    });
  }

  #beginSlice(): void {
    const { clock, progress } = this.#options;
    this.#isScheduled = false;
    this.#isInSlice = true;
    this.#startedAt = clock.elapsed();
    this.#progress = progress();
    this.#waiting.shift()?.();
    // A task does not signal when it finishes, so end its slice here. This accounts for the time spent after its last call
    // to `pause`.
    clock.soon(() => {
      if (this.#isInSlice) this.#endSlice();
      this.#scheduleNext();
    });
  }
}

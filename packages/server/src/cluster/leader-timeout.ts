/**
 * Decides when a leader that appends nothing counts as failed. A leader is also silent while the backend pauses all writes, and
 * while it stores a large entry. A takeover would fix neither, and would interrupt running steps. A wrong decision affects only
 * the time of a takeover.
 */

import type { Clock } from "../base/index.ts";

/** After this silence, a heartbeat is overdue, in ms. It is below the minimum of `cluster.takeOverAfter`. */
const OVERDUE_MS = 700;
/** A request that takes this fraction of the takeover timeout shows that the backend has paused. */
const SLOW_FRACTION = 1 / 4;
/** Only requests that start this soon after the last entry restart the timeout, so a slow backend still allows a takeover. */
const PAUSE_MS = 5_000;
/** The extra time for a leader that is appending: to repeat a lost request, and to reconnect after a pause, in ms. */
const [RETRY_MS, RECONNECT_MS] = [1_000, 5_000];
/** An entry earns extra time at this rate, in bytes per ms. A slow append is written once and then read back. */
const BYTES_PER_MS = 500;

export type LeaderTimeoutOptions = {
  readonly clock: Clock;
  readonly takeOverMs: number;
  /** See `SharedLog.probe`. */
  readonly probe: () => Promise<void>;
  /** Returns the leader's `SharedLog.pendingBytes`, or undefined if the leader does not respond. Never rejects. */
  readonly askLeader: () => Promise<number | undefined>;
};

/** One instance covers the time from one entry to the next. All times are `Clock.elapsed` values. */
export class LeaderTimeout {
  readonly #options: LeaderTimeoutOptions;
  readonly #entryAt: number;
  /** The last time at which the backend failed or was slow for this server. */
  #pausedAt: number | undefined;
  #appending: { readonly at: number; readonly bytes: number } | undefined;
  #isAsking = false;

  constructor(options: LeaderTimeoutOptions) {
    this.#options = options;
    this.#entryAt = options.clock.elapsed();
  }

  /** The time since the last entry or pause. */
  get ms(): number {
    return this.#options.clock.elapsed() - (this.#pausedAt ?? this.#entryAt);
  }

  /** True if the leader has missed a heartbeat. */
  get isOverdue(): boolean {
    return this.#options.clock.elapsed() - this.#entryAt >= OVERDUE_MS;
  }

  /** Returns a warning for a takeover from a responsive leader that could not store a large entry. */
  slowEntryWarning(): string | undefined {
    const { clock, takeOverMs } = this.#options;
    const { at = 0, bytes = 0 } = this.#appending ?? {};
    if (bytes / BYTES_PER_MS < RETRY_MS || clock.elapsed() - at >= takeOverMs) return undefined;
    return (
      `The leader could not store a log entry of ${bytes} bytes in ${Math.round(this.ms / 1_000)} seconds, so this server has taken over. ` +
      "A step with a result of that size runs again, until retry.crashesMax takeovers pause its invocation. " +
      "Reduce the size of the value, or use a backend that writes at least 2 MB per second"
    );
  }

  /** Restarts the timeout, because the leader probably could not write either. */
  recordPause(): void {
    this.#pausedAt = this.#options.clock.elapsed();
  }

  /**
   * Returns the value of `ms` at which the leader counts as failed. Call this after each read that finds no new entry, with the time
   * at which the read started. Rejects if the backend accepts no writes.
   */
  async timeoutMs(readAt: number): Promise<number> {
    const { clock, takeOverMs, probe } = this.#options;
    if (!this.isOverdue) return takeOverMs;
    // The response is not awaited, so a dead or frozen leader delays nothing.
    if (!this.#isAsking) void this.#probe();
    await probe();
    const now = clock.elapsed();
    if (now - readAt >= SLOW_FRACTION * takeOverMs && readAt - this.#entryAt < PAUSE_MS) this.recordPause();
    const appending = this.#appending;
    if (appending === undefined || now - appending.at >= takeOverMs) return takeOverMs;
    const extraMs = this.#pausedAt === undefined ? RETRY_MS : RECONNECT_MS;
    return takeOverMs + extraMs + appending.bytes / BYTES_PER_MS;
  }

  async #probe(): Promise<void> {
    this.#isAsking = true;
    const bytes = await this.#options.askLeader();
    this.#isAsking = false;
    if (bytes === undefined) return;
    // The size never shrinks, because the leader may have started its next append before this server has read the large one.
    this.#appending = {
      at: this.#options.clock.elapsed(),
      bytes: Math.max(bytes, this.#appending?.bytes ?? 0),
    };
  }
}

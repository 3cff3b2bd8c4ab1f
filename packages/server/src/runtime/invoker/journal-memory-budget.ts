/**
 * Limits the total size of the large journals that attempts load concurrently, so that memory use does not grow with the
 * length of a draining queue.
 *
 * An attempt reserves the size of its journal when it starts. The reservation ends with the attempt. While other attempts
 * wait for the budget, blocked handlers are asked to suspend, and reservations expire. Expiry prevents a deadlock, because
 * any handler may depend on an attempt that is waiting, for example through an HTTP request in a step.
 */
import { isRateLimitedOrPaused, replayLoadBytes, type Invocation, type Tables } from "@holdfast/engine";

import type { EngineClock } from "../processor/engine-clock.ts";
import type { AttemptSession } from "./attempt-session.ts";
import { idleMsBeforeSuspension } from "./early-suspension.ts";

/** A journal of at most this size does not count toward the budget. */
const SMALL_JOURNAL_BYTES_MAX = 1024 * 1024;
/** The age at which a reservation expires, in ms. */
const RESERVATION_MS_MAX = 10_000;
const CHECK_INTERVAL_MS = 100;

export type JournalMemoryBudgetOptions = {
  readonly clock: EngineClock;
  readonly tables: Tables;
  readonly bytesMax: number;
  readonly isExecutingStep: (attempt: AttemptSession) => boolean;
  readonly onChecked: () => void;
};

export class JournalMemoryBudget {
  readonly #options: JournalMemoryBudgetOptions;
  readonly #reservations = new Map<AttemptSession, number>();
  #reservedBytes = 0;
  #cancelCheck: (() => void) | undefined;

  constructor(options: JournalMemoryBudgetOptions) {
    this.#options = options;
  }

  /** The last reservation may exceed the budget, so a journal of any size can be loaded. */
  get isExhausted(): boolean {
    return this.#reservedBytes > 0 && this.#reservedBytes >= this.#options.bytesMax;
  }

  /** Rate-limited attempts never wait. Delayed attempts could start together and exceed the rate. */
  mustWait(row: Readonly<Invocation>): boolean {
    return isLarge(row) && this.isExhausted && !isRateLimitedOrPaused(this.#options.tables, row.target);
  }

  reserve(attempt: AttemptSession, row: Readonly<Invocation>): void {
    if (!isLarge(row)) return;
    this.#reservations.set(attempt, replayLoadBytes(row));
    this.#reservedBytes += replayLoadBytes(row);
  }

  release(attempt: AttemptSession): void {
    if (this.#reservedBytes === 0) return;
    this.#reservedBytes -= this.#reservations.get(attempt) ?? 0;
    this.#reservations.delete(attempt);
  }

  /** Schedules one check of the reservations. Call this while attempts are waiting for the budget. */
  scheduleCheck(): void {
    this.#cancelCheck ??= this.#options.clock.after(CHECK_INTERVAL_MS, () => this.#check());
  }

  #check(): void {
    this.#cancelCheck = undefined;
    const now = this.#options.clock.elapsed();
    for (const attempt of this.#reservations.keys()) {
      if (now - attempt.startedAt >= RESERVATION_MS_MAX) this.release(attempt);
      else if (this.isExhausted) this.#suspendIfBlocked(attempt, now);
    }
    this.#options.onChecked();
  }

  #suspendIfBlocked(attempt: AttemptSession, now: number): void {
    const { tables, isExecutingStep } = this.#options;
    if (attempt.earlyRequest !== undefined || attempt.hasPending || isExecutingStep(attempt)) return;
    const journalLength = attempt.rowIn(tables)?.journalLength ?? 0;
    if (attempt.silentMs(now) < idleMsBeforeSuspension("if-blocked", journalLength)) return;
    attempt.earlyRequest = "if-blocked";
    attempt.session?.suspendEarly?.("if-blocked");
  }

  close(): void {
    this.#cancelCheck?.();
  }
}

function isLarge(row: Readonly<Invocation>): boolean {
  return replayLoadBytes(row) > SMALL_JOURNAL_BYTES_MAX;
}

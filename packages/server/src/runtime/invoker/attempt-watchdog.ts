/** Checks the running attempts periodically: enforces their timeouts, and suspends waiting handlers during a shortage. */

import {
  hasDeferredCancel,
  isAnyWaitingForSlot,
  isNamedUndoStep,
  isWaitingForCallees,
  type Invocation,
  type OpenCommand,
  isSlotDeadlocked,
  type WaitSearchBudget,
  type Tables,
} from "@holdfast/engine";
import type { HighChurnMap } from "@holdfast/protocol";

import type { EngineClock } from "../processor/engine-clock.ts";
import type { AttemptSession } from "./attempt-session.ts";
import { isShortOfAttempts, SUSPEND_IDLE_MS, IdleSuspensionSelector } from "./early-suspension.ts";
import type { HeldAttempts } from "./held-attempts.ts";

const SWEEP_MS_MIN = 20;
const SWEEP_MS_MAX = 1_000;
/** The number of checks per shortest timeout. This determines how late a timeout can be detected. */
const SWEEPS_PER_TIMEOUT = 4;
/** The minimum interval between checks for each running attempt, in ms. This limits the CPU share of the checks. */
const SWEEP_MS_PER_ATTEMPT = 0.01;

const VISITS_PER_TICK = 250;
/** The idle time before a handler with a deferred cancel is asked to suspend, which reveals what it is waiting for. */
const HELD_CANCEL_SILENCE_MS = 250;

export type AttemptWatchdogOptions = {
  readonly clock: EngineClock;
  readonly tables: Tables;
  readonly holds: Pick<HeldAttempts, "check">;
  readonly onTimeout: (attempt: AttemptSession) => void;
};

export class AttemptWatchdog {
  readonly #attempts: HighChurnMap<string, AttemptSession>;
  readonly #options: AttemptWatchdogOptions;
  #stopSweeping: (() => void) | undefined;
  #shortestTimeoutMs = Number.POSITIVE_INFINITY;
  #isSweeping = false;

  constructor(attempts: HighChurnMap<string, AttemptSession>, options: AttemptWatchdogOptions) {
    this.#attempts = attempts;
    this.#options = options;
  }

  isExecutingStep(attempt: AttemptSession): boolean {
    return this.executingSteps(attempt).next().done !== true;
  }

  /** Yields the completion IDs of the attempt's running steps. */
  *executingSteps({ id }: AttemptSession): Generator<number, void> {
    const now = this.#options.clock.now();
    const row = this.#options.tables.invocations.get(id);
    if (row === undefined) return;
    for (const [completionId, operation] of row.open) {
      if (isActiveStep(row, operation) && operation.nextTryAt <= now) yield completionId;
    }
  }

  /** Visits the running attempts, oldest first, over as many ticks as necessary. May skip attempts that start meanwhile. */
  scan(visit: (attempt: AttemptSession) => void, done?: () => void): void {
    const attempts = this.#attempts.values();
    let remaining = this.#attempts.size;
    const visitSlice = (): void => {
      for (let visits = 0; visits < VISITS_PER_TICK; visits++) {
        const next = attempts.next();
        if (next.done === true || remaining-- === 0) return done?.();
        visit(next.value);
      }
      this.#options.clock.soon(visitSlice);
    };
    visitSlice();
  }

  /** Call this when an attempt may be about to wait. */
  checkIfShort(attempt: AttemptSession): void {
    if (!attempt.isOver && isShortOfAttempts(attempt.capacities))
      this.checkWithin(SUSPEND_IDLE_MS["if-blocked"]);
  }

  /** Starts the timer that checks all attempts. It fires several times within the shortest timeout. */
  checkWithin(timeoutMs: number): void {
    if (timeoutMs >= this.#shortestTimeoutMs && this.#stopSweeping !== undefined) return;
    this.#shortestTimeoutMs = Math.min(timeoutMs, this.#shortestTimeoutMs);
    if (this.#isSweeping) return;
    this.#stopSweeping?.();
    const everyMs = Math.min(
      SWEEP_MS_MAX,
      Math.max(
        SWEEP_MS_MIN,
        Math.ceil(this.#attempts.size * SWEEP_MS_PER_ATTEMPT),
        Math.ceil(this.#shortestTimeoutMs / SWEEPS_PER_TIMEOUT),
      ),
    );
    this.#stopSweeping = this.#options.clock.after(everyMs, () => this.#sweep());
  }

  #sweep(): void {
    this.#stopSweeping = undefined;
    this.#shortestTimeoutMs = Number.POSITIVE_INFINITY;
    const { clock, tables, holds } = this.#options;
    const areSlotsShort = isAnyWaitingForSlot(tables);
    const budget = { invocations: WAITERS_VISITED_MAX };
    let shortest = Number.POSITIVE_INFINITY;
    const pass = new IdleSuspensionSelector();
    const check = (attempt: AttemptSession): void => {
      const now = clock.elapsed();
      if (attempt.hold !== undefined && holds.check(attempt, attempt.hold, now))
        shortest = Math.min(shortest, SUSPEND_IDLE_MS["if-blocked"]);
      const timeoutMs = this.#holdsCancel(attempt)
        ? HELD_CANCEL_SILENCE_MS
        : areSlotsShort
          ? allowedIdleMs(tables, attempt.id, budget)
          : Number.POSITIVE_INFINITY;
      const action = attempt.checkTimeouts(now, timeoutMs);
      if (action === "request-suspend") attempt.session?.requestSuspend();
      if (action === "abort" && !this.#mayTakeLonger(attempt)) {
        this.#options.onTimeout(attempt);
      } else {
        const { inactivityTimeoutMs, abortTimeoutMs } = attempt.timeouts;
        shortest = Math.min(shortest, inactivityTimeoutMs, abortTimeoutMs, timeoutMs);
        if (this.#suspendIfShort(attempt, pass, now))
          shortest = Math.min(shortest, SUSPEND_IDLE_MS["if-blocked"]);
      }
    };
    this.#isSweeping = true;
    this.scan(check, () => {
      this.#isSweeping = false;
      if (this.#attempts.size > 0) this.checkWithin(shortest);
    });
  }

  /** Asks a waiting handler to suspend if its attempt is needed. Returns true if the attempt must be checked again soon. */
  #suspendIfShort(attempt: AttemptSession, pass: IdleSuspensionSelector, now: number): boolean {
    const { session, capacities, earlyRequest: requested } = attempt;
    if (session?.suspendEarly === undefined || !isShortOfAttempts(capacities)) return false;
    if (attempt.hasPending) return true;
    if (this.isExecutingStep(attempt)) return false;
    const journalLength = attempt.rowIn(this.#options.tables)?.journalLength ?? 0;
    const request = pass.select({ capacities, idleMs: attempt.silentMs(now), journalLength, requested });
    if (request !== undefined && request !== "later") {
      attempt.earlyRequest = request;
      session.suspendEarly(request);
    }
    return request !== undefined;
  }

  /**
   * Returns true if a running step is allowed to exceed the default abort timeout. This is safe because pings or TCP
   * keepalive already detect a dead handler process, and a cancellation does not have to wait for the step to finish.
   */
  #mayTakeLonger(attempt: AttemptSession): boolean {
    return (
      attempt.timeouts.isAbortDefault &&
      attempt.session?.missesCancel !== true &&
      this.isExecutingStep(attempt)
    );
  }

  #holdsCancel(attempt: AttemptSession): boolean {
    const row = attempt.usesRestateSdk ? this.#options.tables.invocations.get(attempt.id) : undefined;
    return row !== undefined && hasDeferredCancel(row);
  }

  close(): void {
    this.#stopSweeping?.();
  }
}

/** The open steps of a failed handler were abandoned, except for its undo steps. */
function isActiveStep(row: Readonly<Invocation>, { kind, detail }: OpenCommand): boolean {
  return kind === "run" && (!isWaitingForCallees(row) || isNamedUndoStep(row, detail));
}

// Finds attempts that hold a concurrency slot while their handler is waiting for an invocation that needs the same slot.
// Suspending releases the slot, so such an attempt is asked to suspend before its inactivity timeout.

/** The idle time after which such a handler is asked to suspend, in ms. This is longer than an intercontinental round trip. */
export const CONTENDED_SLOT_SUSPEND_MS = 250;
/** The maximum number of invocations visited in one check of all attempts. This takes a few milliseconds. */
const WAITERS_VISITED_MAX = 1_000;

/**
 * Returns the idle time after which an attempt is asked to suspend, in ms. Returns infinity while a step is running, or if
 * the attempt does not hold a slot needed by an invocation that it awaits.
 */
function allowedIdleMs(tables: Tables, id: string, budget: WaitSearchBudget): number {
  const row = tables.invocations.get(id);
  if (row === undefined || !row.hasSlot) return Number.POSITIVE_INFINITY;
  for (const operation of row.open.values())
    if (isActiveStep(row, operation)) return Number.POSITIVE_INFINITY;
  return isSlotDeadlocked(tables, row, budget) ? CONTENDED_SLOT_SUSPEND_MS : Number.POSITIVE_INFINITY;
}

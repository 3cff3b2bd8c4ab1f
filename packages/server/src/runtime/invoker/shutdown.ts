/**
 * Stops an invoker without interrupting steps, and decides which attempts may still start. There are three operations:
 *
 * - `quiesce` waits until no step would be interrupted, for a handover that can be postponed.
 * - `serveDuringSlowSteps` keeps serving other calls while slow steps finish, before a drain.
 * - `drain` starts nothing more, and waits for the running steps.
 *
 * An attempt that may not start is dropped. Its invocation stays "running", so the next leader or process starts it.
 */

import type { Invocation } from "@holdfast/engine";

import type { Clock } from "../../base/index.ts";
import type { AttemptSession } from "./attempt-session.ts";
import type { AttemptWatchdog } from "./attempt-watchdog.ts";
import { type SlowStepDeps, waitForSlowSteps } from "./slow-steps.ts";

const POLL_MS = 10;
/** The idle time after which an attempt without a running step is asked to suspend, or no longer delays a drain, in ms. */
const IDLE_MS = 500;

/** How long a graceful shutdown waits for running steps, in milliseconds. */
type DrainTimeouts = {
  readonly ms: number;
  /** The timeout for steps that can be handed over to the next server. */
  readonly handOverMs: number;
};

type ShutdownDeps = {
  readonly clock: Pick<Clock, "elapsed" | "after">;
  readonly attempts: { values(): Iterable<AttemptSession> };
  readonly watch: Pick<AttemptWatchdog, "isExecutingStep" | "executingSteps">;
  readonly invoker: {
    readonly isClosed: boolean;
    readonly isRecording: boolean;
    askToSuspend(id: string, drains: boolean): void;
    flush(): void;
  };
  /** Starts the attempts that `quiesce` has delayed. */
  readonly startDelayed: () => void;
};

/**
 * The transitions are serving ⇄ quiescing, and from either to draining, which is final. A drain can begin while `quiesce` or
 * `serveDuringSlowSteps` is still waiting.
 */
type Phase = "serving" | "quiescing" | "draining";

/** The work that `serveDuringSlowSteps` has left to the next leader. No later phase takes it back. */
type DeferredWork = {
  readonly ids: Set<string>;
  readonly handlers: Set<string>;
  /** The part of the drain timeout that each invocation has already used. */
  usedDrainMs: ReadonlyMap<string, number>;
};

export class InvokerShutdown {
  readonly #deps: ShutdownDeps;
  readonly #state: { phase: Phase; deferred: DeferredWork | undefined } = {
    phase: "serving",
    deferred: undefined,
  };

  constructor(deps: ShutdownDeps) {
    this.#deps = deps;
  }

  /** While it is "quiescing", the invoker queues new attempts instead of asking `mayStart`, because they may start later. */
  get phase(): Phase {
    return this.#state.phase;
  }

  mayStart(row: Readonly<Pick<Invocation, "id" | "target">>): boolean {
    const { phase, deferred } = this.#state;
    if (phase !== "serving") return false;
    return deferred === undefined || !(deferred.ids.has(row.id) || deferred.handlers.has(handlerKey(row)));
  }

  /** Delays new attempts for a planned handover that cannot be postponed. The caller must then drain and close the engine. */
  beginHandover(): void {
    if (this.phase === "serving") this.#state.phase = "quiescing";
  }

  /**
   * Delays new attempts for up to `ms`, until every running step can be handed over. If it returns true, they stay delayed,
   * and the caller must drain and close the engine. Otherwise, work continues and no step was interrupted.
   */
  async quiesce(ms: number): Promise<boolean> {
    this.beginHandover();
    if (await this.#waitForSteps(ms)) return true;
    if (this.phase === "quiescing") this.#state.phase = "serving";
    if (!this.#deps.invoker.isClosed) this.#deps.startDelayed();
    return false;
  }

  /** Returns false after `ms`, or immediately if a step that cannot be handed over has already taken that long. */
  async #waitForSteps(ms: number): Promise<boolean> {
    const { clock, watch } = this.#deps;
    const requested = new Set<AttemptSession>();
    for (const deadline = clock.elapsed() + ms; clock.elapsed() < deadline;) {
      // A step can start at any time, and the engine learns of it later, so these attempts must end or suspend.
      const busy = this.#running().filter((each) => !each.handsOver || each.mayRepeatSteps);
      if (busy.length === 0) return true;
      const now = clock.elapsed();
      if (busy.some((each) => each.silentMs(now) >= ms && watch.isExecutingStep(each))) return false;
      for (const attempt of busy) {
        if (requested.has(attempt) || watch.isExecutingStep(attempt)) continue;
        if (!attempt.handsOver && attempt.silentMs(now) < IDLE_MS) continue;
        requested.add(attempt);
        // A handler that runs one step after another never waits, so it must start no further step.
        attempt.session?.requestSuspend(attempt.handsOver);
      }
      await this.#nextPoll();
    }
    return false;
  }

  /** See `waitForSlowSteps`. The caller must then close the engine. */
  async serveDuringSlowSteps(timeoutMs: number): Promise<void> {
    const { clock, watch, invoker } = this.#deps;
    this.#state.deferred ??= { ids: new Set(), handlers: new Set(), usedDrainMs: new Map() };
    const { deferred } = this.#state;
    const running: SlowStepDeps["running"] = () =>
      this.#running().map((each) => ({
        id: each.id,
        handler: handlerKey(each),
        steps: [...watch.executingSteps(each)],
      }));
    const defer = (id: string): void => {
      if (!deferred.ids.has(id)) invoker.askToSuspend(id, true);
      deferred.ids.add(id);
    };
    const deferHandler = (handler: string): void => {
      if (deferred.handlers.has(handler)) return;
      deferred.handlers.add(handler);
      for (const each of running()) if (each.handler === handler) defer(each.id);
    };
    deferred.usedDrainMs = await waitForSlowSteps({ clock, running, defer, deferHandler }, timeoutMs);
  }

  /**
   * Stops starting attempts and lets in-flight attempts finish their running steps. Close the invoker after the promise
   * resolves. `shouldContinue` is called on every poll and returns false if results can no longer be recorded.
   */
  async drain({ ms, handOverMs }: DrainTimeouts, shouldContinue: () => boolean): Promise<void> {
    const { clock, attempts, watch, invoker } = this.#deps;
    if (invoker.isClosed) return;
    // Only a planned handover has asked the successor which processes it reaches.
    const atRisk = new Set(
      this.phase === "quiescing" ? this.#running().filter((each) => each.mayRepeatSteps) : [],
    );
    this.#state.phase = "draining";
    const began = clock.elapsed();
    for (const attempt of attempts.values()) {
      attempt.recordActivity(began);
      attempt.session?.requestSuspend(true);
    }
    const isRecording = (): boolean => invoker.isRecording && clock.elapsed() - began < ms;
    const isAwaited = (attempt: AttemptSession): boolean => {
      const now = clock.elapsed();
      const leftMs = ms - (this.#state.deferred?.usedDrainMs.get(attempt.id) ?? 0);
      const continues = attempt.handsOver && !atRisk.has(attempt);
      if (now - began >= Math.min(leftMs, continues ? handOverMs : ms)) return false;
      return attempt.silentMs(now) < IDLE_MS || watch.isExecutingStep(attempt);
    };
    while (shouldContinue()) {
      // A step's messages may be waiting for the digest of an earlier call.
      for (const attempt of attempts.values()) attempt.listener?.flush();
      if (!isRecording() && !this.#running().some(isAwaited)) break;
      await this.#nextPoll();
    }
    // The last attempt may have ended in this tick, and closing without a flush would drop its results.
    if (shouldContinue()) invoker.flush();
  }

  #running(): AttemptSession[] {
    return Array.from(this.#deps.attempts.values());
  }

  #nextPoll(): Promise<void> {
    return new Promise((resolve) => void this.#deps.clock.after(POLL_MS, resolve));
  }
}

function handlerKey({ target }: Pick<AttemptSession, "target">): string {
  return `${target.service}/${target.handler}`;
}

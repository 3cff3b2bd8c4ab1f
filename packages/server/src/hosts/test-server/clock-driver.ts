/**
 * Advances the clock of a test server. As in the test engine, the clock steps from one alarm to the next, and the engine
 * settles after each step.
 *
 * The engine cannot see whether a handler in another process is busy, so it asks every attempt to suspend. The clock moves
 * only while no invocation is running. Every wait is then a recorded fact, and the time that an attempt has received in its
 * Start message stays correct until the attempt ends.
 */

import { setImmediate as nextTick, setTimeout as wait } from "node:timers/promises";

import { pendingStepNames } from "@holdfast/engine";

import { systemClock, TEST_RETENTION_INTERVAL_MS, type VirtualClock } from "../../base/index.ts";
import type { Engine } from "../../runtime/index.ts";

/** The engine counts as settled after this many event-loop ticks without work. */
const IDLE_TICKS = 3;
const POLL_MS = 1;

export type AdvanceOptions = {
  /** The IDs of invocations whose results the caller has yet to read. The clock stops before retention could remove one. */
  readonly keep: readonly string[];
  /** How long the work of one instant may take, in real milliseconds. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
};

export type AdvanceResult =
  /** `completed` lists the IDs of `keep` that have stopped the clock. If it is empty, `remainingMs` is 0. */
  | { readonly kind: "advanced"; readonly remainingMs: number; readonly completed: readonly string[] }
  /** `running` describes the invocations that did not reach a wait. */
  | { readonly kind: "blocked"; readonly running: readonly string[] };

export class ClockDriver {
  readonly #engine: Engine;
  readonly #clock: VirtualClock;
  #sweepAt: number;

  constructor(engine: Engine, clock: VirtualClock) {
    this.#engine = engine;
    this.#clock = clock;
    this.#sweepAt = clock.now() + TEST_RETENTION_INTERVAL_MS;
  }

  now(): number {
    return this.#clock.now();
  }

  /** Runs everything that becomes due within `ms`, in order. Calls must not overlap. Rejects if the signal aborts. */
  async advance(ms: number, options: AdvanceOptions): Promise<AdvanceResult> {
    const until = this.now() + ms;
    // No event-loop tick may pass between the last check of `#settle` and `step`, or a new call could start in between.
    while (await this.#settle(options)) {
      if (this.#clock.step(Math.min(until, this.#sweepAt))) continue;
      if (this.now() < this.#sweepAt) return { kind: "advanced", remainingMs: 0, completed: [] };
      const completed = options.keep.filter((id) => this.#isCompleted(id));
      if (completed.length > 0) return { kind: "advanced", remainingMs: until - this.now(), completed };
      await this.#sweep();
    }
    return { kind: "blocked", running: this.#describeRunning() };
  }

  /** Returns false if the engine still has work after the timeout. */
  async #settle({ timeoutMs, signal }: AdvanceOptions): Promise<boolean> {
    const deadline = systemClock.elapsed() + timeoutMs;
    for (let idle = 0; idle < IDLE_TICKS;) {
      const { progress } = this.#engine;
      this.#engine.askAllToSuspend();
      await (this.#hasWork() ? wait(POLL_MS) : nextTick());
      signal.throwIfAborted();
      idle = this.#hasWork() || this.#engine.progress !== progress ? 0 : idle + 1;
      if (idle === 0 && systemClock.elapsed() >= deadline) return false;
    }
    return true;
  }

  #hasWork(): boolean {
    const engine = this.#engine;
    const { appliedPosition, durablePosition } = engine.health();
    return (
      engine.meters.count("running") > 0 ||
      appliedPosition > durablePosition ||
      !engine.isQuiet ||
      // An alarm that is due but has not fired is left to `step`.
      (engine.nextTimerDue() <= this.now() && this.#clock.nextAlarm() > this.now())
    );
  }

  #isCompleted(id: string): boolean {
    return (this.#engine.tables.invocations.get(id)?.status ?? "completed") === "completed";
  }

  async #sweep(): Promise<void> {
    const engine = this.#engine;
    // A sweep searches the store, which contains only what a checkpoint has written.
    if (engine.checkpoints.position < engine.progress) await engine.checkpoint();
    await engine.removeExpired();
    this.#sweepAt += TEST_RETENTION_INTERVAL_MS;
  }

  #describeRunning(): string[] {
    return this.#engine.runningIds().flatMap((id) => {
      const row = this.#engine.tables.invocations.get(id);
      if (row === undefined) return [];
      const steps = pendingStepNames(row).map((name) => ` in step ${JSON.stringify(name)}`);
      return [`${row.target.service}/${row.target.handler} (${id})${steps.join(" and")}`];
    });
  }
}

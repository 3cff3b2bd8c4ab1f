/**
 * Warns when a test awaits a result that cannot arrive until the test advances the clock. Without the warning, the test
 * would hang silently.
 */

import { setTimeout } from "node:timers";

import type { Invocation } from "@holdfast/engine";
import { formatDuration, type LogSink, type CallWaitInfo } from "@holdfast/protocol";

import type { VirtualClock } from "../../base/index.ts";
import { type Engine, logInvocationEntry, listCallWaits } from "../../runtime/index.ts";

/** The idle time before the warning, in real milliseconds. */
const IDLE_MS = 1_000;

type Blocker = { readonly row: Readonly<Invocation>; readonly wait: CallWaitInfo };

export class TestStallWarning {
  readonly #engine: Engine;
  readonly #clock: VirtualClock;
  readonly #log: LogSink;
  /** The results that the test is awaiting and for which no warning has been logged yet. */
  readonly #awaited = new Set<{ readonly id: string }>();
  #timer: NodeJS.Timeout | undefined;
  #progress = -1;
  #time = -1;

  constructor(engine: Engine, clock: VirtualClock, log: LogSink) {
    this.#engine = engine;
    this.#clock = clock;
    this.#log = log;
  }

  /** Watches the result of an invocation until the returned object is disposed of. */
  watch(id: string): Disposable {
    const awaited = { id };
    this.#awaited.add(awaited);
    this.#arm();
    return {
      [Symbol.dispose]: () => {
        this.#awaited.delete(awaited);
        if (this.#awaited.size === 0) this.stop();
      },
    };
  }

  stop(): void {
    clearTimeout(this.#timer);
    this.#awaited.clear();
  }

  /** Restarts the timer. The timer keeps the process alive, so that the process does not exit before the warning is logged. */
  #arm(): void {
    clearTimeout(this.#timer);
    this.#progress = this.#engine.progress;
    this.#time = this.#clock.now();
    this.#timer = setTimeout(() => this.#check(), IDLE_MS);
  }

  #check(): void {
    const hasMoved = this.#engine.progress !== this.#progress || this.#clock.now() !== this.#time;
    if (!hasMoved && this.#engine.isQuiet) this.#warn();
    if (this.#awaited.size === 0) return;
    this.#arm();
    // The remaining results depend on the test or on a running step. Unref the timer, so that the process can exit if
    // neither has pending work.
    if (!hasMoved) this.#timer?.unref();
  }

  #warn(): void {
    for (const awaited of this.#awaited) {
      const blocker = this.#findBlocker(awaited.id, new Set());
      if (blocker === undefined) continue;
      this.#awaited.delete(awaited);
      const { row } = blocker;
      logInvocationEntry(this.#log, row, {
        level: "warn",
        attempt: row.attempt,
        message: this.#textOf(blocker),
      });
    }
  }

  /** Finds the timer, retry or pause that blocks an invocation, directly or through the invocations that it waits for. */
  #findBlocker(id: string, seen: Set<string>): Blocker | undefined {
    const { tables } = this.#engine;
    const row = tables.invocations.get(id);
    if (row === undefined || seen.has(id)) return undefined;
    seen.add(id);
    const context = { tables, now: this.#clock.now(), unreachable: new Set<string>(), awaited: new Map() };
    for (const wait of listCallWaits(context, row)) {
      if (wait.until !== undefined || wait.kind === "operator") return { row, wait };
      const further =
        wait.invocationId === undefined ? undefined : this.#findBlocker(wait.invocationId, seen);
      if (further !== undefined) return further;
    }
    return undefined;
  }

  #textOf({ row, wait }: Blocker): string {
    if (wait.until === undefined)
      return `a test is awaiting this invocation, which is waiting for ${wait.detail}`;
    const what = row.status === "backing-off" ? "its next attempt" : wait.detail;
    const seconds = Math.max(1, Math.ceil((Date.parse(wait.until) - this.#clock.now()) / 1_000));
    const by = formatDuration(seconds * 1_000);
    return `waiting for ${what}, due in ${by}, but the test clock is not advancing. To advance it, call: await engine.advance("${by}")`;
  }
}

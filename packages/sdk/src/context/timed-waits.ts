/** Implements waits with a timeout. The first notification wins: either the operation's result or the end of a sleep. */
import { MessageType, type Duration } from "@holdfast/protocol";

import type { Wait } from "../context.ts";
import { toEpochMs, remainingWaitMs, roundUpMs } from "../definition/durations.ts";
import { isTerminalError, safeString } from "../errors.ts";
import type { StackCutoffFn } from "../replay/command-tracker.ts";
import { linkDerivedPromise } from "../replay/derived-promise.ts";
import type { DurableOp } from "../replay/durable-operations.ts";
import type { HandlerSession } from "../replay/session.ts";
import { keepLegacyDurations } from "./legacy-durations.ts";

export class WaitsWithTimeout {
  readonly #session: HandlerSession;

  constructor(session: HandlerSession) {
    this.#session = session;
  }

  sleep(
    duration: Duration,
    name: string | undefined,
    entry: StackCutoffFn,
    what: "ctx.sleep" | "timeout" = "ctx.sleep",
  ): DurableOp<void> {
    const now = this.#session.environment.now();
    const ms = remainingWaitMs(keepLegacyDurations(this.#session, duration), what, now);
    return this.#sleep(ms, now, safeString(duration), name, entry);
  }

  sleepUntil(
    moment: Date | string | number,
    name: string | undefined,
    entry: StackCutoffFn,
  ): DurableOp<void> {
    const now = this.#session.environment.now();
    const ms = roundUpMs(toEpochMs(moment, "ctx.sleepUntil") - now);
    return this.#sleep(ms, now, safeString(moment), name, entry);
  }

  /** A replay uses the recorded wake-up time. The duration applies only when the command is new. */
  #sleep(
    afterMs: number,
    now: number,
    label: string,
    name: string | undefined,
    entry: StackCutoffFn,
  ): DurableOp<void> {
    const named = name === undefined ? {} : { name };
    const build = (completionId: number) =>
      ({ type: MessageType.Sleep, wakeUpAt: now + afterMs, afterMs, completionId, ...named }) as const;
    return this.#session.request("sleep", name ?? label, build, noop, entry);
  }

  /** Returns the operation's own promise if there is no timeout, and the promise of `settle` otherwise. */
  within(operation: DurableOp, timeout: Duration | undefined, entry: StackCutoffFn): Promise<unknown> {
    return timeout === undefined || timeout === null
      ? operation.promise
      : this.settle(operation, timeout, entry);
  }

  /** Waits for the operation. Throws on cancellation. Returns a rejection or a timeout as a value. */
  settle<Value>(
    operation: DurableOp<Value>,
    timeout: Duration | undefined,
    entry: StackCutoffFn,
  ): Promise<Wait<Value>> {
    if (timeout === undefined || timeout === null)
      return operation.promise.then(fulfilled, (error: unknown) => rejected<Value>(operation, error));
    const clock = this.sleep(timeout, undefined, entry, "timeout");
    const wait = new Promise<Wait<Value>>((resolve, reject) => {
      operation.promise.then(
        (value) => {
          clock.withdraw();
          resolve(fulfilled(value));
        },
        (error: unknown) => {
          clock.withdraw();
          resolve(rejected<Value>(operation, error));
        },
      );
      clock.promise.then(() => {
        operation.withdraw();
        resolve({ ok: false, reason: "timeout" });
      }, reject);
    });
    operation.timeout = clock as DurableOp;
    operation.timedPromise = wait;
    return linkDerivedPromise(wait, operation, operation.uses);
  }
}

function noop(): void {
  // A sleep has no result.
}

function fulfilled<Value>(value: Value): Wait<Value> {
  return { ok: true, value };
}

async function rejected<Value>(operation: DurableOp<Value>, error: unknown): Promise<Wait<Value>> {
  if (operation.isCancelled || !isTerminalError(error)) throw error;
  return { ok: false, reason: "rejected", error };
}

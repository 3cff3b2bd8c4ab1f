/**
 * Reports attempts that wait for a long time for something other than a `ctx` operation. One timer checks all attempts of an
 * endpoint. It counts checks instead of time, so a process that was frozen reports nothing.
 */

import type { Environment } from "../replay/environment.ts";
import { logWarning } from "../replay/error-conversion.ts";
import { HandlerSession } from "../replay/session.ts";
import { InterceptingSession } from "./intercepted-attempt.ts";

const CHECK_MS = 2_000;
/** The number of further checks that must find the same wait. */
const CHECKS_MIN = 4;
const WAITED = `${(CHECKS_MIN * CHECK_MS) / 1_000}s`;

const IN_HANDLER =
  `the handler has been waiting outside ctx for ${WAITED}, and cannot suspend during this wait. Move the awaited work into ctx.run. ` +
  "If a lock or limiter is shared between invocations, acquire it inside the step, because an attempt that ends early never releases it.";
const IN_INTERCEPTOR = `the handler has not started, because an attempt interceptor has not called next() for ${WAITED}.`;

export class NonDurableWaitMonitor {
  readonly #waits = new WeakMap<object, { readonly progress: number; checks: number }>();
  #isScheduled = false;

  /** Call this when an attempt starts. */
  watch(environment: Environment): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    environment.inBackground?.(CHECK_MS, () => {
      this.#isScheduled = false;
      for (const attempt of environment.left.attempts()) {
        if (!(attempt instanceof HandlerSession || attempt instanceof InterceptingSession)) continue;
        if (attempt.environment.process !== environment.process) continue;
        this.watch(environment);
        this.#check(attempt);
      }
    });
  }

  #check(attempt: HandlerSession | InterceptingSession): void {
    const wait = this.#waits.get(attempt);
    // Each attempt is reported once.
    if (wait?.checks === CHECKS_MIN) return;
    const progress = attempt instanceof HandlerSession ? attempt.progressAtOutsideWait() : 0;
    if (progress === undefined) this.#waits.delete(attempt);
    else if (wait?.progress !== progress) this.#waits.set(attempt, { progress, checks: 0 });
    else if (++wait.checks === CHECKS_MIN)
      logWarning(attempt, attempt instanceof HandlerSession ? IN_HANDLER : IN_INTERCEPTOR);
  }
}

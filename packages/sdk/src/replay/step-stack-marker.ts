/**
 * Detects code that belongs to a step in runtimes without asynchronous contexts, such as Cloudflare Workers without Node.js
 * compatibility. V8's stack traces list the async functions that are waiting for the running code. A marker function awaits each
 * step, so its frame proves that a step is waiting for the caller. Callbacks of timers and events have no such frame.
 */
import { warnOnce } from "./development-warnings.ts";
import type { LogContext } from "./error-conversion.ts";

/** A property name, because minifiers rename functions. */
const MARKER = "holdfast$awaitStep";
const FRAMES_MAX = 100;

export class StepStackMarker {
  #running = 0;

  /** Returns a promise for the outcome of a step's function. Nothing else may await `result`, or the trace ends there. */
  mark(result: unknown): unknown {
    return result instanceof Promise ? this[MARKER](result) : result;
  }

  async holdfast$awaitStep(result: Promise<unknown>): Promise<unknown> {
    this.#running += 1;
    try {
      return await result;
    } finally {
      this.#running -= 1;
    }
  }

  get hasRunningStep(): boolean {
    return this.#running > 0;
  }

  get isInsideStep(): boolean {
    if (!this.hasRunningStep) return false;
    const limit: unknown = Reflect.get(Error, "stackTraceLimit");
    Reflect.set(Error, "stackTraceLimit", FRAMES_MAX);
    const trace = new Error("trace");
    Reflect.set(Error, "stackTraceLimit", limit);
    return String(trace.stack).includes(MARKER);
  }
}

/** Also warns in production, because the alternative is an attempt that hangs without an explanation. */
export function warnOfPossibleNesting(attempt: LogContext, what: string): void {
  const message =
    `${what} may have been called inside a ctx.run step, which can make the step hang. Call it before or after the step. ` +
    "This runtime cannot tell without AsyncLocalStorage. In Cloudflare Workers, add the flag nodejs_compat.";
  warnOnce(attempt, "nested-step", message);
}

/**
 * Finds the operations that have lost a `Promise.race` or `Promise.any`, so that they do not absorb a cancellation.
 *
 * The arguments of `then` do not identify a race: like `await`, every combinator first wraps a subclass of Promise in a plain promise.
 * That reads the `constructor` of each operand while the combinator is on the call stack. Nothing here changes the order of microtasks.
 */

/** False in runtimes that keep all frames for a function that is not running. Tested once, because each trace is expensive. */
let canTell: boolean | undefined;

/** The first of `candidates` that is on the call stack. Undefined if there is none, or if the runtime cannot tell. */
export function callerAmong(...candidates: readonly object[]): object | undefined {
  const traces = Error as Traces;
  const { prepareStackTrace, stackTraceLimit } = traces;
  // The application's own settings could hide the frames. `Reflect.set` does not throw if `Error` is frozen.
  Reflect.set(traces, "prepareStackTrace", countFrames);
  Reflect.set(traces, "stackTraceLimit", 1);
  try {
    canTell ??= !hasFrameBelow(countFrames);
    return canTell ? candidates.find(hasFrameBelow) : undefined;
  } finally {
    Reflect.set(traces, "prepareStackTrace", prepareStackTrace);
    Reflect.set(traces, "stackTraceLimit", stackTraceLimit);
  }
}

/** The stack trace API of V8. */
interface Traces {
  readonly prepareStackTrace?: unknown;
  readonly stackTraceLimit?: unknown;
  readonly captureStackTrace?: (holder: object, below: object) => void;
}

function countFrames(_error: unknown, frames: readonly unknown[]): number {
  return frames.length;
}

/** A trace omits all frames up to the given function, so it is empty unless that function is running. */
function hasFrameBelow(caller: object): boolean {
  const holder: { stack?: unknown } = {};
  (Error as Traces).captureStackTrace?.(holder, caller);
  return holder.stack === 1;
}

interface Race {
  readonly isAny: boolean;
  isDecided: boolean;
  /** Consecutive races over existing promises look like one larger race, so only one with two operands is certain. */
  operands: number;
}

/** The promise that was last wrapped, while the next one may be an operand of the same combinator. */
let previous: { readonly operand: Operand; readonly race: Race | undefined } | "no race" | undefined;

/** Call when a promise is created or its `then` runs. Neither happens between the operands of one combinator. */
export function endOperands(): void {
  previous = undefined;
}

/** The part that one promise takes in races. */
export class Operand {
  /** Number of calls of `then`. A race makes one. */
  awaits = 0;
  #entered = 0;
  #races: Race[] | undefined = undefined;
  #outcome: "fulfilled" | "rejected" | undefined = undefined;

  /** True if only races await the promise, and all of them are decided. */
  get hasLost(): boolean {
    return (
      this.awaits === this.#entered &&
      this.#races?.every(({ isDecided, operands }) => isDecided && operands === 2) === true
    );
  }

  /** Call when the promise is wrapped. The stack is not inspected for a plain `await`, and only once for a `Promise.all`. */
  wrapped(): void {
    if (previous === "no race") return;
    if (previous === undefined) {
      previous = { operand: this, race: undefined };
      return;
    }
    const { operand: first, race: known } = previous;
    const caller = callerAmong(Promise.race, Promise.any);
    previous = "no race";
    if (caller === undefined) return;
    const race = known ?? { isAny: caller === Promise.any, isDecided: false, operands: 0 };
    if (known === undefined) first.#enter(race);
    this.#enter(race);
    previous = { operand: this, race };
  }

  settled(outcome: "fulfilled" | "rejected"): void {
    this.#outcome = outcome;
    if (this.#races === undefined) return;
    for (const race of this.#races) race.isDecided ||= outcome === "fulfilled" || !race.isAny;
  }

  #enter(race: Race): void {
    this.#entered += 1;
    race.operands += 1;
    this.#races = [...(this.#races ?? []).filter((one) => !one.isDecided && one !== race), race];
    if (this.#outcome !== undefined) this.settled(this.#outcome);
  }
}

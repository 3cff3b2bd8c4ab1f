/** What code does after the end of a journal, in a form in which two versions of the code can be compared. */

/** The result of a look-ahead. A wait for external input is written as "signal:NAME", "promise:NAME" or "awakeable:INDEX". */
export type Outlook = {
  /**
   * Where the look-ahead ended:
   * - `return`, `error`: at the end of the handler.
   * - `wait`: at a signal, a promise or an awakeable.
   * - `step`: at a step, the result of a call, or the limit of the simulation. Further waits may follow.
   */
  readonly end: "return" | "error" | "wait" | "step";
  /** The code that follows a wait was not examined, because the value of the wait is unknown or the simulation has reached its limit. */
  readonly isPartial: boolean;
  /** The verdict depends on what the current code of the invocation does. */
  readonly needsBaseline: boolean;
  /** The handler was waiting for something at least once. */
  readonly hasWaited: boolean;
  /** The waits before any timer has fired. Empty for an invocation that has not started. */
  readonly current: readonly string[];
  /** All waits of the look-ahead. */
  readonly waits: readonly string[];
  /** The waits that may follow the end of the look-ahead, because the handler has started them or its source text names them. */
  readonly ahead: readonly string[];
  /** The signals that have arrived but that the handler has not consumed, each with a count. */
  readonly untaken: ReadonlyArray<readonly [wait: string, count: number]>;
  readonly failure?: OutlookFailure;
  readonly detour?: Detour;
  /** The next step or call, in the form of `Detour.at`, if the SDK cannot find it in a source file. It may be in any block. */
  readonly unlocatedWork?: string;
  /** The values that completed steps capture from the handler's variables. Absent if they capture none. */
  readonly stepValues?: readonly StepValues[] | "unreadable";
  /** `stepValues` lacks some completed steps, because a limit was reached or a value could not be read. */
  readonly hasUnreadSteps?: true;
  /** The verdict if nothing else is found, such as an order of random values that cannot be confirmed. */
  readonly doubt?: Doubt;
  /** Set by the server in a baseline: this code replaced other code at its address after the invocation or schedule was created. */
  readonly isReplacement?: true;
};

/** A next step or call that suggests a problem, unless the current code does the same. */
export type Detour = {
  /**
   * `catch`, `finally`: the step or call is in such a block. `repeat`: it has the name of a recorded step, and follows
   * without a wait.
   */
  readonly kind: "catch" | "finally" | "repeat";
  /** The step or call, such as "`refund`". */
  readonly at: string;
};

export type StepValues = {
  readonly name: string;
  /** The 0-based index among the steps with this name. */
  readonly index: number;
  /** A hash of each primitive value, by a path such as "item.sku". */
  readonly hashes: ReadonlyArray<readonly [path: string, hash: number]>;
};

export type Doubt = {
  readonly kind: "cannot-tell";
  readonly cause: "other-values" | "undo-removed" | "throws";
  readonly at?: string;
  readonly reason: string;
  readonly edit: string;
};

export type OutlookFailure = {
  readonly name: string;
  /** Absent from exports that omit fields. */
  readonly message?: string;
  readonly place?: string;
  /** True if the error is terminal for the invocation. Any other error fails only the attempt. */
  readonly isTerminal: boolean;
  /** Number of timers that had fired. */
  readonly timers: number;
  /** True if a timer fired while the handler was also waiting for external input, so the error may never occur. */
  readonly followsTimeout: boolean;
};

const ENDS: ReadonlySet<unknown> = new Set(["return", "error", "wait", "step"]);

/** Validates an outlook that another program has sent. */
export function isOutlook(value: unknown): value is Outlook {
  const { end, current, waits, ahead, untaken, failure, doubt, detour, stepValues } = {
    ...(value as object),
  } as Record<string, unknown>;
  return (
    ENDS.has(end) &&
    [current, waits, ahead].every((list) => Array.isArray(list) && list.every(isString)) &&
    Array.isArray(untaken) &&
    untaken.every((entry) => Array.isArray(entry) && isString(entry[0]) && typeof entry[1] === "number") &&
    (failure === undefined || isFailure(failure)) &&
    (doubt === undefined || isDoubt(doubt)) &&
    (detour === undefined || isDetour(detour)) &&
    (Array.isArray(stepValues)
      ? stepValues.every(isStepValues)
      : (stepValues ?? "unreadable") === "unreadable")
  );
}

function isFailure(value: unknown): boolean {
  const { name, message = "", place = "", timers } = { ...(value as object) } as Record<string, unknown>;
  return [name, message, place].every(isString) && typeof timers === "number";
}

function isStepValues(value: unknown): boolean {
  const { name, index, hashes } = { ...(value as object) } as Record<string, unknown>;
  return (
    typeof name === "string" &&
    typeof index === "number" &&
    Array.isArray(hashes) &&
    hashes.every((entry) => Array.isArray(entry) && typeof entry[0] === "string")
  );
}

function isDetour(value: unknown): boolean {
  const { kind, at } = { ...(value as object) } as Record<string, unknown>;
  return (kind === "catch" || kind === "finally" || kind === "repeat") && isString(at);
}

function isDoubt(value: unknown): boolean {
  const doubt = { ...(value as object) } as Record<string, unknown>;
  return doubt.kind === "cannot-tell" && [doubt.cause, doubt.reason, ...Object.values(doubt)].every(isString);
}

function isString(value: unknown): boolean {
  return typeof value === "string";
}

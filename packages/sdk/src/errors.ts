/**
 * The SDK's error classes. A TerminalError is an outcome: it fails the invocation and is delivered to the caller. Any other
 * error fails only the attempt, and the handler's `retry` policy determines when the next attempt starts.
 */
import {
  type CancelReason,
  MarkedError,
  brandErrorClasses,
  registerErrorClass,
  UnstorableValueError,
} from "@holdfast/protocol";

/** Options for `TerminalError`. */
export interface TerminalErrorOptions {
  /** A custom code such as "card-declined", or an HTTP status. Callers read it as `error.code`. */
  readonly code?: string | number;
  /** The HTTP status of the response to HTTP callers. Default: `code` if that is a status, otherwise 500. */
  readonly status?: number;
  /** Any value that can be stored. Callers read it as `error.data`. */
  readonly data?: unknown;
  readonly cause?: unknown;
}

/**
 * Fails the invocation without a retry. When thrown in a step, it becomes the step's recorded outcome.
 *
 * Callers catch a TerminalError with the same message, name, code, data and cause. Subclasses that are registered with
 * `registerErrorClass` arrive as instances of their own class.
 *
 * @example throw new TerminalError("the card was declined", { code: "card-declined", status: 402, data: { attempt } });
 */
export class TerminalError extends MarkedError {
  override readonly name: string = "TerminalError";
  readonly code: string | number;
  readonly status: number;
  readonly data: unknown;
  /** Set if the error is a cancellation. Distinguishes a request, a deadline, and the cancellation of a caller or a callee. */
  declare readonly cancelReason?: CancelReason;
  /** For the failure of a callee, the names of up to 100 steps that it aborted, and operations that it could not start. */
  declare readonly abandonedSteps?: readonly string[];

  constructor(message: string, options?: TerminalErrorOptions) {
    const { code, status, data, cause } = options ?? {};
    super(message, cause === undefined ? undefined : { cause });
    this.status = [status, code].find(isStatus) ?? 500;
    this.code =
      typeof code === "string" || (typeof code === "number" && !Number.isNaN(code)) ? code : this.status;
    this.data = data;
  }
}

/** Returns true for any unsigned 32-bit integer. Every protocol can carry such a number as a failure code. */
function isStatus(value: unknown): value is number {
  return typeof value === "number" && value >>> 0 === value;
}

/**
 * Thrown when the invocation or a callee is cancelled. `cancelReason` says which. Once the invocation is cancelled, every
 * operation outside `ctx.cleanup` throws this error, and errors outside steps are not retried. The older rules throw it only
 * once: see docs/reference/older-rules.md.
 */
export class CancelledError extends TerminalError {
  override readonly name: string = "CancelledError";

  constructor(message = "Cancelled", cancelReason?: CancelReason) {
    super(message, { code: 409 });
    if (cancelReason !== undefined)
      Object.defineProperty(this, "cancelReason", {
        value: cancelReason,
        writable: true,
        configurable: true,
      });
  }
}

/** Thrown when a step has used up its `retry.attempts`. `cause` is the last error. */
export class StepExhaustedError extends TerminalError {
  override readonly name: string = "StepExhausted";
}

export const OUTCOME_UNKNOWN_CODE = "step-outcome-unknown";

/**
 * Throw it from an undo function that cannot tell whether its step took effect, and has changed nothing. The step's outcome stays
 * unknown: the failure and an incident name the step, and a restart reuses its key. Thrown from a step, it fails that step with an
 * unknown outcome.
 */
export class OutcomeUnknownError extends TerminalError {
  override readonly name: string = "OutcomeUnknown";

  constructor(message = "the outcome is unknown", options?: Omit<TerminalErrorOptions, "code">) {
    super(message, { ...options, code: OUTCOME_UNKNOWN_CODE });
  }
}

/** Thrown when a step exceeds its `timeout`. This counts as one failed execution. */
export class TimeoutError extends MarkedError {
  override readonly name: string = "TimeoutError";
}

/**
 * Retries the step or attempt that threw it. `retryAfter` sets the delay, as milliseconds, a duration such as "30s", or the
 * value of a Retry-After header.
 *
 * @example throw new RetryableError("the warehouse is busy", { retryAfter: response.headers.get("retry-after") ?? "1s" });
 */
export class RetryableError extends MarkedError {
  override readonly name: string = "RetryableError";
  readonly retryAfter: string | number | undefined;

  constructor(
    message: string,
    options: { readonly retryAfter?: string | number; readonly cause?: unknown } = {},
  ) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.retryAfter = options.retryAfter;
  }
}

/** Pauses the invocation until an operator resumes it. Use it for errors that a retry cannot fix. */
export class PauseError extends MarkedError {
  override readonly name: string = "PauseError";
}

/** Thrown when a codec that accepts only encrypted values finds an unencrypted one. */
export class UnencryptedValueError extends PauseError {}

/** Thrown when a handler uses the SDK incorrectly. It pauses the invocation, which can resume on a fixed deployment. */
export class UsageError extends PauseError {
  override readonly name: string = "UsageError";
}

/** Thrown when a handler returns without having awaited an operation that is still running or has failed. */
export class UnawaitedOperationError extends UsageError {
  override readonly name: string = "UnawaitedOperationError";
}

/** Thrown when `ctx` is used inside a step function. */
export class NestedOperationError extends UsageError {
  override readonly name: string = "NestedOperationError";
}

/** Thrown when a value exceeds the maximum message size. */
export class MessageTooLargeError extends UsageError {
  override readonly name: string = "MessageTooLargeError";
}

const stored = {
  TerminalError,
  CancelledError,
  StepExhausted: StepExhaustedError,
  OutcomeUnknown: OutcomeUnknownError,
  TimeoutError,
  RetryableError,
  PauseError,
};
for (const [name, errorClass] of Object.entries(stored)) registerErrorClass(errorClass, name);
brandErrorClasses({
  ...stored,
  UsageError,
  UnawaitedOperationError,
  NestedOperationError,
  MessageTooLargeError,
  UnencryptedValueError,
});

/** Returns true if the error is terminal, which makes it the invocation's outcome. */
export function isTerminalError(error: unknown): error is TerminalError {
  return error instanceof TerminalError || isOfFirstRelease(error);
}

/** Returns true if the error pauses the invocation until an operator resumes it. */
export function isPauseError(error: unknown): error is PauseError | UnstorableValueError {
  return error instanceof PauseError || error instanceof UnstorableValueError;
}

export function isRetryableError(error: unknown): error is RetryableError {
  return error instanceof RetryableError;
}

/**
 * Returns the TerminalError that an error represents, if any. `Promise.any` throws an AggregateError. If all of its errors
 * are TerminalErrors, a retry would fail the same way, so they are combined into one. The combined error joins their
 * messages, lists them in `data`, and has the AggregateError as its `cause`.
 */
export function asTerminalError(error: unknown): TerminalError | undefined {
  if (isTerminalError(error)) return error;
  if (!safeInstanceOf(error, AggregateError) || !Array.isArray(error.errors)) return undefined;
  const reasons = error.errors.map(asTerminalError).filter((reason) => reason !== undefined);
  const [first] = reasons;
  if (first === undefined || reasons.length < error.errors.length) return undefined;
  // A cancellation rejects all promises with the same error.
  if (reasons.every((reason) => reason === first)) return first;
  const isAlike = reasons.every(({ code, status }) => code === first.code && status === first.status);
  return new TerminalError(reasons.map(({ message }) => message).join("; "), {
    ...(isAlike ? { code: first.code, status: first.status } : {}),
    data: reasons.map(({ message, code, data }) => ({ message, code, data })),
    cause: error,
  });
}

/** The maximum depth of a `cause` chain to follow, because causes can form a cycle. */
const CAUSES_MAX = 16;

/** Returns `target` if it is `error` or one of its causes. Node's AbortError has the signal's reason as its cause. */
export function findInCauses<Target>(error: unknown, target: Target | undefined): Target | undefined {
  if (target === undefined) return undefined;
  try {
    for (let cause = error, depth = 0; depth < CAUSES_MAX && isError(cause); { cause } = cause, depth++)
      if (cause === target) return target;
  } catch {
    // A user-defined getter or Proxy threw.
  }
  return undefined;
}

/** Returns true if the error is, wraps or aggregates the cancellation of the invocation itself. */
export function isCausedByCancellation(error: unknown): boolean {
  const errors = new Set([error]);
  try {
    for (const each of errors) {
      if (each instanceof CancelledError && OWN_CANCEL_REASONS.has(each.cancelReason)) return true;
      if (!isError(each) || errors.size > ERROR_TREE_SIZE_MAX) continue;
      errors.add(each.cause);
      if (each instanceof AggregateError) for (const inner of each.errors) errors.add(inner);
    }
  } catch {
    // A user-defined getter or Proxy threw.
  }
  return false;
}

/** A CancelledError that the handler has created has no reason. */
const OWN_CANCEL_REASONS = new Set<CancelReason | undefined>([undefined, "request", "timeout", "caller"]);
const ERROR_TREE_SIZE_MAX = 1_000;

/** The properties that the SDK reads from a thrown value, in addition to its own properties. */
const READ_PROPERTIES = ["name", "message", "cause", "status", "code", "data", "retryAfter"];

/**
 * Returns the thrown value if its properties can be read, and otherwise an error that reports the problem. A getter or a
 * Proxy can throw on any access, and an AggregateError can contain itself.
 */
export function toSafelyReadableError(thrown: unknown): unknown {
  try {
    asTerminalError(thrown);
    if (isError(thrown))
      for (const key of [...READ_PROPERTIES, ...Object.keys(thrown)]) Reflect.get(thrown, key);
    return thrown;
  } catch (cause) {
    return new Error("An error was thrown whose properties cannot be read", { cause });
  }
}

/**
 * Recognizes a TerminalError from an installed copy of the first SDK release. Those errors have no marker, so this checks
 * their fields and class name.
 */
function isOfFirstRelease(error: unknown): boolean {
  if (!isError(error) || !["code", "status", "data"].every((field) => Object.hasOwn(error, field)))
    return false;
  let prototype: unknown = Object.getPrototypeOf(error);
  while (prototype instanceof Error && prototype.constructor.name !== "TerminalError")
    prototype = Object.getPrototypeOf(prototype);
  return prototype instanceof Error;
}

/** A safe `instanceof` for values from user code. The plain operator throws on a revoked Proxy. */
export function safeInstanceOf<T>(value: unknown, ofClass: abstract new (...args: never[]) => T): value is T {
  try {
    return value instanceof ofClass;
  } catch {
    return false;
  }
}

export function isError(value: unknown): value is Error {
  return safeInstanceOf(value, Error);
}

/** Converts the value to a string. An object without a prototype cannot be converted, so it is shown as "[object Object]". */
export function safeString(value: unknown): string {
  try {
    return String(value);
  } catch {
    return "[object Object]";
  }
}

/** Returns a short description of an invalid argument, for use in an error message. */
export function describeArg(value: unknown): string {
  if (typeof value === "string") return JSON.stringify(truncate(value));
  if (typeof value === "function") return "a function";
  if (safeInstanceOf(value, Promise)) return "a promise";
  if (safeInstanceOf(value, Date)) return truncate(safeString(value));
  return typeof value === "object" && value !== null ? "an object" : truncate(safeString(value));
}

const EXCERPT_LENGTH_MAX = 60;

function truncate(text: string): string {
  return text.length > EXCERPT_LENGTH_MAX ? `${text.slice(0, EXCERPT_LENGTH_MAX)}…` : text;
}

/**
 * The errors of the SDK. A TerminalError is an outcome: it ends the invocation and reaches its caller. Any other error ends only
 * the attempt, and the handler's `retry` decides when the next one begins.
 */
import { MarkedError, markErrorClasses, registerErrorClass, UnstorableValueError } from "@holdfast/protocol";

/** Options of TerminalError. */
export interface TerminalErrorOptions {
  /** A code of your own ("card-declined"), or an HTTP status. Callers read it as `error.code`. */
  readonly code?: string | number;
  /** HTTP status of the response that HTTP callers get. Default: `code` if that is a status, else 500. */
  readonly status?: number;
  /** Any value that can be stored. Callers read it as `error.data`. */
  readonly data?: unknown;
  readonly cause?: unknown;
}

/**
 * Ends the invocation with a failure that is not retried. Thrown in a step, it is the step's recorded outcome.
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

  constructor(message: string, options?: TerminalErrorOptions) {
    const { code, status, data, cause } = options ?? {};
    super(message, cause === undefined ? undefined : { cause });
    this.status = [status, code].find(isStatus) ?? 500;
    this.code =
      typeof code === "string" || (typeof code === "number" && !Number.isNaN(code)) ? code : this.status;
    this.data = data;
  }
}

/** Every wire can carry such a number as the code of a failure. */
function isStatus(value: unknown): value is number {
  return typeof value === "number" && value >>> 0 === value;
}

/**
 * The invocation was cancelled. Every `ctx` call that the handler is awaiting throws this once, and the handler can then use `ctx` to
 * clean up. After a cancellation, any error outside a step ends the invocation and is not retried.
 */
export class CancelledError extends TerminalError {
  override readonly name: string = "CancelledError";

  constructor(message = "Cancelled") {
    super(message, { code: 409 });
  }
}

/** A step failed in the last of its `retry.attempts`. `cause` is the last error. */
export class StepExhaustedError extends TerminalError {
  override readonly name: string = "StepExhausted";
}

/** A step took longer than its `timeout`. This counts as one failed execution. */
export class TimeoutError extends MarkedError {
  override readonly name: string = "TimeoutError";
}

/**
 * Repeats what threw it. `retryAfter` sets the wait: milliseconds, a duration such as "30s", or the text of a Retry-After header.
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

/** Pauses the invocation until an operator resumes it, for errors that a retry cannot help. */
export class PauseError extends MarkedError {
  override readonly name: string = "PauseError";
}

/** A codec found an unencrypted value where it accepts only encrypted ones. */
export class UnencryptedValueError extends PauseError {}

/** A handler used the SDK in a way that cannot work. It pauses the invocation, which can continue on a corrected deployment. */
export class UsageError extends PauseError {
  override readonly name: string = "UsageError";
}

/** A handler returned while something that it started had neither finished nor been awaited. */
export class UnawaitedOperationError extends UsageError {
  override readonly name: string = "UnawaitedOperationError";
}

/** `ctx` was used inside the function of a step. */
export class NestedOperationError extends UsageError {
  override readonly name: string = "NestedOperationError";
}

/** A value is larger than a message may be. */
export class MessageTooLargeError extends UsageError {
  override readonly name: string = "MessageTooLargeError";
}

const stored = {
  TerminalError,
  CancelledError,
  StepExhausted: StepExhaustedError,
  TimeoutError,
  RetryableError,
  PauseError,
};
for (const [name, errorClass] of Object.entries(stored)) registerErrorClass(errorClass, name);
markErrorClasses({
  ...stored,
  UsageError,
  UnawaitedOperationError,
  NestedOperationError,
  MessageTooLargeError,
  UnencryptedValueError,
});

/** True if the error is the invocation's outcome. */
export function isTerminalError(error: unknown): error is TerminalError {
  return error instanceof TerminalError || isOfFirstRelease(error);
}

/** True if the error pauses the invocation until an operator resumes it. */
export function isPauseError(error: unknown): error is PauseError | UnstorableValueError {
  return error instanceof PauseError || error instanceof UnstorableValueError;
}

export function isRetryableError(error: unknown): error is RetryableError {
  return error instanceof RetryableError;
}

/**
 * The TerminalError that an error stands for, if any. `Promise.any` throws an AggregateError: if each of its errors is a
 * TerminalError, a retry would end the same way, so together they become one. Its message joins theirs, its `data` lists them,
 * and its `cause` is the AggregateError.
 */
export function terminalErrorOf(error: unknown): TerminalError | undefined {
  if (isTerminalError(error)) return error;
  if (!isInstance(error, AggregateError) || !Array.isArray(error.errors)) return undefined;
  const reasons = error.errors.map(terminalErrorOf).filter((reason) => reason !== undefined);
  const [first] = reasons;
  if (first === undefined || reasons.length < error.errors.length) return undefined;
  // A cancel rejects all promises with the same error.
  if (reasons.every((reason) => reason === first)) return first;
  const isAlike = reasons.every(({ code, status }) => code === first.code && status === first.status);
  return new TerminalError(reasons.map(({ message }) => message).join("; "), {
    ...(isAlike ? { code: first.code, status: first.status } : {}),
    data: reasons.map(({ message, code, data }) => ({ message, code, data })),
    cause: error,
  });
}

/** Causes can form a cycle. */
const CAUSES_MAX = 16;

/** Returns `wanted` if it is `error` or one of its causes. Node's AbortError has the reason of its signal as its cause. */
export function amongCauses<Wanted>(error: unknown, wanted: Wanted | undefined): Wanted | undefined {
  if (wanted === undefined) return undefined;
  try {
    for (let cause = error, depth = 0; depth < CAUSES_MAX && isError(cause); { cause } = cause, depth++)
      if (cause === wanted) return wanted;
  } catch {
    // A getter or a Proxy of user code threw.
  }
  return undefined;
}

/** Properties that are read of what user code throws, besides its own. */
const READ_PROPERTIES = ["name", "message", "cause", "status", "code", "data", "retryAfter"];

/**
 * What user code threw, if it can be read. A getter or a Proxy can throw at any access, and an AggregateError can contain itself.
 * Then it is an error that says so.
 */
export function readable(thrown: unknown): unknown {
  try {
    terminalErrorOf(thrown);
    if (isError(thrown))
      for (const key of [...READ_PROPERTIES, ...Object.keys(thrown)]) Reflect.get(thrown, key);
    return thrown;
  } catch (cause) {
    return new Error("An error was thrown whose properties cannot be read", { cause });
  }
}

/**
 * Errors of another installed copy of the first release have no mark. They are recognized by their fields and their class name.
 */
function isOfFirstRelease(error: unknown): boolean {
  if (!isError(error) || !["code", "status", "data"].every((field) => Object.hasOwn(error, field)))
    return false;
  let prototype: unknown = Object.getPrototypeOf(error);
  while (prototype instanceof Error && prototype.constructor.name !== "TerminalError")
    prototype = Object.getPrototypeOf(prototype);
  return prototype instanceof Error;
}

/** `instanceof` for any value that user code threw or passed: on a revoked Proxy the plain operator throws. */
export function isInstance<T>(value: unknown, ofClass: abstract new (...args: never[]) => T): value is T {
  try {
    return value instanceof ofClass;
  } catch {
    return false;
  }
}

export function isError(value: unknown): value is Error {
  return isInstance(value, Error);
}

/** The value as text. An object without a prototype cannot be converted, and is shown like any other. */
export function textOf(value: unknown): string {
  try {
    return String(value);
  } catch {
    return "[object Object]";
  }
}

/** A short description of an argument, for a message that says what to pass instead. */
export function shown(value: unknown): string {
  if (typeof value === "string") return JSON.stringify(cut(value));
  if (typeof value === "function") return "a function";
  if (isInstance(value, Promise)) return "a promise";
  if (isInstance(value, Date)) return cut(textOf(value));
  return typeof value === "object" && value !== null ? "an object" : cut(textOf(value));
}

const SHOWN_MAX = 60;

function cut(text: string): string {
  return text.length > SHOWN_MAX ? `${text.slice(0, SHOWN_MAX)}…` : text;
}

/**
 * Converts errors to the forms in which they leave the handler's process: journal failures, messages that end an attempt,
 * and log lines.
 */
import {
  STEP_NEEDS_UNDO_KEY,
  toProtocolError,
  CANCEL_REASON_KEY,
  decodeValue,
  encodeValue,
  ErrorBehavior,
  errorMessage,
  type ErrorMessage,
  FAILED_UNDOS_KEY,
  type FailedStepOutcome,
  type Failure,
  formatDuration,
  INCOMPATIBLE_ERROR_CODE,
  type BatchEventIssue,
  type CommitQuestion,
  isTransactionTicketUsed,
  type LogEntry,
  MessageType,
  nearestErrorClass,
  STEP_OUTCOME_KEY,
  PROTOCOL_VIOLATION_CODE,
  readAbandonedSteps,
  registeredErrorClass,
  type StartMessage,
  TICKET_USED_CODE,
  toCancellationDetails,
  UnstorableValueError,
  type SdkMessage,
  UNSTORED_RESULT_CODE,
  withInstancesRejected,
  appendCauses,
  labelThrownObject,
  messageWithDetails,
  redactAttemptError,
  redactMessage,
} from "@holdfast/protocol";

import {
  CancelledError,
  isError,
  isPauseError,
  PauseError,
  TerminalError,
  safeInstanceOf,
  safeString,
} from "../errors.ts";
import type { Environment } from "./environment.ts";

// -- failures in the journal -------------------------------------------------------------------------------------------

// An error's class, name, code, data, stack, cause and fields are stored in the failure's metadata.
const NAME = "holdfast.name";
const CODE = "holdfast.code";
const DATA = "holdfast.data";
const STACK = "holdfast.stack";
const CAUSE = "holdfast.cause";
/** The registered class of the error, if it differs from the error's name. */
const CLASS = "holdfast.class";
/** The key prefix for custom properties of the error. The property name follows it. */
const FIELD = "holdfast.field.";
const OTHERWISE_STORED: ReadonlySet<string> = new Set([
  "name",
  "message",
  "stack",
  "code",
  "status",
  "data",
  "cause",
]);

/** The stack of an encoded error. */
const STACK_PROPERTY = /,"stack":"[^"\\]*(?:\\.[^"\\]*)*"/g;

/** The maximum length of a stored stack, in characters. The top frames are enough for diagnosis. */
const STACK_LENGTH_MAX = 4_000;

/** The maximum length of the stored JSON of a thrown object, in characters. */
const JSON_LENGTH_MAX = 1_000;

const decoder = new TextDecoder();
const encoder = new TextEncoder();

/**
 * Returns the failure that callers receive. Throws UnstorableValueError if `data` cannot be stored. User code may have
 * assigned arbitrary values to the error's fields.
 */
export function toFailure(error: TerminalError): Failure {
  const { code, data, cause } = error;
  const status = error.status >>> 0 === error.status ? error.status : 500;
  const name = errorName(error);
  const className = nearestErrorClass(error);
  const metadata: Array<readonly [string, string]> = [[NAME, name]];
  if (className !== name && className !== "TerminalError" && className !== "Error")
    metadata.push([CLASS, className]);
  if (typeof code === "string") metadata.push([CODE, code.toWellFormed()]);
  else if (code !== status) pushField(metadata, "code", code);
  if (data !== undefined) metadata.push([DATA, decoder.decode(encodeValue(data, "error.data"))]);
  if (cause !== undefined) metadata.push([CAUSE, decoder.decode(encodeCause(cause))]);
  for (const key of Object.keys(error)) {
    if (!OTHERWISE_STORED.has(key)) pushField(metadata, key, Reflect.get(error, key));
  }
  // An enumerable field of this name belongs to the user's subclass, and is stored above.
  if (typeof error.cancelReason === "string" && !Object.keys(error).includes("cancelReason"))
    metadata.push([CANCEL_REASON_KEY, error.cancelReason]);
  pushStack(metadata, error);
  return { code: status, message: wellFormedMessage(error), metadata };
}

/**
 * Adds a field to the metadata. A field that cannot be stored is omitted, because some libraries attach sockets and requests
 * to errors.
 */
function pushField(metadata: Array<readonly [string, string]>, key: string, value: unknown): void {
  try {
    if (value !== undefined)
      metadata.push([
        FIELD + key.toWellFormed(),
        decoder.decode(withInstancesRejected(() => encodeValue(value))),
      ]);
  } catch (error) {
    if (!(error instanceof UnstorableValueError)) throw error;
  }
}

const schemaErrors = new WeakSet<object>();

/** Marks an error that a schema threw, so that its message is redacted like the schema's issues. Returns the error. */
export function markThrownBySchema(error: unknown): unknown {
  if (isError(error)) schemaErrors.add(error);
  return error;
}

/** Returns the name, message and causes of an error, or the string form of any other thrown value. */
export function errorString(error: unknown): string {
  if (isError(error)) {
    const origin = schemaErrors.has(error) ? "the schema threw " : "";
    return `${origin}${errorName(error)}: ${appendCauses(wellFormedMessage(error), error)}`;
  }
  const text = safeString(error);
  const json = text === "[object Object]" || safeInstanceOf(error, Array) ? toJson(error) : undefined;
  return (json === undefined ? text : labelThrownObject(json)).toWellFormed();
}

/** Returns a thrown value as JSON. Some client libraries throw plain objects, whose string form is uninformative. */
function toJson(thrown: unknown): string | undefined {
  try {
    return JSON.stringify(thrown).slice(0, JSON_LENGTH_MAX);
  } catch {
    return undefined;
  }
}

/** Returns the stack of an error, or "" if it has none. */
export function errorStack(error: unknown): string {
  try {
    // Some programs set Error.prepareStackTrace, which can return an array.
    return isError(error) && typeof error.stack === "string" ? error.stack.toWellFormed() : "";
  } catch {
    return ""; // The stack is formatted when it is first read, which can throw.
  }
}

/** Describes the failure of one step execution. It is shown to operators, and never converted back to an error. */
export function toStepExecutionFailure(error: unknown): Failure {
  if (!isError(error)) return { code: 500, message: errorString(error) };
  const metadata: Array<readonly [string, string]> = [[NAME, errorName(error)]];
  pushStack(metadata, error);
  return { code: 500, message: appendCauses(wellFormedMessage(error), error), metadata };
}

function pushStack(metadata: Array<readonly [string, string]>, error: Error): void {
  const stack = errorStack(error);
  if (stack !== "") metadata.push([STACK, stack.slice(0, STACK_LENGTH_MAX).toWellFormed()]);
}

/**
 * Returns the error's message with lone surrogates replaced, because they have no UTF-8 encoding. The result then equals the
 * stored message, with which a replay compares it.
 */
function wellFormedMessage(error: Error): string {
  return safeString(error.message).toWellFormed();
}

function errorName(error: Error): string {
  return safeString(error.name).toWellFormed();
}

/** Returns the error to throw for a recorded failure: a TerminalError, or its original subclass if that class is registered. */
export function failureToError(failure: Failure, isOfCallee = false): TerminalError {
  const metadata = new Map(failure.metadata ?? []);
  const name = metadata.get(NAME);
  const data = metadata.get(DATA);
  const cause = metadata.get(CAUSE);
  const error = new TerminalError(failure.message, {
    code: metadata.get(CODE) ?? (isTransactionTicketUsed(failure) ? TICKET_USED_CODE : failure.code),
    status: failure.code,
    ...(data === undefined ? {} : { data: decodeText(data) }),
    ...(cause === undefined ? {} : { cause: decodeText(cause) }),
  });
  const errorClass = registeredErrorClass(metadata.get(CLASS) ?? name ?? error.name);
  if (errorClass !== undefined && errorClass.prototype instanceof TerminalError) {
    Object.setPrototypeOf(error, errorClass.prototype as object);
  }
  if (name !== undefined && name !== error.name) define(error, "name", name);
  const reason = toCancellationDetails(failure).cancelReason;
  const isTimeout = reason === "timeout" || reason === "callee-timeout";
  if (isOfCallee && (reason !== undefined || error instanceof CancelledError))
    define(error, "cancelReason", isTimeout ? "callee-timeout" : "callee");
  else if (reason !== undefined) define(error, "cancelReason", reason);
  const abandoned = readAbandonedSteps(failure);
  if (abandoned.length > 0) define(error, "abandonedSteps", abandoned);
  for (const [key, text] of metadata) {
    if (key.startsWith(FIELD)) define(error, key.slice(FIELD.length), decodeText(text), true);
  }
  const stack = metadata.get(STACK);
  if (stack !== undefined) define(error, "stack", stack);
  return error;
}

/** Describes everything that a handler can read from a failure, except for the stacks, which differ between equal failures. */
export function comparableFailureText({ code, message, metadata = [] }: Failure): string {
  const fields = metadata
    .filter(([key]) => key !== STACK)
    .map(([key, text]) => `; ${key}=${key === CAUSE ? text.replaceAll(STACK_PROPERTY, "") : text}`);
  return `failed with ${code}: ${message}${fields.join("")}`;
}

/** Encodes the cause, or only its message if the cause cannot be stored. */
function encodeCause(cause: unknown): Uint8Array {
  try {
    return withInstancesRejected(() => encodeValue(cause, "error.cause"));
  } catch {
    return encodeValue(errorString(cause));
  }
}

function decodeText(text: string): unknown {
  return decodeValue(encoder.encode(text));
}

function define(error: Error, key: string, value: unknown, enumerable = false): void {
  Object.defineProperty(error, key, { value, enumerable, writable: true, configurable: true });
}

/** Records the outcome of a failed step, and whether its undo function must run. */
export function addOutcomeToFailure(
  failure: Failure,
  outcome: FailedStepOutcome,
  needsUndo: boolean,
): Failure {
  const metadata = [...(failure.metadata ?? []), [STEP_OUTCOME_KEY, outcome] as const];
  return { ...failure, metadata: needsUndo ? [...metadata, [STEP_NEEDS_UNDO_KEY, "true"]] : metadata };
}

/** Older servers do not read the outcome. Without this mark, their restarts would give a retried step a new idempotency key. */
export function withLegacyRetryMarker(failure: Failure): Failure {
  return { ...failure, metadata: [...(failure.metadata ?? []), ["holdfast.retried", "true"]] };
}

/** Adds the names of the steps that could not be undone, for operators. */
export function withFailedUndos(failure: Failure, notUndone: readonly string[]): Failure {
  if (notUndone.length === 0) return failure;
  return {
    ...failure,
    metadata: [...(failure.metadata ?? []), [FAILED_UNDOS_KEY, notUndone.join("\n")]],
  };
}

// -- messages that end an attempt, but not the invocation --------------------------------------------------------------

export const USER_ERROR_CODE = 500;

const incompatibleErrors = new WeakSet<object>();

/** Marks an error as caused by a code change, so that the attempt ends with `INCOMPATIBLE_ERROR_CODE`. */
export function markCodeIncompatible(error: Error): Error {
  incompatibleErrors.add(error);
  return error;
}

/** Returns true if the message was created from a thrown error, as opposed to a journal mismatch or a protocol violation. */
export function isFromThrownError({ code }: ErrorMessage): boolean {
  return code === USER_ERROR_CODE || code === INCOMPATIBLE_ERROR_CODE || code === UNSTORED_RESULT_CODE;
}

/** Thrown by the SDK right after it ends the attempt, to unwind the running code. Handlers never see it. */
export class AttemptOver extends Error {
  override readonly name = "AttemptOver";
}

/** Returns the message for a handler that threw an error that is not a TerminalError. */
export function handlerAttemptError(error: unknown, nextRetryDelayMs: number | undefined): ErrorMessage {
  return {
    type: MessageType.Error,
    code: isError(error) && incompatibleErrors.has(error) ? INCOMPATIBLE_ERROR_CODE : USER_ERROR_CODE,
    message: errorString(error),
    stacktrace: errorStack(error),
    behavior: isPauseError(error) ? ErrorBehavior.Pause : ErrorBehavior.Retry,
    ...(nextRetryDelayMs === undefined ? {} : { nextRetryDelayMs }),
    ...(error instanceof InvalidBatchError && { invalidEvents: error.invalidEvents }),
  };
}

/** Asks the engine to fail some events of a batch and to retry the others. If it cannot, the invocation pauses. */
export class InvalidBatchError extends PauseError {
  readonly invalidEvents: readonly BatchEventIssue[];

  constructor(message: string, invalidEvents: readonly BatchEventIssue[]) {
    super(message);
    this.invalidEvents = invalidEvents;
  }
}

/** Pauses the invocation until an operator has said whether a transaction was committed before a restore. */
export class CommitQuestionError extends PauseError {
  readonly #question: CommitQuestion;

  constructor(message: string, question: CommitQuestion) {
    super(message);
    this.#question = question;
  }

  /** Not a property, because a logger would print its payloads. */
  get question(): CommitQuestion {
    return this.#question;
  }
}

export function protocolViolationError(what: string): ErrorMessage {
  return toProtocolError(PROTOCOL_VIOLATION_CODE, `protocol violation: ${what}`);
}

/**
 * Returns the error for a message that exceeds the size limit, although its value alone does not. A retry would not help, so
 * the invocation pauses.
 */
export function messageTooLargeError(cause: unknown, unsent: SdkMessage): ErrorMessage {
  const isResult = unsent.type === MessageType.ProposeRunCompletion && unsent.result.kind === "value";
  const error = toProtocolError(
    isResult ? UNSTORED_RESULT_CODE : USER_ERROR_CODE,
    `MessageTooLargeError: ${errorMessage(cause)}`,
  );
  return { ...error, behavior: ErrorBehavior.Pause };
}

// -- logging (retried failures are reported nowhere else) --------------------------------------------------------------

/** The maximum logged length of an error message, in characters. Some messages contain whole documents. */
const EXCERPT_LENGTH_MAX = 1_000;

export type LogContext = { readonly start: StartMessage; readonly environment: Environment };

/** Only the logs of `holdfast dev` and of tests may quote payloads. */
export function mayLogPayloads({ start, environment }: LogContext): boolean {
  return environment.isDevelopment === true || start.testTime !== undefined;
}

export function logFailedAttempt(logged: LogContext, error: ErrorMessage, hint = ""): void {
  log(logged, `attempt ${logged.start.attempt} failed: ${formatAttemptError(logged, error)}${hint}`);
}

export function logError(logged: LogContext, what: string, error: unknown, hint = ""): void {
  const text = mayLogPayloads(logged) ? errorString(error) : redactMessage(errorString(error));
  log(logged, `${what}: ${formatError(text, errorStack(error))}${hint}`, "error", error);
}

/**
 * Logs a promise rejection that has not been handled yet. If the handler never handles the rejection, this log entry is its
 * only trace.
 */
export function logUnhandledRejection(logged: LogContext, reason: unknown): void {
  logError(logged, "unhandled promise rejection", reason);
}

/** Logs a failure that ends a cancelled invocation instead of being retried. */
export function logFailureAfterCancel(logged: LogContext, error: ErrorMessage): void {
  log(
    logged,
    `not retrying, because the invocation was cancelled: ${formatAttemptError(logged, error)}`,
    "warn",
  );
}

/** Logs a `ctx` call made after the handler has finished. The call is ignored, and its promise never settles. */
export function logCallAfterReturn(logged: LogContext, what: string): void {
  const message = `${what} was called after the handler had finished, so it has no effect. Await every operation that the handler starts. Promise.all does not wait for its other branches after one has failed, but Promise.allSettled does.`;
  log(logged, formatError(message, errorStack(new Error(message))), "warn");
}

/** `details` is the part of the warning that can quote payloads. */
export function logWarning(logged: LogContext, message: string, details?: string): void {
  const text = details === undefined ? message : `${message}: ${details}`;
  if (mayLogPayloads(logged)) log(logged, text, "warn");
  else log(logged, redactMessage(messageWithDetails({ message, details })), "warn");
}

function formatAttemptError(logged: LogContext, error: ErrorMessage): string {
  if (!mayLogPayloads(logged)) return formatError(redactAttemptError(error), error.stacktrace);
  // The details are added afterward, because a long message is truncated.
  const message = formatError(error.message, error.stacktrace);
  return messageWithDetails({ message, details: error.details }).replace(/\s+/g, " ");
}

/** Formats the message on one line, followed by the first user frame of the stack. */
function formatError(message: string, stack: string): string {
  const line = message.slice(0, EXCERPT_LENGTH_MAX).replace(/\s+/g, " ");
  const frame = firstUserFrame(stack);
  return frame === undefined ? line : `${line} ${frame}`;
}

/** Returns the first stack frame that is neither in the installed SDK package nor in Node. */
export function firstUserFrame(stack: string): string | undefined {
  return stack
    .split("\n")
    .find((text) => /^\s+at /.test(text) && !FOREIGN_FRAME.test(text))
    ?.trim();
}

const FOREIGN_FRAME = /[/\\]holdfast[/\\]dist[/\\]|\bnode:|<anonymous>/;

function log(
  { start, environment }: LogContext,
  message: string,
  level: LogEntry["level"] = "error",
  error?: unknown,
): void {
  const { invocationId, service, handler, key, attempt } = start;
  try {
    const entry = { level, message, fields: undefined, invocationId, service, handler, key, attempt };
    const code = isError(error) && "code" in error ? error.code : undefined;
    environment.log(typeof code === "string" ? { ...entry, errorCode: code } : entry);
  } catch {
    // The user's log sink threw. That must not affect the invocation.
  }
}

/** Returns the warning for a step that starts while an earlier execution is still running. */
export function stepOverlapWarning(name: string): string {
  return (
    `step ${JSON.stringify(name)} is being retried while an earlier execution is still running, because its function ignored the abort signal. ` +
    "Pass the step's `signal` to the functions that it calls, or set the `stopTimeout` option"
  );
}

/** Returns the reason for pausing an invocation whose undo is blocked by its step. */
export function blockedUndoReason(name: string, stopTimeoutMs: number): string {
  return (
    `step ${JSON.stringify(name)} cannot be undone yet, because its function ignored the abort signal and is still running after ${formatDuration(stopTimeoutMs)}. ` +
    "Resume the invocation when the function has finished. Pass the step's `signal` to the functions that it calls, or set the `stopTimeout` option."
  );
}

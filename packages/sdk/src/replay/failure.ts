/**
 * Converts errors to the failures that the journal holds, and back. Class, name, code, data, stack, cause and fields are in the
 * failure's metadata.
 */
import {
  decodeValue,
  encodeValue,
  nearestErrorClass,
  registeredErrorClass,
  UnstorableValueError,
  withCauses,
  type Failure,
} from "@holdfast/protocol";

import { isError, TerminalError, textOf } from "../errors.ts";

const NAME = "holdfast.name";
const CODE = "holdfast.code";
const DATA = "holdfast.data";
const STACK = "holdfast.stack";
const CAUSE = "holdfast.cause";
/** Registered class of the error, if it differs from the error's name. */
const CLASS = "holdfast.class";
/** Prefix for properties that were added to the error, each by its name. */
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

/** Longest stack that is stored, in characters. The top frames are enough for a reader. */
const STACK_LENGTH_MAX = 4_000;

/** Longest JSON of a thrown object that is stored, in characters. */
const JSON_LENGTH_MAX = 1_000;

const decoder = new TextDecoder();
const encoder = new TextEncoder();

/**
 * The failure that callers get. Throws UnstorableValueError if `data` cannot be stored. User code may have given the fields any
 * value.
 */
export function failureOf(error: TerminalError): Failure {
  const { code, data, cause } = error;
  const status = error.status >>> 0 === error.status ? error.status : 500;
  const name = nameOf(error);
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
  pushStack(metadata, error);
  return { code: status, message: plainMessageOf(error), metadata };
}

/** Some libraries attach sockets and requests to errors: what cannot be stored is left out. */
function pushField(metadata: Array<readonly [string, string]>, key: string, value: unknown): void {
  try {
    if (value !== undefined) metadata.push([FIELD + key.toWellFormed(), decoder.decode(encodeValue(value))]);
  } catch (error) {
    if (!(error instanceof UnstorableValueError)) throw error;
  }
}

/** Name, message and causes of an error, or the text of anything else that was thrown. */
export function messageOf(error: unknown): string {
  if (isError(error)) return `${nameOf(error)}: ${withCauses(plainMessageOf(error), error)}`;
  const text = textOf(error);
  return (text === "[object Object]" ? (jsonOf(error) ?? text) : text).toWellFormed();
}

/** Some clients throw plain objects, whose own text says nothing. */
function jsonOf(thrown: unknown): string | undefined {
  try {
    return JSON.stringify(thrown).slice(0, JSON_LENGTH_MAX);
  } catch {
    return undefined;
  }
}

/** The stack of an error; "" if it has none. */
export function stackOf(error: unknown): string {
  try {
    // Some programs set Error.prepareStackTrace, and it can return a list.
    return isError(error) && typeof error.stack === "string" ? error.stack.toWellFormed() : "";
  } catch {
    return ""; // The stack is formatted when it is first read, which can throw.
  }
}

/** Failure of one execution of a step. It is shown to operators, and never converted back to an error. */
export function describeError(error: unknown): Failure {
  if (!isError(error)) return { code: 500, message: messageOf(error) };
  const metadata: Array<readonly [string, string]> = [[NAME, nameOf(error)]];
  pushStack(metadata, error);
  return { code: 500, message: withCauses(plainMessageOf(error), error), metadata };
}

function pushStack(metadata: Array<readonly [string, string]>, error: Error): void {
  const stack = stackOf(error);
  if (stack !== "") metadata.push([STACK, stack.slice(0, STACK_LENGTH_MAX).toWellFormed()]);
}

/** Well-formed, like the text that was stored: half of a surrogate pair has no UTF-8 form, and a replay compares the two. */
function plainMessageOf(error: Error): string {
  return textOf(error.message).toWellFormed();
}

function nameOf(error: Error): string {
  return textOf(error.name).toWellFormed();
}

/** The error that a recorded failure throws: a TerminalError, or its original subclass if that is registered. */
export function errorOf(failure: Failure): TerminalError {
  const metadata = new Map(failure.metadata ?? []);
  const name = metadata.get(NAME);
  const data = metadata.get(DATA);
  const cause = metadata.get(CAUSE);
  const error = new TerminalError(failure.message, {
    code: metadata.get(CODE) ?? failure.code,
    status: failure.code,
    ...(data === undefined ? {} : { data: decodeText(data) }),
    ...(cause === undefined ? {} : { cause: decodeText(cause) }),
  });
  const errorClass = registeredErrorClass(metadata.get(CLASS) ?? name ?? error.name);
  if (errorClass !== undefined && errorClass.prototype instanceof TerminalError) {
    Object.setPrototypeOf(error, errorClass.prototype as object);
  }
  if (name !== undefined && name !== error.name) define(error, "name", name);
  for (const [key, text] of metadata) {
    if (key.startsWith(FIELD)) define(error, key.slice(FIELD.length), decodeText(text), true);
  }
  const stack = metadata.get(STACK);
  if (stack !== undefined) define(error, "stack", stack);
  return error;
}

/** The cause, or its message if it cannot be stored. */
function encodeCause(cause: unknown): Uint8Array {
  try {
    return encodeValue(cause, "error.cause");
  } catch {
    return encodeValue(messageOf(cause));
  }
}

function decodeText(text: string): unknown {
  return decodeValue(encoder.encode(text));
}

function define(error: Error, key: string, value: unknown, enumerable = false): void {
  Object.defineProperty(error, key, { value, enumerable, writable: true, configurable: true });
}

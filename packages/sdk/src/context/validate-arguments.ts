/**
 * Validates the arguments that handlers pass to `ctx`, and converts them to their stored form, which a replay compares with
 * the journal. JavaScript callers can pass anything. Invalid arguments throw a UsageError, because a retry would not help.
 */
import { parseAwakeableId, type AnyHandlerRef, type HeaderPair } from "@holdfast/protocol";

import type { RunOptions } from "../context.ts";
import { parseRetryIntervalMs, remainingWaitMs } from "../definition/durations.ts";
import { stepRetryPolicy } from "../definition/retry-policy.ts";
import { describeArg, TerminalError, UsageError } from "../errors.ts";

/**
 * Converts a value to a string as it is stored. A lone surrogate, which results from cutting a string inside an emoji, has
 * no UTF-8 form and becomes U+FFFD. `what` is the subject of the error message, and `usage` shows a correct call.
 */
export function toStoredString(value: unknown, what: string, usage?: string): string {
  if (typeof value === "string") return value.toWellFormed();
  if (typeof value === "number" || typeof value === "bigint" || typeof value === "boolean") return `${value}`;
  const advice = usage === undefined ? "" : ` Use the form ${usage}.`;
  throw new UsageError(`${what} must be a string, but got ${describeArg(value)}.${advice}`);
}

export function optionalString(value: unknown, what: string, usage?: string): string | undefined {
  return value === undefined || value === null ? undefined : toStoredString(value, what, usage);
}

export function parseIdempotencyKey(value: unknown, option: "id" | "idempotencyKey"): string | undefined {
  const key = optionalString(value, `The option ${option}`);
  if (key === "")
    throw new UsageError(`${option} is empty. Omit it, or pass a string that identifies this call.`);
  return key;
}

/**
 * Validates an awakeable id. An invalid id throws a TerminalError instead of a UsageError, because ids come from external
 * input and can be invalid without a bug in the handler.
 */
export function requireAwakeableId(value: unknown, what: string): string {
  const id = toStoredString(value, `The awakeable ID passed to ${what}`);
  if (parseAwakeableId(id) !== undefined) return id;
  throw new TerminalError(`${describeArg(id)} is not an awakeable id`, {
    status: 400,
    code: "awakeable-id-invalid",
  });
}

/**
 * Converts the headers of a call from an object or an iterable of pairs (a Map, Headers). Headers without a value are
 * omitted.
 */
export function toHeaderPairs(headers: unknown): readonly HeaderPair[] {
  if (headers === undefined || headers === null) return NO_HEADERS;
  if (typeof headers !== "object")
    throw new UsageError(`headers must be an object, but got ${describeArg(headers)}.`);
  const pairs = Symbol.iterator in headers ? [...(headers as Iterable<HeaderPair>)] : Object.entries(headers);
  return pairs
    .filter(([, value]) => value !== undefined && value !== null)
    .map(([name, value]) => [
      toStoredString(name, "A header name"),
      toStoredString(value, `The value of header ${JSON.stringify(name)}`),
    ]);
}

const NO_HEADERS: readonly HeaderPair[] = [];

export function throwInvalidStep(name: string, step: unknown): never {
  throw new UsageError(
    `ctx.run(${JSON.stringify(name)}) requires a function, but got ${describeArg(step)}. Wrap the code in a function: \`() => …\`.`,
  );
}

/** Validates the options of a step. The undo options are validated now, not when the step has to be undone. */
export function parseStepOptions(options: RunOptions<unknown>): RunOptions<unknown> {
  const input = withoutNull(options, "The options of ctx.run");
  if (input.undo === undefined || typeof input.undo === "function") return input;
  const undo = withoutNull(input.undo, "The options of undo");
  const { run, retry, timeout, stopTimeout } = undo;
  if (typeof run !== "function") {
    throw new UsageError("undo must be a function, or an object with a `run` function and options.");
  }
  if (retry !== undefined) stepRetryPolicy(retry);
  if (timeout !== undefined) remainingWaitMs(timeout, "timeout of undo", 0);
  parseRetryIntervalMs(stopTimeout, "stopTimeout of undo");
  return undo === input.undo ? input : { ...input, undo };
}

/** Removes null options, which can come from JSON. A null option is treated as omitted. */
function withoutNull<Options extends object>(options: Options, what: string): Options {
  if (options === null) return {} as Options;
  if (typeof options !== "object")
    throw new UsageError(`${what} must be an object, but got ${describeArg(options)}.`);
  const entries = Object.entries(options);
  if (entries.every(([, value]) => value !== null)) return options;
  return Object.fromEntries(entries.filter(([, value]) => value !== null)) as Options;
}

/** Throws a UsageError if `ref` is not a handler reference, for example because its name is misspelled. */
export function requireHandlerRef(ref: AnyHandlerRef, what: string): void {
  const { service, handler } = (ref ?? {}) as Partial<Record<keyof AnyHandlerRef, unknown>>;
  if (typeof service === "string" && typeof handler === "string") return;
  throw new UsageError(
    `${what} requires a handler of a service definition, for example greeter.greet, but got ${describeArg(ref)}.`,
  );
}

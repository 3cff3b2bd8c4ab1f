/** Checks the arguments of `ctx` methods that `holdfast/v1` rejects, and that otherwise cause at most a warning. */
import {
  type AnyHandlerRef,
  type OptionNames,
  optionReporter,
  type QueueOptions,
  warnOfUnknownOptions,
  warnOfWorkflowSingleton,
  withStrictOptions,
} from "@holdfast/protocol";

import { UsageError } from "../errors.ts";
import { type LogContext, logWarning } from "./error-conversion.ts";

export interface CheckedAttempt extends LogContext {
  /** Undefined in a session of an older copy of the SDK. */
  rejectsMisuse?(): boolean;
  /** Undefined inside a step, whose own failure pauses the invocation. */
  failWith?(error: unknown): void;
}

export function checkCtxOptions(
  attempt: CheckedAttempt,
  options: unknown,
  names: OptionNames<Record<string, unknown>>,
  where: string,
): void {
  if (options === undefined) return;
  runCheck(attempt, (warn, recipient) => warnOfUnknownOptions(options, names, where, warn, recipient));
}

export function checkSingletonOption(
  attempt: CheckedAttempt,
  handler: AnyHandlerRef,
  options: QueueOptions | undefined,
): void {
  if (options?.singleton === undefined) return;
  runCheck(attempt, (warn, recipient) => warnOfWorkflowSingleton(handler, options, warn, recipient));
}

/** Reports an idempotency key that unrelated operations would share. The warning is logged once per handler. */
export function checkIdempotencyKey(attempt: CheckedAttempt, key: unknown, where: string): void {
  if (typeof key !== "boolean" && (typeof key !== "number" || Number.isFinite(key))) return;
  const { service, handler } = attempt.start;
  const message =
    `${where}: the idempotency key is ${key}, so unrelated operations are treated as duplicates. ` +
    "Pass a string that identifies the operation, or undefined.";
  runCheck(attempt, (warn, recipient) =>
    optionReporter(warn, recipient, `${service}/${handler} ${message}`)?.(message),
  );
}

export function checkAwakeableName(attempt: CheckedAttempt, name: string | undefined): void {
  if ((name ?? "") === "" && attempt.rejectsMisuse?.() === true)
    reject(
      attempt,
      'ctx.awakeable requires a name, so that a replay can detect swapped awakeables. Use the form ctx.awakeable("approval", schema).',
    );
}

/** A warning is logged once for all the invocations that share a log. */
function runCheck(
  attempt: CheckedAttempt,
  check: (warn: (message: string) => void, recipient: object) => void,
): void {
  const run = (): void => check((message) => logWarning(attempt, message), attempt.environment.log);
  if (attempt.rejectsMisuse?.() === true) withStrictOptions(run, (message) => reject(attempt, message))();
  else run();
}

/** Ends the attempt first. Otherwise, a `catch` or an unawaited `ctx.send` would skip the operation silently. */
function reject(attempt: CheckedAttempt, message: string): never {
  const error = new UsageError(message);
  attempt.failWith?.(error);
  throw error;
}

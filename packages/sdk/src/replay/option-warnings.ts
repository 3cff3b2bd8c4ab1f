import {
  type AnyHandlerRef,
  isFirstWarning,
  type OptionNames,
  type QueueOptions,
  warnOfUnknownOptions,
  warnOfWorkflowSingleton,
} from "@holdfast/protocol";

import { type LogContext, logWarning } from "./error-conversion.ts";

/** Logs a warning about each unknown option of a `ctx` method, once for all the invocations that share a log. */
export function logUnknownCtxOption(
  attempt: LogContext,
  options: unknown,
  names: OptionNames<Record<string, unknown>>,
  where: string,
): void {
  if (options === undefined) return;
  warnOfUnknownOptions(
    options,
    names,
    where,
    (message) => logWarning(attempt, message),
    attempt.environment.log,
  );
}

export function checkSingletonOption(
  attempt: LogContext,
  handler: AnyHandlerRef,
  options: QueueOptions | undefined,
): void {
  if (options?.singleton === undefined) return;
  warnOfWorkflowSingleton(
    handler,
    options,
    (message) => logWarning(attempt, message),
    attempt.environment.log,
  );
}

/**
 * Warns once per handler about an idempotency key that unrelated operations would share. It is not rejected, because the
 * journal of an in-flight invocation can contain it.
 */
export function warnOfSharedIdempotencyKey(attempt: LogContext, key: unknown, where: string): void {
  if (typeof key !== "boolean" && (typeof key !== "number" || Number.isFinite(key))) return;
  const { service, handler } = attempt.start;
  const message =
    `${where}: the idempotency key is ${key}, so unrelated operations are treated as duplicates. ` +
    "Pass a string that identifies the operation, or undefined.";
  if (isFirstWarning(attempt.environment.log, `${service}/${handler} ${message}`))
    logWarning(attempt, message);
}

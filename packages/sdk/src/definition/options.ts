/** Options of services and handlers, and their form in the manifest. */
import {
  eachDuration,
  eachFlag,
  type Duration,
  type HandlerOptions,
  type RetryPolicy,
  type Versioning,
} from "@holdfast/protocol";

import type { RetryOptions } from "../context.ts";
import { shown, UsageError } from "../errors.ts";
import { intervalMs, milliseconds } from "./durations.ts";
import { attemptsOf, factorOf, requireRetryOptions } from "./retry.ts";

/**
 * Options of a whole service or of one handler. A handler's options come first, then the service's, then the server's settings.
 */
export interface ExecutionOptions {
  /** When a failed attempt is repeated. An attempt fails when the handler throws an error that is no TerminalError. */
  readonly retry?: AttemptRetryOptions;
  /** A handler without any recorded event for this long is asked to suspend. Default "1m". */
  readonly inactivityTimeout?: Duration;
  /**
   * Time that the handler then has until its attempt is cut off. Default "10m", which does not apply while a step is executing;
   * a value that you set does.
   */
  readonly abortTimeout?: Duration;
  /** How long the journal is kept after the invocation has ended. Default "1d". */
  readonly journalRetention?: Duration;
  /** How long the result of a call with an idempotency key is kept. Default "1d". */
  readonly idempotencyRetention?: Duration;
  /** Workflows only: how long result, state and promises are kept after the end. Default "1d". */
  readonly workflowRetention?: Duration;
  /** Fetch state when it is read, instead of sending all of it with each attempt. Default false. */
  readonly lazyState?: boolean;
  /** Callable only from other handlers, not over HTTP. Default false. */
  readonly ingressPrivate?: boolean;
  /**
   * "newest": when this code is registered, it takes over the open invocations of older deployments whose journals it fits. The others
   * stay there. Default "pinned": all stay on the deployment on which they began.
   */
  readonly versioning?: Versioning;
  /** Shown to operators, and in the OpenAPI document. */
  readonly documentation?: string;
  /** Shown to operators. */
  readonly metadata?: Readonly<Record<string, string>>;
}

/** When to repeat a failed attempt, and when to give up. */
export interface AttemptRetryOptions extends RetryOptions {
  /** Failed attempts in a row; every recorded event resets the count. Default 70. */
  readonly attempts?: number;
  /** Wait before the second attempt. Default "500ms". This and all later waits are up to a third longer, chosen at random. */
  readonly initial?: Duration;
  /** Longest wait. Default "1m". */
  readonly max?: Duration;
  /** After the last attempt: "pause" the invocation until an operator resumes it (default), or "kill" it with the last error. */
  readonly whenExhausted?: "pause" | "kill";
}

/** The options in the manifest's form. Throws a UsageError that names an option with an invalid value. */
export function manifestOptions(options: ExecutionOptions): HandlerOptions {
  const retry = options.retry ?? undefined;
  const retryPolicy = retry === undefined ? undefined : manifestRetryPolicy(retry);
  return withoutUndefined({
    ...eachDuration(({ name }) => milliseconds(options[name], name)),
    ...eachFlag((name) => options[name]),
    retryPolicy,
    versioning: versioningOf(options.versioning ?? undefined),
  });
}

function versioningOf(given: Versioning | undefined): Versioning | undefined {
  if (given === undefined || given === "pinned" || given === "newest") return given;
  throw new UsageError(`versioning takes "pinned" or "newest", and was given ${shown(given)}.`);
}

function manifestRetryPolicy(retry: AttemptRetryOptions): Partial<RetryPolicy> {
  requireRetryOptions(retry);
  return withoutUndefined({
    initialIntervalMs: intervalMs(retry.initial, "retry.initial"),
    factor: finite(factorOf(retry)),
    maxIntervalMs: intervalMs(retry.max, "retry.max"),
    maxAttempts: finite(attemptsOf(retry)),
    onMaxAttempts: retry.whenExhausted,
  });
}

/** The manifest is JSON, which has no infinite numbers. */
function finite(value: number | undefined): number | undefined {
  return value === undefined ? undefined : Math.min(value, Number.MAX_SAFE_INTEGER);
}

type Defined<T> = { [Key in keyof T]?: Exclude<T[Key], undefined> };

function withoutUndefined<T extends object>(options: T): Defined<T> {
  return Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined)) as Defined<T>;
}

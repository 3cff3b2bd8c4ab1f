/** Service and handler options, and their representation in the manifest. */
import {
  type CancellationMode,
  type Duration,
  isVersioningPolicy,
  manifestOptions,
  mapEachDurationOption,
  mapBooleanOptions,
  type HandlerOptions,
  type RetryPolicy,
  type VersioningPolicy,
} from "@holdfast/protocol";

import type { RetryOptions } from "../context.ts";
import { describeArg, UsageError } from "../errors.ts";
import { parseRetryIntervalMs, toMilliseconds } from "./durations.ts";
import type { HandlerFailureOptions } from "./failure-options.ts";
import { parseRetryAttempts, parseBackoffFactor, requireRetryOptions } from "./retry-policy.ts";

/**
 * Options for a whole service or a single handler. Handler options override service options, which override the server's
 * settings.
 */
export interface ExecutionOptions extends HandlerFailureOptions {
  /** The retry policy for failed attempts. An attempt fails when the handler throws an error that is not a TerminalError. */
  readonly retry?: AttemptRetryOptions;
  /** How long a handler may go without a recorded event before it is asked to suspend. Default "1m". */
  readonly inactivityTimeout?: Duration;
  /**
   * How long the handler may keep running after the inactivity timeout before its attempt is aborted. Default "10m". The
   * default timeout does not apply while a step is executing. A timeout that you set explicitly applies even then.
   */
  readonly abortTimeout?: Duration;
  /** How long the journal is kept after the invocation completes. Default "1d". */
  readonly journalRetention?: Duration;
  /** How long the result of a call with an idempotency key is kept. Default "1d". */
  readonly idempotencyRetention?: Duration;
  /** Workflows only: how long the result, state and promises are kept after the workflow completes. Default "1d". */
  readonly workflowRetention?: Duration;
  /**
   * Never send state with an attempt. Each first read of an entry then waits for the log. Only `fetchHandler` needs this for a
   * large state. Default false.
   */
  readonly lazyState?: boolean;
  /** If true, only other handlers can call this service or handler, and HTTP clients cannot. Default false. */
  readonly ingressPrivate?: boolean;
  /**
   * With "newest", registering this code moves in-flight invocations from older deployments to the new deployment if their
   * journals are compatible. Incompatible invocations are not moved. With "pinned" (the default), all invocations stay on
   * the deployment where they started.
   */
  readonly versioning?: VersioningPolicy;
  /**
   * With "strict", every operation outside `ctx.cleanup` throws after a cancellation, and the invocation always ends as
   * cancelled. With "once", only the pending operations throw. In-flight invocations keep their rule. Default: "strict" in
   * `holdfast/v1`, and "once" in `holdfast`.
   */
  readonly cancellation?: CancellationMode;
  /** The default for the step option of the same name. Default: true in `holdfast/v1`, and false in `holdfast`. */
  readonly undoIfUnknown?: boolean;
  /**
   * If true, work that ran concurrently is undone concurrently, so an undo that keeps retrying blocks only the undos of work that
   * had finished before its own started. Requires strict cancellation. Default false: undos run one at a time.
   */
  readonly concurrentUndos?: boolean;
  /**
   * If set, the handler receives a JSON integer beyond `Number.MAX_SAFE_INTEGER` as a bigint instead of a rounded number. A list
   * also names the fields of the input whose integers are bigints regardless of their size. In-flight invocations keep their
   * rule. Default false.
   *
   * @example exactIntegers: ["orderId"]
   */
  readonly exactIntegers?: boolean | readonly string[];
  /** Set to false to turn off the development warnings of `holdfast dev` and the test engine. */
  readonly warnings?: boolean;
  /**
   * The former name of this service or handler. Its subscriptions and schedules move to the new name, and calls to the former
   * name run this code. Keep the option while anything uses the former name, or while you may roll back.
   *
   * @example service("notify", { renamedFrom: "mail" }, { send })
   */
  readonly renamedFrom?: string | readonly string[];
  /** A description that is shown to operators and included in the OpenAPI document. */
  readonly documentation?: string;
  /** Key-value pairs that are shown to operators. */
  readonly metadata?: Readonly<Record<string, string>>;
}

/** Controls when a failed attempt is retried, and when retries stop. */
export interface AttemptRetryOptions extends RetryOptions {
  /** The maximum number of consecutive failed attempts. Every recorded event resets the count. Default 70. */
  readonly attempts?: number;
  /** The delay before the second attempt. Default "500ms". Random jitter extends this and every later delay by up to a third. */
  readonly initial?: Duration;
  /** The maximum delay between attempts. Default "1m". */
  readonly max?: Duration;
  /**
   * The action after the last attempt: "pause" the invocation until an operator resumes it (default), or "kill" it with the
   * last error.
   */
  readonly whenExhausted?: "pause" | "kill";
}

/** Converts the options to their manifest form. Throws a UsageError that names the option if a value is invalid. */
export function toManifestOptions(options: ExecutionOptions): HandlerOptions {
  const cancellation = options.cancellation ?? "once";
  if (cancellation !== "once" && cancellation !== "strict")
    throw new UsageError(`cancellation must be "strict" or "once", but is ${describeArg(cancellation)}.`);
  requireBoolean(options.undoIfUnknown, "undoIfUnknown");
  requireBoolean(options.concurrentUndos, "concurrentUndos");
  parseExactIntegers(options.exactIntegers);
  const retry = options.retry ?? undefined;
  const retryPolicy = retry === undefined ? undefined : manifestRetryPolicy(retry);
  return withoutUndefined({
    ...mapEachDurationOption(({ name }) => toMilliseconds(options[name], name)),
    ...mapBooleanOptions((name) => options[name] ?? undefined),
    retryPolicy,
    versioning: parseVersioning(options.versioning ?? undefined),
  });
}

/** Returns the manifest fields of the options that need no conversion. The server validates them. */
export function copiedOptions(options: ExecutionOptions, owner: "service" | "handler"): HandlerOptions {
  const copied = manifestOptions(owner).filter(({ kind }) => kind === "copied");
  return withoutUndefined(
    Object.fromEntries(copied.map(({ name, field }) => [field, Reflect.get(options, name)])),
  );
}

export function requireBoolean(value: unknown, option: string): void {
  if (typeof (value ?? false) !== "boolean")
    throw new UsageError(`${option} must be true or false, but is ${describeArg(value)}.`);
}

/** Returns the fields whose integers are always bigints, or undefined if the option is off. */
export function parseExactIntegers(option: ExecutionOptions["exactIntegers"]): readonly string[] | undefined {
  const value: unknown = option ?? false;
  if (typeof value === "boolean") return value ? [] : undefined;
  if (Array.isArray(value) && value.every((name) => typeof name === "string")) return value;
  throw new UsageError(
    `exactIntegers must be true, false or a list of field names, but is ${describeArg(value)}.`,
  );
}

function parseVersioning(input: VersioningPolicy | undefined): VersioningPolicy | undefined {
  if (input === undefined || isVersioningPolicy(input)) return input;
  throw new UsageError(`versioning must be "pinned" or "newest", but is ${describeArg(input)}.`);
}

function manifestRetryPolicy(retry: AttemptRetryOptions): Partial<RetryPolicy> {
  requireRetryOptions(retry);
  return withoutUndefined({
    initialIntervalMs: parseRetryIntervalMs(retry.initial, "retry.initial"),
    factor: finite(parseBackoffFactor(retry)),
    maxIntervalMs: parseRetryIntervalMs(retry.max, "retry.max"),
    maxAttempts: finite(parseRetryAttempts(retry)),
    onMaxAttempts: retry.whenExhausted ?? undefined,
  });
}

/** Clamps the value, because the manifest is JSON, which cannot represent Infinity. */
function finite(value: number | undefined): number | undefined {
  return value === undefined ? undefined : Math.min(value, Number.MAX_SAFE_INTEGER);
}

type Defined<T> = { [Key in keyof T]?: Exclude<T[Key], undefined> };

export function withoutUndefined<T extends object>(options: T): Defined<T> {
  return Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined)) as Defined<T>;
}

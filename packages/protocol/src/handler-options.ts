/**
 * The single definition of each service and handler option. The SDK's option names, the manifest and its validation, the
 * engine's defaults, the admin API, `holdfast services describe` and the console all derive from it.
 */

import { isManifestHeaderName, isWellFormedMediaType } from "./name-patterns.ts";
import { UNLIMITED } from "./number-option.ts";
import { DAY, MINUTE, formatDuration } from "./text/duration.ts";

type OptionRow = {
  /**
   * Absent if the manifests of both services and handlers have the option. Only a handler can have a "handler" option. A
   * service can have an "inherited" option, but the SDK puts it into the manifests of the service's handlers.
   */
  readonly level?: "handler" | "inherited";
  /**
   * How the SDK puts the option into the manifest. It converts a "duration" to milliseconds. A "flag" is false unless a handler
   * or its service sets it. A "copied" value is unchanged. Without a kind, the SDK has specific code for the option.
   */
  readonly kind?: "duration" | "flag" | "copied";
  /** The option's name outside the SDK, if it differs. The name of a duration always ends in "Ms". */
  readonly field?: string;
  /** The values that the server accepts in a manifest, and the field's type. Durations and flags have their own rules. */
  readonly rule?: ValueRule;
  /** The admin API shows the field to operators. It shows every duration. */
  readonly isShown?: true;
  /** An older server would ignore the field, so an endpoint that uses it rejects discovery by such a server. */
  readonly isNegotiated?: true;
};

type ValueRule<Value = unknown> = {
  readonly accepts: (value: unknown) => value is Value;
  /** Completes the error message "FIELD of HANDLER must be". */
  readonly expected: string;
  /** The error message includes the rejected value. */
  readonly showsValue?: true;
};

type DurationRow = {
  readonly kind: "duration";
  readonly defaultMs: number;
  /** The server setting that changes the default. */
  readonly setting: string;
  /**
   * The option's column in `holdfast services describe`. If two options share a column, the later one is shown when it
   * applies.
   */
  readonly column: string;
  /** The option's label in the console. */
  readonly label: string;
  /** Set if the option applies only to the main handler of a workflow. */
  readonly isOfWorkflows?: true;
};

/** A bundler cannot omit an unused table that contains arithmetic. */
const TEN_MINUTES = 10 * MINUTE;

/**
 * Keyed by the SDK's option names. Stored manifests and settings list the fields in this order, so add a row only at the end.
 */
const OPTIONS = {
  retry: { field: "retryPolicy", isShown: true },
  inactivityTimeout: {
    kind: "duration",
    defaultMs: MINUTE,
    setting: "session.inactivityTimeout",
    column: "INACTIVITY",
    label: "Inactivity timeout",
  },
  abortTimeout: {
    kind: "duration",
    defaultMs: TEN_MINUTES,
    setting: "session.abortTimeout",
    column: "ABORT",
    label: "Abort timeout",
  },
  journalRetention: {
    kind: "duration",
    defaultMs: DAY,
    setting: "retention.journal",
    column: "JOURNAL KEPT",
    label: "Journal retention",
  },
  idempotencyRetention: {
    kind: "duration",
    defaultMs: DAY,
    setting: "retention.idempotency",
    column: "IDEMPOTENCY",
    label: "Idempotency retention",
  },
  workflowRetention: {
    kind: "duration",
    defaultMs: DAY,
    setting: "retention.workflow",
    column: "IDEMPOTENCY",
    label: "Workflow retention",
    isOfWorkflows: true,
  },
  lazyState: { kind: "flag", isShown: true },
  ingressPrivate: { kind: "flag" },
  /**
   * Defaults to "pinned". With "newest", the server moves in-flight invocations to the newest deployment if they are compatible
   * with its code. The state machine does not read this option.
   */
  versioning: { rule: { accepts: isVersioningPolicy, expected: '"pinned" or "newest"' } },
  /** The time from the first attempt until the invocation is cancelled. */
  timeout: {
    level: "inherited",
    field: "timeoutMs",
    rule: { accepts: isTimeout, expected: "a positive whole number of milliseconds", showsValue: true },
    isShown: true,
    isNegotiated: true,
  },
  onFailure: { level: "inherited", isNegotiated: true },
  cancellation: {},
  undoIfUnknown: {},
  concurrentUndos: {},
  warnings: {},
  input: { level: "handler" },
  output: { level: "handler" },
  tags: { level: "handler" },
  schedule: { level: "handler" },
  on: { level: "handler", isShown: true },
  cancelOn: { level: "handler", isShown: true, isNegotiated: true },
  batch: { level: "handler", isShown: true },
  verify: { level: "handler" },
  /** The lowercase name of the request header that contains the idempotency key. */
  idempotencyHeader: {
    level: "handler",
    rule: { accepts: isManifestHeaderName, expected: "a lowercase header name" },
    isShown: true,
  },
  /** The content type with which the ingress sends a string result to a webhook's sender, instead of encoding it as JSON. */
  responseType: { level: "handler", rule: { accepts: isWellFormedMediaType, expected: "a content type" } },
  renamedFrom: { level: "inherited", isNegotiated: true },
  documentation: { kind: "copied", isShown: true },
  metadata: { kind: "copied", isShown: true },
  /** The handler reads integers without rounding. An older server ignores the field, and rejects some requests with such integers. */
  exactIntegers: { level: "inherited", rule: { accepts: isTrue, expected: "true or absent" } },
} as const satisfies Record<string, OptionRow | DurationRow>;

type Options = typeof OPTIONS;

/** The names of the options whose rows match `Filter`. */
export type HandlerOptionName<Filter = unknown> = {
  [Name in keyof Options]: Options[Name] extends Filter ? Name : never;
}[keyof Options];

/** The fields of the options that have a rule, and whose rows match `Filter`. */
export type HandlerOptionFields<Filter> = {
  readonly [Name in keyof Options as FieldName<Name, Filter & { rule: ValueRule }>]?: FieldValue<
    Options[Name]
  >;
};

type FieldName<Name extends keyof Options, Filter> = Options[Name] extends Filter
  ? Options[Name] extends { field: infer Field extends string }
    ? Field
    : Name
  : never;
type FieldValue<Row> = Row extends { rule: ValueRule<infer Value> } ? Value : never;
type DurationName = HandlerOptionName<{ kind: "duration" }>;
type FlagName = HandlerOptionName<{ kind: "flag" }>;

/** Whole milliseconds. */
export type HandlerDurationOptions = { readonly [Name in DurationName as `${Name}Ms`]: number };
export type HandlerBooleanOptions = { readonly [Name in FlagName]: boolean };

export type RetryPolicy = {
  readonly initialIntervalMs: number;
  readonly factor: number;
  readonly maxIntervalMs: number;
  /** Includes the first attempt. */
  readonly maxAttempts: number;
  readonly onMaxAttempts: "pause" | "kill";
};

/** An absent option falls back to the next level: handler, then service, then the server's default. */
export type HandlerOptions = Partial<HandlerDurationOptions & HandlerBooleanOptions> &
  HandlerOptionFields<{ level?: never }> & { readonly retryPolicy?: Partial<RetryPolicy> };

/**
 * Determines where in-flight invocations continue when a newer deployment is registered: on their own deployment ("pinned"),
 * or on the newest one if they are compatible ("newest").
 */
export type VersioningPolicy = "pinned" | "newest";

export function isVersioningPolicy(value: unknown): value is VersioningPolicy {
  return value === "pinned" || value === "newest";
}

function isTrue(value: unknown): value is true {
  return value === true;
}

function isMilliseconds(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}

function isTimeout(value: unknown): value is number {
  return isMilliseconds(value) && value > 0;
}

export type NamedOption = OptionRow &
  Pick<DurationRow, "isOfWorkflows"> & { readonly name: HandlerOptionName; readonly field: string };

type NamedDuration = DurationRow & {
  readonly name: DurationName;
  readonly field: keyof HandlerDurationOptions;
  readonly setting: Options[DurationName]["setting"];
};

/** The rows with their names and implied columns. The calls are marked as pure for bundlers. */
export const HANDLER_OPTIONS: readonly NamedOption[] = /* @__PURE__ */ listOptions();
export const HANDLER_DURATION_OPTIONS = /* @__PURE__ */ optionsOfKind("duration") as readonly NamedDuration[];

function listOptions(): NamedOption[] {
  const duration: ValueRule = {
    accepts: isMilliseconds,
    expected: "a whole number of milliseconds",
    showsValue: true,
  };
  const flag: ValueRule = { accepts: (value) => typeof value === "boolean", expected: "true or false" };
  return (Object.keys(OPTIONS) as HandlerOptionName[]).map((name) => {
    const row: OptionRow = OPTIONS[name];
    if (row.kind === "duration") return { name, field: `${name}Ms`, rule: duration, isShown: true, ...row };
    return { name, field: name, ...(row.kind === "flag" && { rule: flag }), ...row };
  });
}

function optionsOfKind(kind: OptionRow["kind"]): readonly NamedOption[] {
  return HANDLER_OPTIONS.filter((option) => option.kind === kind);
}

/** Returns the options that can occur in the manifest of a service or of a handler. */
export function manifestOptions(owner: "service" | "handler"): readonly NamedOption[] {
  return HANDLER_OPTIONS.filter(({ level }) => owner === "handler" || level === undefined);
}

export function mapEachDurationOption<Value>(
  valueOf: (option: NamedDuration) => Value,
): Record<keyof HandlerDurationOptions, Value> {
  const entries = HANDLER_DURATION_OPTIONS.map((option) => [option.field, valueOf(option)]);
  return Object.fromEntries(entries) as Record<keyof HandlerDurationOptions, Value>;
}

export function mapBooleanOptions<Value>(valueOf: (name: FlagName) => Value): Record<FlagName, Value> {
  const entries = optionsOfKind("flag").map(({ name }) => [name, valueOf(name as FlagName)]);
  return Object.fromEntries(entries) as Record<FlagName, Value>;
}

type FormattedDuration = Pick<DurationRow, "label"> & { readonly text: string };

/** Formats the durations that apply to a handler for display, keyed by column. */
export function formatHandlerDurations(
  handler: Partial<HandlerDurationOptions>,
): ReadonlyMap<string, FormattedDuration> {
  const formatted = new Map<string, FormattedDuration>();
  for (const { field, column, label } of HANDLER_DURATION_OPTIONS) {
    const ms = handler[field];
    if (ms !== undefined)
      formatted.set(column, { label, text: ms < UNLIMITED ? formatDuration(ms) : "unlimited" });
  }
  return formatted;
}

/**
 * The options of services and handlers, each defined once. The manifest and its check, the engine's defaults, the admin API,
 * `holdfast services describe` and the console take them from here.
 */

import { DAY, MINUTE, formatDuration } from "./duration.ts";

type DurationOption = {
  readonly defaultMs: number;
  /** The setting with which a server changes that default. */
  readonly setting: string;
  /** Its column in `holdfast services describe`. Of two options with one column, people see the later one if it applies. */
  readonly column: string;
  /** The console's words before and behind its value. */
  readonly words: readonly [before: string, behind?: string];
  /** It applies only to the main handler of a workflow. */
  readonly isOfWorkflows?: true;
};

/** By their names in the SDK. Everywhere else the name ends in "Ms". Stored manifests and settings have them in this order. */
const DURATION_OPTIONS = {
  inactivityTimeout: {
    defaultMs: MINUTE,
    setting: "session.inactivityTimeout",
    column: "INACTIVITY",
    words: ["Leaves the process after", " without work"],
  },
  abortTimeout: {
    defaultMs: 10 * MINUTE,
    setting: "session.abortTimeout",
    column: "ABORT",
    words: ["Is ended after", " more"],
  },
  journalRetention: {
    defaultMs: DAY,
    setting: "retention.journal",
    column: "JOURNAL KEPT",
    words: ["Journal is kept"],
  },
  idempotencyRetention: {
    defaultMs: DAY,
    setting: "retention.idempotency",
    column: "IDEMPOTENCY",
    words: ["Idempotency key holds"],
  },
  workflowRetention: {
    defaultMs: DAY,
    setting: "retention.workflow",
    column: "IDEMPOTENCY",
    words: ["Result is kept"],
    isOfWorkflows: true,
  },
} as const satisfies Record<string, DurationOption>;

/** Options that are true or false, and false unless a handler or its service sets them. */
export const FLAG_OPTIONS = ["lazyState", "ingressPrivate"] as const;

type DurationName = keyof typeof DURATION_OPTIONS;
type FlagName = (typeof FLAG_OPTIONS)[number];

/** Whole milliseconds. */
export type HandlerDurations = { readonly [Name in DurationName as `${Name}Ms`]: number };
export type HandlerFlags = { readonly [Name in FlagName]: boolean };

export type RetryPolicy = {
  readonly initialIntervalMs: number;
  readonly factor: number;
  readonly maxIntervalMs: number;
  /** Counts the first attempt. */
  readonly maxAttempts: number;
  readonly onMaxAttempts: "pause" | "kill";
};

/** Absent means: the next level's value (handler, then service, then server default). */
export type HandlerOptions = Partial<HandlerDurations & HandlerFlags> & {
  readonly retryPolicy?: Partial<RetryPolicy>;
  /** Default "pinned". The fold does not read it: the server moves what the code says it can take. */
  readonly versioning?: Versioning;
};

/** Where open invocations go on when a newer deployment is registered: on their own, or on the newest if they fit. */
export type Versioning = "pinned" | "newest";

type NamedDuration = DurationOption & {
  readonly name: DurationName;
  readonly field: keyof HandlerDurations;
  readonly setting: (typeof DURATION_OPTIONS)[DurationName]["setting"];
};

export const DURATIONS: readonly NamedDuration[] = (Object.keys(DURATION_OPTIONS) as DurationName[]).map(
  (name) => ({ ...DURATION_OPTIONS[name], name, field: `${name}Ms` }),
);

/** An object with a value for each duration. */
export function eachDuration<Value>(
  valueOf: (option: NamedDuration) => Value,
): Record<keyof HandlerDurations, Value> {
  const entries = DURATIONS.map((option) => [option.field, valueOf(option)]);
  return Object.fromEntries(entries) as Record<keyof HandlerDurations, Value>;
}

/** An object with a value for each flag. */
export function eachFlag<Value>(valueOf: (name: FlagName) => Value): Record<FlagName, Value> {
  return Object.fromEntries(FLAG_OPTIONS.map((name) => [name, valueOf(name)])) as Record<FlagName, Value>;
}

type ShownDuration = Pick<DurationOption, "words"> & { readonly text: string };

/** The durations that apply to a handler as people read them, by column. */
export function shownDurations(handler: Partial<HandlerDurations>): ReadonlyMap<string, ShownDuration> {
  const shown = new Map<string, ShownDuration>();
  for (const { field, column, words } of DURATIONS) {
    const ms = handler[field];
    if (ms !== undefined) shown.set(column, { words, text: formatDuration(ms) });
  }
  return shown;
}

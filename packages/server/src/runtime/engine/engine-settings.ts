/** Validates the settings of every engine: a server's, an embedded one and a test engine. */

import { defaultApplySettings, RETENTION_NAMES, type ApplySettings } from "@holdfast/engine";
import {
  mapEachDurationOption,
  describeNumberRule,
  formatInvalidValue,
  HoldfastError,
  parseNumberOption,
  UNLIMITED,
  type NumberOptionRule,
  type OptionNames,
  type RetryPolicy,
} from "@holdfast/protocol";

import { RESTATE_PROTOCOL_MAX, RESTATE_PROTOCOL_MIN } from "../invoker/restate/protocol-versions.ts";
import { checkpointDefaults, type CheckpointThresholds } from "../processor/checkpointer.ts";
import { defaultEngineLimits, type EngineLimits, LOG_SLOW_AFTER_MS_MIN } from "./engine-options.ts";

/** The settings as a program writes them. Each one that is absent has its default. */
export type SettingOverrides = Partial<Omit<ApplySettings, "retryPolicy" | "explicitRetentions">> & {
  readonly retryPolicy?: Partial<RetryPolicy>;
};

export type EngineSettings = {
  readonly settings: Required<ApplySettings>;
  readonly limits: EngineLimits;
  readonly checkpoints: CheckpointThresholds;
};

type Rule = NumberOptionRule | { readonly choices: readonly string[] } | Group;
type Group = { readonly fields: Readonly<Record<string, Rule>> };

function group<Values>(fields: Record<keyof Values, Rule>): Group {
  return { fields };
}

const DURATION: NumberOptionRule = { unit: "ms", min: 0, unlimited: UNLIMITED };
const SIZE: NumberOptionRule = { unit: "bytes", min: 0, unlimited: UNLIMITED };
const COUNT: NumberOptionRule = { unit: "count", min: 0, unlimited: UNLIMITED };

/** The minimum is 1 where no invocation could run with 0. */
const RULES = {
  // The state machine gets `attemptsMax` from the limits.
  settings: group<Omit<ApplySettings, "attemptsMax" | "explicitRetentions">>({
    retryPolicy: group<RetryPolicy>({
      initialIntervalMs: DURATION,
      factor: COUNT,
      maxIntervalMs: DURATION,
      maxAttempts: COUNT,
      onMaxAttempts: { choices: ["pause", "kill"] },
    }),
    ...mapEachDurationOption(() => DURATION),
    journalEntriesMax: { ...COUNT, min: 1 },
    journalBytesMax: { ...SIZE, min: 1 },
    stateValueBytesMax: SIZE,
    stateBytesMax: SIZE,
    inboxMax: COUNT,
    streamRetentionMs: DURATION,
    streamBytesMax: SIZE,
    eventRetentionMs: DURATION,
    restoreWindowMs: DURATION,
    // The slice size is multiplied, and the product must be a safe integer.
    sliceSize: { ...COUNT, unlimited: 2 ** 32 },
    rejectionsMax: COUNT,
    restateVersionMax: { unit: "count", min: RESTATE_PROTOCOL_MIN, unlimited: RESTATE_PROTOCOL_MAX },
    edition: { unit: "count", min: 1 },
  }),
  limits: group<EngineLimits>({
    batchBytesMax: SIZE,
    pendingBytesMax: SIZE,
    logSlowAfterMs: { ...DURATION, min: LOG_SLOW_AFTER_MS_MIN },
    messageBytesMax: { ...SIZE, min: 1 },
    attemptsMax: { ...COUNT, min: 1 },
    journalBudgetBytes: SIZE,
    heldJournalBytes: SIZE,
    diskBudgetBytes: SIZE,
    crashesMax: COUNT,
    crashHoldMs: DURATION,
  }),
  checkpoints: group<CheckpointThresholds>({ dirtyRows: COUNT, logBytes: SIZE, intervalMs: DURATION }),
};

/** The key of each setting in a server's configuration. */
export const SERVER_SETTING_KEYS = {
  settings: {
    retryPolicy: {
      initialIntervalMs: "retry.initialInterval",
      factor: "retry.factor",
      maxIntervalMs: "retry.maxInterval",
      maxAttempts: "retry.maxAttempts",
      onMaxAttempts: "retry.onMaxAttempts",
    },
    ...mapEachDurationOption(({ setting }) => setting),
    journalEntriesMax: "limits.journalEntriesMax",
    journalBytesMax: "limits.journalBytesMax",
    stateValueBytesMax: "limits.stateValueBytesMax",
    stateBytesMax: "limits.stateBytesMax",
    streamBytesMax: "limits.streamBytesMax",
    streamRetentionMs: "retention.streams",
    eventRetentionMs: "retention.events",
    restoreWindowMs: "backup.restoreWindow",
    inboxMax: "limits.inboxMax",
    restateVersionMax: "restate.protocolVersionMax",
  },
  limits: {
    batchBytesMax: "batch.bytesMax",
    pendingBytesMax: "batch.pendingBytesMax",
    logSlowAfterMs: "log.slowAfter",
    messageBytesMax: "session.messageBytesMax",
    attemptsMax: "session.attemptsMax",
    heldJournalBytes: "session.heldJournalBytes",
    diskBudgetBytes: "retention.diskBudgetBytes",
    crashesMax: "retry.crashesMax",
  },
  checkpoints: {
    dirtyRows: "checkpoint.dirtyRows",
    logBytes: "checkpoint.logBytes",
    intervalMs: "checkpoint.interval",
  },
} as const;

export const ENGINE_SETTING_NAMES: OptionNames<EngineSettings> = {
  settings: { ...namesOf(RULES.settings), ...SERVER_SETTING_KEYS.settings },
  limits: { ...namesOf(RULES.limits), ...SERVER_SETTING_KEYS.limits },
  checkpoints: { ...namesOf(RULES.checkpoints), ...SERVER_SETTING_KEYS.checkpoints },
};

function namesOf({ fields }: Group): OptionNames<Group["fields"]> {
  return Object.fromEntries(
    Object.entries(fields).map(([name, rule]) => [name, "fields" in rule ? namesOf(rule) : true]),
  );
}

/** Returns the end of a warning if a duration has no unit. */
export function missingUnitWarning(raw: unknown): string | undefined {
  const number = typeof raw === "string" && /^\s*\d/.test(raw) ? Number(raw) : raw;
  if (typeof number !== "number" || !(number > 0)) return undefined;
  return `${number}, which means ${number} milliseconds. Add a unit, such as "${number}ms" or "${number}s"`;
}

/** Warns about each duration that is a string without a unit. A program that passes a number means milliseconds. */
export function warnOfMissingUnits(options: object, where: string, warn: (message: string) => void): void {
  const visit = ({ fields }: Group, values: unknown, prefix: string): void => {
    if (typeof values !== "object" || values === null) return;
    for (const [name, rule] of Object.entries(fields)) {
      const raw: unknown = Reflect.get(values, name);
      if ("fields" in rule) visit(rule, raw, `${prefix}${name}.`);
      const warning =
        "unit" in rule && rule.unit === "ms" && typeof raw === "string" ? missingUnitWarning(raw) : undefined;
      if (warning !== undefined) warn(`${where} sets "${prefix}${name}" to ${warning}`);
    }
  };
  visit({ fields: RULES }, options, "");
}

/** Returns complete settings that survive a round trip through JSON. Throws `config-invalid`. */
export function readEngineSettings(raw: {
  readonly [Name in keyof EngineSettings]?: unknown;
}): EngineSettings {
  const settings = read(RULES.settings, raw.settings, defaultApplySettings, "settings") as ApplySettings;
  // Settings that have already been read contain all periods, so only their list shows which ones were set.
  const input: Partial<ApplySettings> = raw.settings || {};
  const { explicitRetentions = RETENTION_NAMES.filter((name) => (input[name] ?? undefined) !== undefined) } =
    input;
  return {
    settings: { ...settings, explicitRetentions },
    limits: read(RULES.limits, raw.limits, defaultEngineLimits, "limits"),
    checkpoints: read(RULES.checkpoints, raw.checkpoints, checkpointDefaults, "checkpoints"),
  } as EngineSettings;
}

function read(rule: Rule, raw: unknown, fallback: unknown, key: string): unknown {
  if (raw === undefined || raw === null) return fallback;
  const reject = (expected: string): never => {
    const reason = `it is ${formatInvalidValue(raw)}; expected ${expected}`;
    throw new HoldfastError(
      "config-invalid",
      { key, reason },
      { hint: "Correct the setting, or omit it to use its default." },
    );
  };
  if ("unit" in rule) return parseNumberOption(rule, raw) ?? reject(describeNumberRule(rule, raw));
  if ("choices" in rule)
    return rule.choices.find((choice) => choice === raw) ?? reject(`one of ${rule.choices.join(", ")}`);
  // Programs write `settings: isTest && { … }`.
  if (raw === false) return fallback;
  if (typeof raw !== "object" || Array.isArray(raw)) return reject("an object");
  const values = Object.fromEntries(
    Object.entries(rule.fields).map(([name, field]) => [
      name,
      read(field, Reflect.get(raw, name), Reflect.get(fallback as object, name), `${key}.${name}`),
    ]),
  );
  return { ...(fallback as object), ...values };
}

/**
 * Validates schedule options from both manifests and requests. The field validators accept every value that a stored
 * schedule can have. `rejectMisleadingScheduleValues` then rejects the values that only an existing schedule may keep.
 */

import {
  declaredScheduleName,
  scopeLimitKeyProblem,
  FORMER_NAMES_MAX,
  HoldfastError,
  OVERLAP_POLICIES,
  parseInstant,
  parseLegacyDuration,
  type HandlerKind,
  type ScheduleJson,
} from "@holdfast/protocol";

import {
  asBoolean,
  arrayOf,
  oneOf,
  readFields,
  asStorableJson,
  text,
  type FieldParser,
} from "../../base/index.ts";
import { cronProblem } from "./cron-lint.ts";
import { newScheduleValueError, scheduleValueError, type ScheduleRejection } from "./schedule-lint.ts";
import { isUsableZone } from "./time-zone-lint.ts";

const NAME = /^[a-zA-Z0-9][\w.:@-]{0,199}$/;
/** A time must have a zone, because it would otherwise mean a different instant on each machine. */
const WITH_ZONE = /^\d{4}-\d\d-\d\d(?:[T ]\d\d:\d\d(?::\d\d(?:\.\d+)?)? ?(?:Z|[+-]\d\d:?\d\d))?$/i;
const EXPRESSIONS_MAX = 20;
const TEXT_LENGTH_MAX = 1_000;
/** The input is limited because it is stored in the schedule's row, which is rewritten on every run. */
const INPUT_BYTES_MAX = 256 * 1024;
const SHORTEST_MS = 1_000;

export function invalidScheduleError(reason: string, field?: string): HoldfastError {
  return new HoldfastError("schedule-invalid", { reason, ...(field === undefined ? {} : { field }) });
}

export const parseScheduleName: FieldParser<string> = (value, path) => {
  if (NAME.test(text(value, path))) return value as string;
  const reason =
    'its name must start with a letter or digit, and contain at most 200 letters, digits, "_", ".", ":", "@" and "-"';
  throw invalidScheduleError(reason, path);
};

export const shortStringField: FieldParser<string> = (value, path) => {
  if (text(value, path).length <= TEXT_LENGTH_MAX) return value as string;
  throw invalidScheduleError(`"${path}" is longer than ${TEXT_LENGTH_MAX} characters`, path);
};

/** Validates a point in time and normalizes it to ISO 8601 in UTC. */
export const isoTimestampField: FieldParser<string> = (value, path) => {
  const input = shortStringField(value, path);
  const at = WITH_ZONE.test(input) ? parseInstant(input) : undefined;
  if (at !== undefined && at >= 0) return new Date(at).toISOString();
  throw invalidScheduleError(
    `"${path}" must be a date, or a time with a UTC offset, such as 2030-01-31T08:00:00Z`,
    path,
  );
};

const duration: FieldParser<string> = (value, path) => {
  if ((parseLegacyDuration(text(value, path)) ?? 0) >= SHORTEST_MS) return value as string;
  const advice = path.endsWith("every")
    ? '. For calendar months or years, use "cron", such as "@monthly"'
    : "";
  throw invalidScheduleError(
    `"${path}" must be a duration of at least one second, such as "90s", "15m" or "1d"${advice}`,
    path,
  );
};

function rejection(rejected: ScheduleRejection, field: string = rejected.field): HoldfastError {
  return new HoldfastError("schedule-invalid", { ...rejected, field });
}

const expression: FieldParser<string> = (value, path) => {
  const cron = shortStringField(value, path);
  const reason = cronProblem(cron);
  if (reason === undefined) return cron;
  throw rejection(scheduleValueError("cron", cron) ?? { field: "cron", reason }, path);
};

const cron: FieldParser<string | readonly string[]> = (value, path) => {
  if (!Array.isArray(value)) return expression(value, path);
  if (value.length >= 1 && value.length <= EXPRESSIONS_MAX) return arrayOf(expression)(value, path);
  throw invalidScheduleError(`"${path}" must have 1 to ${EXPRESSIONS_MAX} expressions`, path);
};

const zone: FieldParser<string> = (value, path) => {
  const name = shortStringField(value, path);
  if (isUsableZone(name)) return name;
  throw rejection(
    scheduleValueError("zone", name) ?? { field: "zone", reason: "its time zone is unknown" },
    path,
  );
};

export function checkScheduleInputSize(bytes: number, path: string): void {
  if (bytes > INPUT_BYTES_MAX)
    throw invalidScheduleError(`its input is larger than ${INPUT_BYTES_MAX} bytes`, path);
}

const input: FieldParser<unknown> = (value, path) => {
  checkScheduleInputSize(Buffer.byteLength(JSON.stringify(asStorableJson(value, path))), path);
  return value;
};

export const SCHEDULE_FIELDS = {
  cron,
  every: duration,
  zone,
  start: isoTimestampField,
  end: isoTimestampField,
  jitter: duration,
  overlap: oneOf(...OVERLAP_POLICIES),
  catchUp: duration,
  pauseOnFailure: asBoolean,
  input,
  key: shortStringField,
  scope: text,
  limitKey: text,
  description: shortStringField,
} as const satisfies Record<keyof ScheduleJson, FieldParser<unknown>>;

/** Rejects a value that is easily misread, unless one of the `earlier` versions of the same schedule already has it. */
export function rejectMisleadingScheduleValues(
  fields: ScheduleJson,
  ...earlier: ReadonlyArray<ScheduleJson | undefined>
): void {
  const rejected = newScheduleValueError(fields, () => earlier);
  if (rejected !== undefined) throw rejection(rejected);
}

/** Checks that the options are consistent with each other and with this kind of handler. */
export function checkScheduleOptions(fields: ScheduleJson, kind: HandlerKind): void {
  const { every, start, end, key = "" } = fields;
  if ((fields.cron === undefined) === (every === undefined))
    throw invalidScheduleError('exactly one of "cron" and "every" is required');
  if (every !== undefined && fields.zone !== undefined)
    throw invalidScheduleError(
      '"zone" cannot be used with "every". To run at the same time each day, use "cron"',
      "zone",
    );
  if (start !== undefined && end !== undefined && end < start)
    throw invalidScheduleError('"end" is before "start"', "end");
  const problem = scopeLimitKeyProblem(fields);
  if (problem !== undefined) throw invalidScheduleError(problem, "scope");
  if (kind === "plain" && fields.key !== undefined)
    throw invalidScheduleError('a plain service does not accept a "key"', "key");
  if (kind !== "plain" && kind !== "run" && key === "")
    throw invalidScheduleError('its handler requires a "key"', "key");
}

/** Returns the problem with the schedules in a handler's manifest, or undefined if they are valid. */
export function declaredScheduleProblem(
  service: string,
  handler: string,
  kind: HandlerKind,
  input: unknown,
): string | undefined {
  if (input === undefined) return undefined;
  const names = new Set<string>();
  const declared: FieldParser<void> = (value) => {
    const {
      name,
      renamedFrom: _renamedFrom,
      ...fields
    } = readFields(value, { name: parseScheduleName, renamedFrom: formerNames, ...SCHEDULE_FIELDS });
    // `readFields` would drop null options, but the state machine uses the manifest unchanged.
    if (Object.values(value ?? {}).includes(null)) throw invalidScheduleError("options must not be null");
    checkScheduleOptions(fields, kind);
    const fullName = declaredScheduleName(service, handler, name);
    if (names.has(fullName))
      throw invalidScheduleError(`two schedules are named "${fullName}". Give each a unique "name"`);
    names.add(fullName);
  };
  try {
    arrayOf(declared)(input, "schedules");
    return undefined;
  } catch (error) {
    if (!(error instanceof HoldfastError)) throw error;
    return `a schedule of "${service}/${handler}" is invalid: ${String(error.details["reason"])}`;
  }
}

const formerNames: FieldParser<true> = (value) => {
  const names = [value].flat();
  if (
    names.length <= FORMER_NAMES_MAX &&
    names.every((name) => typeof name === "string" && name.includes("/"))
  )
    return true;
  throw invalidScheduleError(
    '"renamedFrom" must be the full former name of a declared schedule, such as "reports/send/eu"',
  );
};

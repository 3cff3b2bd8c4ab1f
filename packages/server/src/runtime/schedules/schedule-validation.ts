/**
 * Validates schedule options from both manifests and requests. The field validators accept every value that a stored
 * schedule can have. `requireUnambiguous` then rejects the values that only an existing schedule may keep.
 */

import {
  declaredScheduleName,
  flowControlProblem,
  FORMER_NAMES_MAX,
  HoldfastError,
  OVERLAP_POLICIES,
  parseInstant,
  parseStoredDuration,
  type HandlerKind,
  type ScheduleFields,
} from "@holdfast/protocol";

import { boolean, list, oneOf, readFields, storableValue, text, type FieldParser } from "../../base/index.ts";
import { cronProblem } from "./cron-lint.ts";
import { newValueRejection, scheduleValueError, type ScheduleRejection } from "./schedule-lint.ts";
import { isUsableZone } from "./time-zone-lint.ts";

const NAME = /^[a-zA-Z0-9][\w.:@-]{0,199}$/;
/** A time must have a zone, because it would otherwise mean a different instant on each machine. */
const WITH_ZONE = /^\d{4}-\d\d-\d\d(?:[T ]\d\d:\d\d(?::\d\d(?:\.\d+)?)? ?(?:Z|[+-]\d\d:?\d\d))?$/i;
const EXPRESSIONS_MAX = 20;
const TEXT_LENGTH_MAX = 1_000;
/** The input is limited because it is stored in the schedule's row, which is rewritten on every run. */
const INPUT_BYTES_MAX = 256 * 1024;
const SHORTEST_MS = 1_000;

export function scheduleInvalid(reason: string, field?: string): HoldfastError {
  return new HoldfastError("schedule-invalid", { reason, ...(field === undefined ? {} : { field }) });
}

export const scheduleName: FieldParser<string> = (value, path) => {
  if (NAME.test(text(value, path))) return value as string;
  const reason =
    'its name must start with a letter or digit, and contain at most 200 letters, digits, "_", ".", ":", "@" and "-"';
  throw scheduleInvalid(reason, path);
};

export const shortField: FieldParser<string> = (value, path) => {
  if (text(value, path).length <= TEXT_LENGTH_MAX) return value as string;
  throw scheduleInvalid(`"${path}" is longer than ${TEXT_LENGTH_MAX} characters`, path);
};

/** Validates a point in time and normalizes it to ISO 8601 in UTC. */
export const instantField: FieldParser<string> = (value, path) => {
  const input = shortField(value, path);
  const at = WITH_ZONE.test(input) ? parseInstant(input) : undefined;
  if (at !== undefined && at >= 0) return new Date(at).toISOString();
  throw scheduleInvalid(
    `"${path}" must be a date, or a time with a UTC offset, such as 2030-01-31T08:00:00Z`,
    path,
  );
};

const duration: FieldParser<string> = (value, path) => {
  if ((parseStoredDuration(text(value, path)) ?? 0) >= SHORTEST_MS) return value as string;
  const advice = path.endsWith("every")
    ? '. For calendar months or years, use "cron", such as "@monthly"'
    : "";
  throw scheduleInvalid(
    `"${path}" must be a duration of at least one second, such as "90s", "15m" or "1d"${advice}`,
    path,
  );
};

function rejection(rejected: ScheduleRejection, field: string = rejected.field): HoldfastError {
  return new HoldfastError("schedule-invalid", { ...rejected, field });
}

const expression: FieldParser<string> = (value, path) => {
  const cron = shortField(value, path);
  const reason = cronProblem(cron);
  if (reason === undefined) return cron;
  throw rejection(scheduleValueError("cron", cron) ?? { field: "cron", reason }, path);
};

const cron: FieldParser<string | readonly string[]> = (value, path) => {
  if (!Array.isArray(value)) return expression(value, path);
  if (value.length >= 1 && value.length <= EXPRESSIONS_MAX) return list(expression)(value, path);
  throw scheduleInvalid(`"${path}" must have 1 to ${EXPRESSIONS_MAX} expressions`, path);
};

const zone: FieldParser<string> = (value, path) => {
  const name = shortField(value, path);
  if (isUsableZone(name)) return name;
  throw rejection(
    scheduleValueError("zone", name) ?? { field: "zone", reason: "its time zone is unknown" },
    path,
  );
};

export function checkInputSize(bytes: number, path: string): void {
  if (bytes > INPUT_BYTES_MAX)
    throw scheduleInvalid(`its input is larger than ${INPUT_BYTES_MAX} bytes`, path);
}

const input: FieldParser<unknown> = (value, path) => {
  checkInputSize(Buffer.byteLength(JSON.stringify(storableValue(value, path))), path);
  return value;
};

export const SCHEDULE_FIELDS = {
  cron,
  every: duration,
  zone,
  start: instantField,
  end: instantField,
  jitter: duration,
  overlap: oneOf(...OVERLAP_POLICIES),
  catchUp: duration,
  pauseOnFailure: boolean,
  input,
  key: shortField,
  scope: text,
  limitKey: text,
  description: shortField,
} as const satisfies Record<keyof ScheduleFields, FieldParser<unknown>>;

/** Rejects a value that is easily misread, unless one of the `earlier` versions of the same schedule already has it. */
export function requireUnambiguous(
  fields: ScheduleFields,
  ...earlier: ReadonlyArray<ScheduleFields | undefined>
): void {
  const rejected = newValueRejection(fields, () => earlier);
  if (rejected !== undefined) throw rejection(rejected);
}

/** Checks that the options are consistent with each other and with this kind of handler. */
export function checkScheduleOptions(fields: ScheduleFields, kind: HandlerKind): void {
  const { every, start, end, key = "" } = fields;
  if ((fields.cron === undefined) === (every === undefined))
    throw scheduleInvalid('exactly one of "cron" and "every" is required');
  if (every !== undefined && fields.zone !== undefined)
    throw scheduleInvalid(
      '"zone" cannot be used with "every". To run at the same time each day, use "cron"',
      "zone",
    );
  if (start !== undefined && end !== undefined && end < start)
    throw scheduleInvalid('"end" is before "start"', "end");
  const problem = flowControlProblem(fields);
  if (problem !== undefined) throw scheduleInvalid(problem, "scope");
  if (kind === "plain" && fields.key !== undefined)
    throw scheduleInvalid('a plain service does not accept a "key"', "key");
  if (kind !== "plain" && kind !== "run" && key === "")
    throw scheduleInvalid('its handler requires a "key"', "key");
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
    } = readFields(value, { name: scheduleName, renamedFrom: formerNames, ...SCHEDULE_FIELDS });
    // `readFields` would drop null options, but the state machine uses the manifest unchanged.
    if (Object.values(value ?? {}).includes(null)) throw scheduleInvalid("options must not be null");
    checkScheduleOptions(fields, kind);
    const fullName = declaredScheduleName(service, handler, name);
    if (names.has(fullName))
      throw scheduleInvalid(`two schedules are named "${fullName}". Give each a unique "name"`);
    names.add(fullName);
  };
  try {
    list(declared)(input, "schedules");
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
  throw scheduleInvalid(
    '"renamedFrom" must be the full former name of a declared schedule, such as "reports/send/eu"',
  );
};

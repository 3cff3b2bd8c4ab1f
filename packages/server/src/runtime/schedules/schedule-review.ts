/**
 * Reviews the schedule options that are easy to misread: `cron`, `zone` and the durations.
 *
 * Earlier versions accepted some values that are now rejected. A schedule that already has such a value keeps it, with its
 * meaning unchanged, and gets a warning. An upgrade therefore breaks neither existing schedules nor programs that declare or
 * create the same schedule again.
 */

import type { Tables } from "@holdfast/engine";
import {
  declaredScheduleName,
  durationAmbiguity,
  formatDuration,
  parseStoredDuration,
  truncateText,
  type ScheduleFields,
  type ServiceManifest,
} from "@holdfast/protocol";

import { describeCron } from "./cron-description.ts";
import { reviewCron } from "./cron-review.ts";
import { dateWarnings } from "./date-bounds.ts";
import type { OptionReview } from "./option-review.ts";
import { reviewZone } from "./time-zone-review.ts";

const REVIEWED = ["cron", "zone", "every", "jitter", "catchUp"] as const;
export type ReviewedField = (typeof REVIEWED)[number];

export type ScheduleRejection = Pick<OptionReview, "equivalent"> & {
  readonly field: ReviewedField;
  readonly reason: string;
};

const DISPLAY_LENGTH = 100;
const CACHED_MAX = 5_000;

/** Memoizes a function, because many schedules share a few expressions and listing schedules reviews each one. */
function memoize<Result>(compute: (expression: string) => Result): (expression: string) => Result {
  const results = new Map<string, Result>();
  return (expression) => {
    if (results.size >= CACHED_MAX) results.clear();
    const result = results.get(expression) ?? compute(expression);
    results.set(expression, result);
    return result;
  };
}

const cachedReview = memoize(reviewCron);
const cachedDescription = memoize(describeCron);

function reviewOf(field: ReviewedField, value: string): OptionReview {
  if (field === "cron") return cachedReview(value);
  if (field === "zone") return reviewZone(value);
  const ambiguity = durationAmbiguity(value);
  if (ambiguity === undefined) return {};
  return {
    objection: field === "every" ? `${ambiguity}. For calendar months, use cron "@monthly"` : ambiguity,
  };
}

function valuesOf(fields: ScheduleFields, field: ReviewedField): string[] {
  return [fields[field] ?? []].flat();
}

function subject(field: ReviewedField, value: string): string {
  return `${field === "cron" ? "cron expression" : field} "${truncateText(value, DISPLAY_LENGTH)}"`;
}

/** Returns why a new schedule cannot use this value, or undefined if it can. */
export function valueRejection(field: ReviewedField, value: string): ScheduleRejection | undefined {
  const { objection, equivalent } = reviewOf(field, value);
  if (objection === undefined) return undefined;
  const reason = `${subject(field, value)} cannot be used: ${objection}`;
  return { field, reason, ...(equivalent === undefined ? {} : { equivalent }) };
}

/**
 * Returns the objection to the first rejected value. Values that an `earlier` version of the same schedule already has are
 * exempt.
 */
export function newValueRejection(
  fields: ScheduleFields,
  earlier: () => ReadonlyArray<ScheduleFields | undefined>,
): ScheduleRejection | undefined {
  for (const field of REVIEWED)
    for (const value of valuesOf(fields, field)) {
      const rejection = valueRejection(field, value);
      if (rejection !== undefined && !earlier().some((known) => valuesOf(known ?? {}, field).includes(value)))
        return rejection;
    }
  return undefined;
}

/**
 * Returns an error message if a service declares a schedule with a rejected value. Values that registered code already
 * declares for the same schedule are exempt.
 */
export function declaredRejection(tables: Tables, services: readonly ServiceManifest[]): string | undefined {
  for (const { name, fields } of declaredBy(services)) {
    const rejection = newValueRejection(fields, () => [
      tables.schedules.get(name)?.declared,
      ...[...tables.deployments.loaded()]
        .flatMap(([, row]) => declaredBy(row?.manifest.services ?? []))
        .flatMap((known) => (known.name === name ? known.fields : [])),
    ]);
    if (rejection !== undefined) return `the schedule "${name}" is invalid: ${rejection.reason}`;
  }
  return undefined;
}

function declaredBy(services: readonly ServiceManifest[]): Array<{ name: string; fields: ScheduleFields }> {
  return services.flatMap((service) =>
    service.handlers.flatMap(({ name: handler, schedules = [] }) =>
      schedules.map((fields) => ({ name: declaredScheduleName(service.name, handler, fields.name), fields })),
    ),
  );
}

export function scheduleWarnings(fields: ScheduleFields): string[] {
  return REVIEWED.flatMap((field) =>
    valuesOf(fields, field).flatMap((value) => {
      const { objection, warning } = reviewOf(field, value);
      if (objection !== undefined)
        return `The ${subject(field, value)} is no longer accepted for new schedules: ${objection}. ${retainedMeaning(field, value)}`;
      return warning === undefined ? [] : `The ${subject(field, value)} is ambiguous. ${warning}.`;
    }),
  );
}

function retainedMeaning(field: ReviewedField, value: string): string {
  const length = formatDuration(parseStoredDuration(value) ?? 0);
  const words = field === "zone" ? undefined : field === "cron" ? tryDescribeCron(value) : length;
  return `Until you change it, it keeps its current meaning${words === undefined ? "" : `: ${words}`}.`;
}

/** Prefixes a warning with the schedule's name, for use in a log. */
export function namedWarning(name: string, warning: string): string {
  return `Schedule "${name}": ${warning}`;
}

export function declaredWarnings(services: readonly ServiceManifest[]): string[] {
  return declaredBy(services).flatMap(({ name, fields }) =>
    [...scheduleWarnings(fields), ...dateWarnings(fields, fields)].map((warning) =>
      namedWarning(name, warning),
    ),
  );
}

/**
 * Returns a description such as "At 02:00 every day (Europe/Berlin)". Returns undefined if the options are invalid, which
 * never happens for a validated schedule.
 */
export function describeSchedule({
  cron = [],
  every,
  zone = "UTC",
  start,
}: ScheduleFields): string | undefined {
  const ms = parseStoredDuration(every ?? "");
  if (ms !== undefined) return `Every ${formatDuration(ms)}, counted from ${start ?? "1970-01-01T00:00:00Z"}`;
  const parts = [cron].flat().map(tryDescribeCron);
  if (parts.length === 0 || parts.includes(undefined)) return undefined;
  return `${parts.join(", and ").replace(/^./, (letter) => letter.toUpperCase())} (${zone})`;
}

function tryDescribeCron(expression: string): string | undefined {
  try {
    return cachedDescription(expression);
  } catch {
    // Versions that predate schedules stored manifests without validating them. A schedule with an invalid expression has
    // ended, and its status gives the reason.
    return undefined;
  }
}

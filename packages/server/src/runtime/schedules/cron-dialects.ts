/**
 * Translates cron expressions from other schedulers' dialects into Holdfast's syntax. Weekdays are written as names, which
 * mean the same in every dialect. Each function returns undefined if the expression is invalid in its dialect. The caller
 * still has to parse the result.
 */

import { abbreviateCronNames } from "./cron-rules.ts";

export type CronFields = {
  readonly second: string;
  readonly minute: string;
  readonly hour: string;
  readonly day: string;
  readonly month: string;
  readonly weekday: string;
  readonly year: string;
};

type FieldRange = {
  /** The first and last values of the field. "*" spans this range, and a step such as "5/2" ends at `last`. */
  readonly first: number;
  readonly last: number;
  /** The smallest and largest numbers that can be written, if they differ from `first` and `last`. */
  readonly limits?: readonly [number, number];
  /** The names of the values, starting at the value `firstName`. */
  readonly names?: readonly string[];
  readonly firstName?: number;
};

const WEEKDAYS = "SUN MON TUE WED THU FRI SAT".split(" ");
const MONTHS = "JAN FEB MAR APR MAY JUN JUL AUG SEP OCT NOV DEC".split(" ");

const RANGES = {
  second: { first: 0, last: 59 },
  minute: { first: 0, last: 59 },
  hour: { first: 0, last: 23 },
  day: { first: 1, last: 31 },
  month: { first: 1, last: 12, names: MONTHS, firstName: 1 },
} as const satisfies Record<string, FieldRange>;

const UNIX_WEEK: FieldRange = { first: 0, last: 6, limits: [0, 7], names: WEEKDAYS, firstName: 0 };
const QUARTZ_WEEK: FieldRange = { first: 1, last: 7, names: WEEKDAYS, firstName: 1 };
/** Spring numbers weekdays as Unix does, but its steps run from Monday to Sunday. */
const SPRING_WEEK: FieldRange = { ...UNIX_WEEK, first: 1, last: 7 };

const ITEM = /^(?:\*|(\w+)(?:-(\w+))?)?(?:\/(\d+))?$/;

/** Builds the fields from five, six or seven parts in Holdfast's order. */
export function cronFields(parts: readonly string[]): CronFields | undefined {
  if (parts.length < 5 || parts.length > 7) return undefined;
  const [second = "", minute = "", hour = "", day = "", month = "", weekday = "", year = "*"] = (
    parts.length === 5 ? ["0", ...parts] : parts
  ).map((part) => abbreviateCronNames(part).toUpperCase());
  return { second, minute, hour, day, month, weekday, year };
}

/** Formats the fields in their shortest form, omitting a second of 0 and a year of "*". */
export function formatCron({ second, minute, hour, day, month, weekday, year }: CronFields): string {
  const five = [minute, hour, day, month, weekday];
  const parts = year !== "*" ? [second, ...five, year] : second !== "0" ? [second, ...five] : five;
  return parts.join(" ").replaceAll("?", "*");
}

/** Translates from Quartz. The rules are those of AWS, except that Quartz ignores a step after a name: "JAN/3" is January. */
export function fromQuartzCron(fields: CronFields): CronFields | undefined {
  const stepAfterName = /(?<=(?:^|,)[A-Z]{3}(?:-[A-Z]{3})?)\/\d+/g;
  const [month, weekday] = [
    fields.month.replace(stepAfterName, ""),
    fields.weekday.replace(stepAfterName, ""),
  ];
  return fromAwsCron({ ...fields, month, weekday });
}

/**
 * Translates from AWS. The caller must first add a seconds field. In AWS, weekdays are 1 (Sunday) to 7, a weekday of "L" is
 * Saturday, and year steps start in 1970.
 */
export function fromAwsCron(fields: CronFields): CronFields | undefined {
  const weekday = namedWeekdays(fields.weekday === "L" ? "SAT" : fields.weekday, QUARTZ_WEEK);
  if (weekday === undefined) return undefined;
  return {
    ...withPlainRanges(fields),
    weekday,
    year: fields.year.replace(/(?<before>^|,)\*?\//g, "$<before>1970/"),
  };
}

/**
 * Translates from Spring, which always requires both the day of the month and the weekday to match. Spring rejects a range
 * that wraps around.
 */
export function fromSpringCron(fields: CronFields): CronFields | undefined {
  // "SUN" is 7, and a 7 at the start of a range is 0.
  const numbered = fields.weekday.replaceAll("SUN", "7").replace(/(?<=^|,)7-/g, "0-");
  const wraps = hasItem({ ...fields, weekday: numbered }, SPRING_WEEK, isWrapping);
  const weekday = namedWeekdays(numbered, SPRING_WEEK);
  return wraps || weekday === undefined ? undefined : withBothDays({ ...withPlainRanges(fields), weekday });
}

/** Vixie cron requires both day fields to match if either starts with "*". */
export function fromVixieCron(fields: CronFields): CronFields {
  return /^[*?]/.test(fields.day) || /^[*?]/.test(fields.weekday) ? withBothDays(fields) : fields;
}

/**
 * Translates from Unix cron, which numbers weekdays as Holdfast does. Wrapping ranges and oversized steps are expanded into
 * lists.
 */
export function fromUnixCron(fields: CronFields): CronFields | undefined {
  const plus = fields.weekday.startsWith("+") ? "+" : "";
  const weekday = namedWeekdays(fields.weekday.slice(plus.length), UNIX_WEEK);
  if (weekday === undefined) return undefined;
  const spelled = { ...withPlainRanges(fields), weekday: plus + weekday };
  // Apply Vixie's rule based on the original fields, because expanding a step removes the "*" that the rule depends on.
  return fromVixieCron(fields) === fields ? spelled : withBothDays(spelled);
}

function withBothDays(fields: CronFields): CronFields {
  const isRestricted = [fields.day, fields.weekday].every((field) => field !== "*" && field !== "?");
  return isRestricted && !fields.weekday.startsWith("+")
    ? { ...fields, weekday: `+${fields.weekday}` }
    : fields;
}

/** Expands the items that Holdfast does not parse: ranges that wrap around, and steps that are larger than their field. */
function withPlainRanges(fields: CronFields): CronFields {
  const plain = (name: keyof typeof RANGES): string => {
    const range: FieldRange = RANGES[name];
    const items = fields[name].split(",").map((item) => {
      const values = valuesOf(item, range);
      return values !== undefined && (isOversized(item, range) || isWrapping(item, range))
        ? listOf(values, String)
        : item;
    });
    return items.join();
  };
  const [second, minute, hour] = [plain("second"), plain("minute"), plain("hour")];
  return { ...fields, second, minute, hour, day: plain("day"), month: plain("month") };
}

function namedWeekdays(field: string, week: FieldRange): string | undefined {
  if (field === "*" || field === "?") return "*";
  const items: string[] = [];
  for (const item of field.split(",")) {
    const [, days = "", suffix = ""] = /^(.*?)(L|#\d)?$/.exec(item) ?? [];
    const values = valuesOf(days, week)?.map((value) => (value - (week.firstName ?? 0)) % WEEKDAYS.length);
    if (values === undefined) return undefined;
    const name = (day: number): string => `${WEEKDAYS[day]}${suffix}`;
    items.push(suffix === "" ? listOf([...new Set(values)], name) : values.map(name).join());
  }
  return items.join();
}

function numberOf(text: string, { first, last, limits, names = [], firstName = 0 }: FieldRange): number {
  if (names.includes(text)) return names.indexOf(text) + firstName;
  const [min, max] = limits ?? [first, last];
  return /^\d+$/.test(text) && Number(text) >= min && Number(text) <= max ? Number(text) : Number.NaN;
}

export function hasWrappingCronRange(fields: CronFields, isQuartz: boolean): boolean {
  // Holdfast reads "SUN" at the end of a range as 7.
  const weekday = fields.weekday.replaceAll("-SUN", "-7");
  return hasItem({ ...fields, weekday }, isQuartz ? QUARTZ_WEEK : UNIX_WEEK, isWrapping);
}

export function hasOversizedCronStep(fields: CronFields): boolean {
  return hasItem(fields, UNIX_WEEK, isOversized);
}

function hasItem(
  fields: CronFields,
  weekday: FieldRange,
  matches: (item: string, range: FieldRange) => boolean,
): boolean {
  return Object.entries({ ...RANGES, weekday }).some(([name, range]) =>
    fields[name as keyof CronFields].split(",").some((item) => matches(item.replace(/^\+/, ""), range)),
  );
}

function isOversized(item: string, { first, last }: FieldRange): boolean {
  return Number(item.split("/")[1]) > last - first + 1;
}

function isWrapping(item: string, range: FieldRange): boolean {
  const [, from = "", to = ""] = ITEM.exec(item) ?? [];
  return numberOf(from, range) > numberOf(to, range);
}

/** Returns the values of a number, range or step, in order. Returns undefined for any other item. */
function valuesOf(item: string, range: FieldRange): number[] | undefined {
  const match = ITEM.exec(item);
  if (match === null || item === "") return undefined;
  const [, from, to, by] = match;
  const size = range.last - range.first + 1;
  const start = from === undefined ? range.first : numberOf(from, range);
  const isOpen = from === undefined || by !== undefined;
  const end = to === undefined ? Math.max(start, isOpen ? range.last : start) : numberOf(to, range);
  const step = Number(by ?? 1);
  if (Number.isNaN(start + end) || step === 0) return undefined;
  const length = Math.floor(((end < start ? end + size : end) - start) / step) + 1;
  return Array.from({ length }, (_, index) => start + index * step).map((value) =>
    end < start && value > range.last ? value - size : value,
  );
}

/** Formats values as a list with ranges, such as "22,23,0-2". */
function listOf(values: readonly number[], name: (value: number) => string): string {
  const follows = (index: number): boolean => values[index] === (values[index - 1] ?? Number.NaN) + 1;
  return values
    .map((value, index) => (follows(index) && follows(index + 1) ? "-" : name(value)))
    .join()
    .replace(/,(?:-,)+/g, "-");
}

/**
 * Evaluators for the cron dialects of other schedulers, and generators of valid expressions for each dialect. The evaluators
 * follow each scheduler's documented rules and share no code with the product. They test a date directly against the text of
 * a field.
 */
import * as fc from "fast-check";

export type Dialect = "vixie" | "spring" | "quartz" | "aws";

const DAY = 86_400_000;
const WEEKDAYS = "SUN MON TUE WED THU FRI SAT".split(" ");
const MONTHS = "JAN FEB MAR APR MAY JUN JUL AUG SEP OCT NOV DEC".split(" ");

/** Returns true if a field matches `value`. Steps through each item and wraps from `max` to `min` if necessary. */
function has(field: string, value: number, min: number, max: number): boolean {
  return field.split(",").some((item) => {
    const [span = "", step] = item.split("/");
    const [from = min, to = step === undefined ? from : max] =
      span === "*" || span === "?" ? [min, max] : span.split("-").map(Number);
    for (let [at, steps] = [from, 0]; ; at = at === max ? min : at + 1, steps++) {
      if (at === value && steps % Number(step ?? 1) === 0) return true;
      if (at === to) return false;
    }
  });
}

function numbered(field: string, names: readonly string[], first: number): string {
  return names.reduce((text, name, index) => text.replaceAll(name, String(first + index)), field);
}

function lengthOfMonth(date: Date): number {
  return new Date(Date.UTC(date.getUTCFullYear(), date.getUTCMonth() + 1, 0)).getUTCDate();
}

function hasDay(field: string, date: Date): boolean {
  const [today, length] = [date.getUTCDate(), lengthOfMonth(date)];
  return field.split(",").some((item) => {
    if (!/[LW]/.test(item)) return has(item, today, 1, 31);
    const base = item.replace("W", "");
    const target = base.startsWith("L") ? length + Number(base.slice(1)) : Number(base);
    if (!item.endsWith("W") || target < 1 || target > length) return today === target;
    const isWorkday = (day: number): boolean =>
      day >= 1 && day <= length && new Date(date.getTime() + (day - today) * DAY).getUTCDay() % 6 !== 0;
    return [0, -1, 1, -2, 2].map((shift) => target + shift).find(isWorkday) === today;
  });
}

function hasWeekday(dialect: Dialect, field: string, date: Date): boolean {
  const sunday = dialect === "quartz" || dialect === "aws" ? 1 : 0;
  const today = date.getUTCDay() + sunday;
  const text = dialect === "spring" ? field.replaceAll("SUN", "7").replaceAll("7-", "0-") : field;
  return numbered(text === "L" ? "SAT" : text, WEEKDAYS, sunday)
    .split(",")
    .some((item) => {
      const [days = "", nth] = item.replace("L", "").split("#");
      if (nth !== undefined && Math.ceil(date.getUTCDate() / 7) !== Number(nth)) return false;
      if (item.endsWith("L") && date.getUTCDate() + 7 <= lengthOfMonth(date)) return false;
      if (sunday === 1) return has(days, today, 1, 7);
      // In Spring, "*" runs from Monday (1) to Sunday (7).
      const span = dialect === "spring" ? days.replace("*", "1-7") : days;
      return has(span, today, 0, 7) || (today === 0 && has(span, 7, 0, 7));
    });
}

/** Returns the first `count` times between `after` and `until`, in UTC. `after` must be the last millisecond of a day. */
export function timesIn(
  dialect: Dialect,
  text: string,
  after: number,
  until: number,
  count: number,
): number[] {
  // Quartz ignores a step after a name.
  const fields = (dialect === "quartz" ? text.replace(/(?<=[A-Z]{3})\/\d+/g, "") : text).split(" ");
  const [second = "", minute = "", hour = "", day = "", month = "", weekday = "", year = "*"] =
    dialect === "vixie" || dialect === "aws" ? ["0", ...fields] : fields;
  const among = (field: string, size: number): number[] =>
    Array.from({ length: size }, (_, value) => value).filter((value) => has(field, value, 0, size - 1));
  const [minutes, seconds] = [among(minute, 60), among(second, 60)];
  const clock = among(hour, 24)
    .flatMap((h) => minutes.map((m) => h * 60 + m))
    .slice(0, count)
    .flatMap((m) => seconds.map((s) => (m * 60 + s) * 1_000));
  const months = numbered(month, MONTHS, 1);
  const isEither = dialect === "vixie" && !day.startsWith("*") && !weekday.startsWith("*");
  const times: number[] = [];
  for (let start = after + 1; start < until && times.length < count; start += DAY) {
    const date = new Date(start);
    if (!has(months, date.getUTCMonth() + 1, 1, 12)) continue;
    if (year !== "*" && !has(year, date.getUTCFullYear(), 1970, 2199)) continue;
    const [isDay, isWeekday] = [hasDay(day, date), hasWeekday(dialect, weekday, date)];
    if (isEither ? isDay || isWeekday : isDay && isWeekday)
      times.push(...clock.slice(0, count - times.length).map((ms) => start + ms));
  }
  return times;
}

type Syntax = {
  readonly wraps?: boolean;
  readonly hasOpenSteps?: boolean;
  readonly names?: readonly string[];
};

function field(min: number, max: number, { wraps, hasOpenSteps, names }: Syntax): fc.Arbitrary<string> {
  const value = fc.integer({ min, max });
  const pair = fc.tuple(value, value).map((ends) => (wraps === true ? ends : ends.toSorted((a, b) => a - b)));
  const step = fc.integer({ min: 1, max: max + 3 });
  const name = (number: number): string => names?.[number - min] ?? String(number);
  const item = fc.oneof(
    value.map(String),
    value.map(name),
    pair.map((ends) => ends.join("-")),
    pair.map((ends) => ends.map(name).join("-")),
    fc.tuple(pair, step).map(([ends, by]) => `${ends.join("-")}/${by}`),
    fc.tuple(pair, step).map(([ends, by]) => `${ends.map(name).join("-")}/${by}`),
    fc
      .tuple(
        hasOpenSteps === true ? fc.oneof(fc.constant("*"), value.map(name), value) : fc.constant("*"),
        step,
      )
      .map((parts) => parts.join("/")),
  );
  return fc.oneof(
    fc.constant("*"),
    item,
    item,
    fc.tuple(item, item).map((items) => items.join()),
  );
}

function mostly(usual: string, other: fc.Arbitrary<string>): fc.Arbitrary<string> {
  return fc.oneof({ weight: 3, arbitrary: fc.constant(usual) }, other);
}

/** Generates the fields from minute to weekday. */
function fiveFields(syntax: Syntax, days: fc.Arbitrary<readonly [string, string]>): fc.Arbitrary<string> {
  const month = mostly("*", field(1, 12, { ...syntax, names: MONTHS }));
  return fc
    .tuple(mostly("30", field(0, 59, syntax)), mostly("6", field(0, 23, syntax)), days, month)
    .map(([minute, hour, [day, weekday], months]) => [minute, hour, day, months, weekday].join(" "));
}

const specialDay = fc.oneof(
  fc.constantFrom("L", "LW"),
  fc.integer({ min: 1, max: 31 }).map((day) => `${day}W`),
  fc.integer({ min: 1, max: 30 }).map((days) => `L-${days}`),
);

function specialWeekday(min: number): fc.Arbitrary<string> {
  const day = fc.oneof(fc.integer({ min, max: 7 }), fc.constantFrom(...WEEKDAYS));
  return fc.tuple(day, fc.constantFrom("L", "#1", "#3", "#5")).map((parts) => parts.join(""));
}

const QUARTZ = { wraps: true, hasOpenSteps: true };
const SPRING = { hasOpenSteps: true };
const any = fc.constant("?");
const quartzFields = fiveFields(
  QUARTZ,
  fc.oneof(
    fc.tuple(
      fc.oneof(
        field(1, 31, QUARTZ),
        specialDay,
        fc.nat(30).map((days) => `L-${days}W`),
      ),
      any,
    ),
    fc.tuple(
      any,
      fc.oneof(
        field(1, 7, { ...QUARTZ, names: WEEKDAYS }),
        specialWeekday(1),
        mostly("2-6", fc.constant("L")),
      ),
    ),
  ),
);
const springFields = fiveFields(
  SPRING,
  fc.tuple(
    fc.oneof(
      any,
      field(1, 31, SPRING),
      specialDay,
      fc.tuple(specialDay, specialDay).map((days) => days.join()),
    ),
    fc.oneof(any, field(0, 7, { ...SPRING, names: WEEKDAYS }), specialWeekday(0)),
  ),
);
const years = fc.constantFrom("*", "*", "2028", "2027-2029", "*/3", "2027/2");

function joined(...parts: ReadonlyArray<fc.Arbitrary<string>>): fc.Arbitrary<string> {
  return fc.tuple(...parts).map((texts) => texts.join(" ").trim());
}

export const EXPRESSIONS: Readonly<Record<Dialect, fc.Arbitrary<string>>> = {
  vixie: fiveFields({}, fc.tuple(field(1, 31, {}), field(0, 7, { names: WEEKDAYS }))),
  spring: joined(mostly("0", field(0, 59, SPRING)), springFields),
  quartz: joined(mostly("0", field(0, 59, QUARTZ)), quartzFields, fc.oneof(fc.constant(""), years)),
  aws: joined(quartzFields, years),
};

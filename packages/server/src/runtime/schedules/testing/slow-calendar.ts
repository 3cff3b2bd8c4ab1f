/**
 * A brute-force reference implementation of a schedule's occurrences that shares no code with `Timetable`. It parses no
 * expressions, because each generated form comes with a function that defines its meaning. It computes no UTC offsets.
 * Instead, it steps through two years in 15-minute increments and reads the wall clock.
 */
import assert from "node:assert/strict";

import * as fc from "fast-check";

import { Timetable } from "../calendar.ts";

/**
 * Time zones that cover unusual clock changes: at midnight, by 30 minutes, by two hours, four times a year, and backward in
 * summer. Some of the zones never change their clocks.
 */
export const ZONES = [
  "UTC",
  "Europe/Berlin",
  "America/New_York",
  "America/Santiago",
  "America/Nuuk",
  "Africa/Casablanca",
  "Australia/Lord_Howe",
  "Pacific/Chatham",
  "Antarctica/Troll",
  "Asia/Kathmandu",
];

const QUARTER = 900_000;
const DAY = 86_400_000;
const FROM = Date.UTC(2027, 0, 1);
const TO = Date.UTC(2029, 0, 1);
const MONTHS = "JAN FEB MAR APR MAY JUN JUL AUG SEP OCT NOV DEC".split(" ");
const WEEKDAYS = "SUN MON TUE WED THU FRI SAT".split(" ");

type Numbers = { readonly text: string; readonly values: readonly number[] };
type Days = { readonly text: string; has(date: Date): boolean };
type Expression = {
  readonly text: string;
  readonly hours: readonly number[];
  timesIn(quarter: number): number[];
};

function range(from: number, to: number, step = 1): number[] {
  return Array.from({ length: Math.floor((to - from) / step) + 1 }, (_, index) => from + index * step);
}

function just(...values: number[]): Numbers {
  return { text: values.join(), values };
}

function all(min: number, max: number): Numbers {
  return { text: "*", values: range(min, max) };
}

/** Generates a number, a list, a range or a step. */
function some(min: number, max: number, name: (value: number) => string = String): fc.Arbitrary<Numbers> {
  const one = fc.integer({ min, max });
  const two = fc.tuple(one, one).map((pair) => pair.toSorted((a, b) => a - b) as [number, number]);
  const step = fc.integer({ min: 2, max: Math.floor(max / 2) });
  return fc.oneof(
    fc
      .uniqueArray(one, { minLength: 1, maxLength: 3 })
      .map((values) => ({ text: values.map(name).join(), values })),
    two
      .filter(([from, to]) => from < to)
      .map(([from, to]) => ({ text: `${name(from)}-${name(to)}`, values: range(from, to) })),
    step.map((by) => ({ text: `*/${by}`, values: range(min, max, by) })),
    fc
      .tuple(two, step)
      .map(([[from, to], by]) => ({ text: `${from}-${to}/${by}`, values: range(from, to, by) })),
  );
}

const later = (date: Date, days: number): Date => new Date(date.getTime() + days * DAY);
const isInSameMonth = (date: Date, days: number): boolean =>
  later(date, days).getUTCMonth() === date.getUTCMonth();
const isWorkday = (date: Date): boolean => date.getUTCDay() % 6 !== 0;
const workdaysAround = (date: Date): number[] =>
  range(-31, 31)
    .filter((days) => isInSameMonth(date, days) && isWorkday(later(date, days)))
    .map((days) => date.getUTCDate() + days);
const weekday = fc.integer({ min: 0, max: 6 });
const ofMonth = some(1, 31).map(({ text, values }): Days => ({
  text,
  has: (date) => values.includes(date.getUTCDate()),
}));
const ofWeek = (name?: (day: number) => string): fc.Arbitrary<Days> =>
  some(0, 6, name).map(({ text, values }) => ({ text, has: (date) => values.includes(date.getUTCDay()) }));

/** The day-of-month and weekday fields, with the placeholder "MONTH" between them. */
const DAYS = {
  "every day": fc.constant<Days>({ text: "* MONTH *", has: () => true }),
  "days of the month": ofMonth.map(({ text, has }) => ({ text: `${text} MONTH *`, has })),
  weekdays: ofWeek().map(({ text, has }) => ({ text: `? MONTH ${text}`, has })),
  "names of weekdays": ofWeek((day) => WEEKDAYS[day] ?? "").map(({ text, has }) => ({
    text: `* MONTH ${text}`,
    has,
  })),
  "Sunday as 7": fc.constant<Days>({
    text: "* MONTH 5-7",
    has: (date) => [5, 6, 0].includes(date.getUTCDay()),
  }),
  "a day or a weekday": fc.tuple(ofMonth, ofWeek()).map(([a, b]): Days => ({
    text: `${a.text} MONTH ${b.text}`,
    has: (date) => a.has(date) || b.has(date),
  })),
  "a day and a weekday": fc.tuple(ofMonth, ofWeek()).map(([a, b]): Days => ({
    text: `${a.text} MONTH +${b.text}`,
    has: (date) => a.has(date) && b.has(date),
  })),
  "the last day": fc.constant<Days>({ text: "L MONTH *", has: (date) => !isInSameMonth(date, 1) }),
  "the last workday": fc.constant<Days>({
    text: "LW MONTH *",
    has: (date) => workdaysAround(date).at(-1) === date.getUTCDate(),
  }),
  "the nearest workday": fc.integer({ min: 1, max: 28 }).map((day): Days => ({
    text: `${day}W MONTH *`,
    has: (date) =>
      workdaysAround(date).toSorted((a, b) => Math.abs(a - day) - Math.abs(b - day))[0] === date.getUTCDate(),
  })),
  "the last such weekday": weekday.map((day): Days => ({
    text: `* MONTH ${day}L`,
    has: (date) => date.getUTCDay() === day && !isInSameMonth(date, 7),
  })),
  "the nth such weekday": fc.tuple(weekday, fc.integer({ min: 1, max: 5 })).map(([day, nth]): Days => ({
    text: `* MONTH ${WEEKDAYS[day]}#${nth}`,
    has: (date) => date.getUTCDay() === day && Math.ceil(date.getUTCDate() / 7) === nth,
  })),
} satisfies Record<string, fc.Arbitrary<Days>>;

type Clock = readonly [seconds: Numbers | undefined, minutes: Numbers, hours: Numbers];

const minute = fc.constantFrom(0, 15, 30, 45, 59).map((value) => just(value));
/** The hours in which clock changes occur. */
const nightHour = fc.constantFrom(0, 1, 2, 3, 23);
const CLOCKS = {
  "once in the night": fc.tuple(
    fc.constant(undefined),
    minute,
    nightHour.map((hour) => just(hour)),
  ),
  "in all hours of the night": fc.tuple(fc.constant(undefined), minute, fc.constant(just(0, 1, 2, 3, 23))),
  "in some hours": fc.tuple(fc.constant(undefined), minute, some(0, 23)),
  "with minutes": fc.tuple(
    fc.constant(undefined),
    some(0, 59),
    nightHour.map((hour) => just(hour)),
  ),
  "with seconds": fc.tuple(
    some(0, 59),
    minute,
    nightHour.map((hour) => just(hour)),
  ),
  hourly: fc.tuple(fc.constant(undefined), minute, fc.constant(all(0, 23))),
  "shorter than hourly": fc.constant<Clock>([undefined, { text: "*/20", values: [0, 20, 40] }, all(0, 23)]),
} satisfies Record<string, fc.Arbitrary<Clock>>;

const months = fc.oneof(
  { arbitrary: fc.constant(all(1, 12)), weight: 4 },
  some(1, 12),
  some(1, 12, (month) => MONTHS[month - 1]?.toLowerCase() ?? ""),
);

function expressionOf(
  [seconds, minutes, hours]: Clock,
  days: Days,
  month: Numbers,
  year?: number,
): Expression {
  const offsets = minutes.values.flatMap((each) =>
    (seconds?.values ?? [0]).map((second) => (each * 60 + second) * 1_000),
  );
  const fields = [
    seconds?.text ?? (year === undefined ? [] : "0"),
    minutes.text,
    hours.text,
    days.text.replace("MONTH", month.text),
    year ?? [],
  ];
  return {
    text: fields.flat().join(" "),
    hours: hours.values,
    timesIn(quarter) {
      const date = new Date(quarter);
      if (!hours.values.includes(date.getUTCHours()) || !month.values.includes(date.getUTCMonth() + 1))
        return [];
      const within = offsets
        .map((ms) => ms - date.getUTCMinutes() * 60_000)
        .filter((ms) => ms >= 0 && ms < QUARTER);
      return within.length > 0 && (year ?? date.getUTCFullYear()) === date.getUTCFullYear() && days.has(date)
        ? within
        : [];
    },
  };
}

function expressions(clock: fc.Arbitrary<Clock>, days: fc.Arbitrary<Days>): fc.Arbitrary<Expression> {
  return fc.tuple(clock, days, months).map((parts) => expressionOf(...parts));
}

const anyClock = fc.oneof(...Object.values<fc.Arbitrary<Clock>>(CLOCKS));
const anyDays = fc.oneof(...Object.values<fc.Arbitrary<Days>>(DAYS));
const onDays = (has: Days["has"], hours = just(0), month = all(1, 12)): Expression =>
  expressionOf([undefined, just(0), hours], { text: "", has }, month);
const NICKNAMES: readonly Expression[] = [
  { ...onDays(() => true, all(0, 23)), text: "@hourly" },
  { ...onDays(() => true), text: "@daily" },
  { ...onDays((date) => date.getUTCDay() === 0), text: "@weekly" },
  { ...onDays((date) => date.getUTCDate() === 1), text: "@monthly" },
  { ...onDays((date) => date.getUTCDate() === 1, just(0), just(1)), text: "@yearly" },
];

/** Generators for each named form. Each yields the expressions of one schedule. */
export const FORMS: Readonly<Record<string, fc.Arbitrary<readonly Expression[]>>> = {
  ...Object.fromEntries(
    Object.entries(CLOCKS).map(([name, clock]) => [name, fc.tuple(expressions(clock, DAYS["every day"]))]),
  ),
  ...Object.fromEntries(
    Object.entries(DAYS).map(([name, days]) => [name, fc.tuple(expressions(anyClock, days))]),
  ),
  "with a year": fc.tuple(
    fc.tuple(anyClock, anyDays, months, fc.constantFrom(2027, 2028)).map((parts) => expressionOf(...parts)),
  ),
  nicknames: fc.tuple(fc.constantFrom(...NICKNAMES)),
  "several expressions": fc.tuple(expressions(anyClock, anyDays), expressions(anyClock, anyDays)),
};

const readings = new Map<string, readonly number[]>();

/** Returns the zone's wall-clock time at every quarter hour, starting one day before the two-year period. */
function clockReadings(timeZone: string): readonly number[] {
  const known = readings.get(timeZone);
  if (known !== undefined) return known;
  const format = new Intl.DateTimeFormat("sv-SE", { timeZone, dateStyle: "short", timeStyle: "short" });
  const read = range(FROM - DAY, TO - QUARTER, QUARTER).map((at) =>
    Date.parse(`${format.format(at).replace(" ", "T")}Z`),
  );
  readings.set(timeZone, read);
  return read;
}

function slowTimes(expression: Expression, zone: string): number[] {
  const times: number[] = [];
  const isHourly = expression.hours.length === 24;
  let reached: number | undefined;
  for (const [index, shown] of clockReadings(zone).entries()) {
    const at = FROM - DAY + index * QUARTER;
    reached ??= shown;
    for (; reached < shown; reached += QUARTER)
      if (!isHourly && expression.timesIn(reached).length > 0) times.push(at);
    if (isHourly || shown === reached) times.push(...expression.timesIn(shown).map((ms) => at + ms));
    if (shown === reached) reached += QUARTER;
  }
  return times.filter((at) => at >= FROM);
}

/**
 * Asserts that `Timetable` agrees with the reference on all occurrences in the two-year period, and on searches that start at
 * each of `moments`. A moment is a fraction of the period, between 0 and 1.
 */
export function compareTwoYears(
  parts: readonly Expression[],
  zone: string,
  moments: readonly number[],
): void {
  const cron = parts.map(({ text }) => text);
  const calendar = new Timetable({ cron, zone });
  const expected = [...new Set(parts.flatMap((part) => slowTimes(part, zone)))].toSorted((a, b) => a - b);
  const found = calendar.between(FROM - 1, TO - 1, Number.POSITIVE_INFINITY);
  const wrong = [...expected, TO].findIndex((at, index) => at !== (found[index] ?? TO));
  const text = (at: number | undefined): string => (at === undefined ? "none" : new Date(at).toISOString());
  assert.equal(
    text(found[wrong]),
    text(expected[wrong]),
    `${cron.join(" and ")} in ${zone}, behind ${text(expected[wrong - 1])}`,
  );
  const shown = clockReadings(zone);
  const changes = shown.flatMap((each, index) =>
    each - (shown[index - 1] ?? each - QUARTER) === QUARTER ? [] : FROM - DAY + index * QUARTER,
  );
  for (const moment of moments) {
    // Also search from within three hours of each clock change.
    for (const at of [
      FROM + moment * (TO - FROM - 1),
      ...changes.map((change) => change + ((moment - 0.5) * DAY) / 4),
    ].map(Math.floor)) {
      const next = expected.find((each) => each > at);
      if (next !== undefined)
        assert.equal(
          text(calendar.next(at)),
          text(next),
          `${cron.join(" and ")} in ${zone}, behind ${text(at)}`,
        );
      assert.equal(text(calendar.last(FROM - 1, at)), text(expected.findLast((each) => each <= at)));
    }
  }
}

export const anyMoments: fc.Arbitrary<number[]> = fc.array(
  fc.nat(9_999).map((each) => each / 10_000),
  { minLength: 2, maxLength: 2 },
);

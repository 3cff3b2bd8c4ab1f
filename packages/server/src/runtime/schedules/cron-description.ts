/**
 * Describes a cron expression in English. The description is built from the parsed values that the calendar uses, not from the text,
 * so it cannot disagree with the calendar, and different spellings of the same values have the same description.
 */

import type { CronPattern } from "croner";

import { parseCronRules, type CronLastDayOffset, type CronRule } from "./cron-rules.ts";

const WEEKDAYS = "Sunday Monday Tuesday Wednesday Thursday Friday Saturday".split(" ");
const MONTHS = "January February March April May June July August September October November December".split(
  " ",
);
/** The ordinal weeks of a month. The library stores one bit for each of them in `dayOfWeek`. */
const WEEKS = ["first", "second", "third", "fourth", "fifth", "last"];
/** The first five bits together cover every week of a month. */
const EVERY_WEEK = 0b11111;
const FIRST_YEAR = 1970;
const CLOCK_TIMES_MAX = 6;
/** The maximum length of a list. Only a list of years can exceed it. */
const LIST_ITEMS_MAX = 60;

/** Returns a description such as "at 02:00 on Monday through Friday". Throws if the expression is invalid. */
export function describeCron(expression: string): string {
  return parseCronRules(expression).map(describeRule).join(", and ");
}

function describeRule(rule: CronRule): string {
  const { pattern } = rule;
  const time = describeTime(pattern);
  const days = describeDays(rule) ?? (/^at \d/.test(time) ? "every day" : undefined);
  const months = pattern.month.includes(0)
    ? `in ${listed(valuesOf(pattern.month), (month) => MONTHS[month] ?? "")}`
    : undefined;
  const limits = [months, describeYears(pattern)].filter((part) => part !== undefined);
  // If the days are joined with "and also", use "but only" to show that the months and years restrict both parts.
  if (days !== undefined && limits.length > 0 && !needsBothDays(pattern))
    return `${time} ${days}, but only ${limits.join(" ")}`;
  return [time, days, ...limits].filter((part) => part !== undefined).join(" ");
}

function needsBothDays({ useAndLogic, starDOM, starDOW }: CronPattern): boolean {
  return useAndLogic || starDOM || starDOW;
}

function describeTime({ second, minute, hour }: CronPattern): string {
  const [seconds, minutes, hours] = [valuesOf(second), valuesOf(minute), valuesOf(hour)];
  const isOnTheMinute = seconds.length === 1 && seconds[0] === 0;
  if (seconds.length * minutes.length * hours.length <= CLOCK_TIMES_MAX) {
    const times = hours.flatMap((h) =>
      minutes.flatMap((m) => seconds.map((s) => (isOnTheMinute ? [h, m] : [h, m, s]))),
    );
    return `at ${joined(times.map((parts) => parts.map(twoDigits).join(":")))}`;
  }
  const [smallest, unit] = isOnTheMinute ? [minutes, "minute"] : [seconds, "second"];
  const interval = describeInterval(smallest, unit);
  const parts = [interval ?? `at ${numbered(unit, smallest)}`];
  if (!isOnTheMinute && minutes.length < 60) parts.push(numbered("minute", minutes));
  else if (!isOnTheMinute && interval === undefined) parts.push("every minute");
  if (hours.length < 24) parts.push(numbered("hour", hours));
  else if (minutes.length < 60 && (!isOnTheMinute || interval === undefined)) parts.push("every hour");
  return parts.join(" of ");
}

/**
 * Describes the values as an interval if they start at 0 and are evenly spaced, including the gap from the last value to the
 * next minute or hour. For example, a step of 45 is not an interval.
 */
function describeInterval(values: readonly number[], unit: string): string | undefined {
  const step = 60 / values.length;
  if (values.length === 1 || values.some((value, index) => value !== index * step)) return undefined;
  return step === 1 ? `every ${unit}` : `every ${step} ${unit}s`;
}

/** Returns undefined if every day matches. */
function describeDays({ pattern, beforeLast }: CronRule): string | undefined {
  const days = beforeLast === undefined ? describeMonthDays(pattern) : describeLastDay(beforeLast);
  const needsBoth = needsBothDays(pattern);
  const weekdays = describeWeekdays(pattern, days !== undefined && needsBoth ? "or" : "and");
  if (days !== undefined && weekdays !== undefined)
    return needsBoth ? `on ${days} if that day is ${weekdays}` : `on ${days} and also on ${weekdays}`;
  const only = days ?? weekdays;
  return needsBoth && only !== undefined ? `on ${only}` : undefined;
}

function describeMonthDays({
  day,
  nearestWeekdays,
  lastDayOfMonth,
  lastWeekday,
}: CronPattern): string | undefined {
  if (!day.includes(0)) return undefined;
  const days = valuesOf(day).map((index) => index + 1);
  const items = [
    ...(days.length > 0 ? [numbered("day", days)] : []),
    ...(lastWeekday ? ["the last weekday"] : []),
    ...(lastDayOfMonth ? ["the last day"] : []),
    // These come last, so that "nearest to" cannot be read as applying to the other items.
    ...valuesOf(nearestWeekdays).map((index) => `the weekday nearest to day ${index + 1}`),
  ];
  return `${joined(items)} of the month`;
}

function describeLastDay({ days, isNearestWeekday }: CronLastDayOffset): string {
  const distance = ["", "the day before "][days] ?? `the day ${days} days before `;
  return `${isNearestWeekday ? "the weekday nearest to " : ""}${distance}the last day of the month`;
}

function describeWeekdays({ dayOfWeek }: CronPattern, conjunction: string): string | undefined {
  const weekly = valuesOf(dayOfWeek.map((weeks) => Number((weeks & EVERY_WEEK) === EVERY_WEEK)));
  if (weekly.length === WEEKDAYS.length) return undefined;
  const monthly = dayOfWeek.flatMap((weeks, day) => {
    const names = WEEKS.filter((_, bit) => (weeks & (1 << bit)) !== 0);
    if (weekly.includes(day) || names.length === 0) return [];
    return `the ${joined(names, conjunction)} ${WEEKDAYS[day]} of the month`;
  });
  return joined([...runs(weekly, (day) => WEEKDAYS[day] ?? ""), ...monthly], conjunction);
}

function describeYears({ year, starYear }: CronPattern): string | undefined {
  if (starYear || !year.includes(0, FIRST_YEAR)) return undefined;
  const years = valuesOf(year).filter((value) => value >= FIRST_YEAR);
  return years.length === 0 ? `before ${FIRST_YEAR}` : `in ${numberList(years)}`;
}

function valuesOf(matches: readonly number[]): number[] {
  return [...matches.keys()].filter((value) => matches[value] !== 0);
}

function twoDigits(value: number): string {
  return String(value).padStart(2, "0");
}

/** Returns a phrase such as "minute 5" or "minutes 0 and 45". */
function numbered(unit: string, values: readonly number[]): string {
  return `${unit}${values.length === 1 ? "" : "s"} ${numberList(values)}`;
}

/** A long progression is abbreviated as "1, 3, 5, ..., 31". */
function numberList(values: readonly number[]): string {
  const [first = 0, second = 0] = values;
  const step = second - first;
  if (values.length > 6 && step > 1 && values.every((value, index) => value === first + index * step))
    return `${values.slice(0, 3).join(", ")}, ..., ${values.at(-1)}`;
  return listed(values, String);
}

function listed(values: readonly number[], name: (value: number) => string): string {
  const items = runs(values, name);
  return joined(items.length > LIST_ITEMS_MAX ? [...items.slice(0, LIST_ITEMS_MAX), "later years"] : items);
}

/** Three or more consecutive values become one item, "1 through 5". */
function runs(values: readonly number[], name: (value: number) => string): string[] {
  const groups: number[][] = [];
  for (const value of values) {
    const group = groups.at(-1);
    if (group?.at(-1) === value - 1) group.push(value);
    else groups.push([value]);
  }
  return groups.flatMap((group) => {
    const names = group.map((value) => name(value));
    return names.length < 3 ? names : `${names[0]} through ${names.at(-1)}`;
  });
}

function joined(items: readonly string[], conjunction = "and"): string {
  return items.length < 2 ? items.join() : `${items.slice(0, -1).join(", ")} ${conjunction} ${items.at(-1)}`;
}

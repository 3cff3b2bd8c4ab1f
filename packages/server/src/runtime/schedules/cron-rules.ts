/**
 * Parses a cron expression into rules, and finds the wall-clock times that match a rule.
 *
 * Stored schedules are parsed with this code after every upgrade, so an expression that it accepts must never change its
 * meaning. `cron-lint.ts` decides which expressions a new schedule may use.
 */

import { DAY } from "@holdfast/protocol";
import { CronDate, CronPattern } from "croner";

/** A day such as "L-3", or "L-3W" for the nearest weekday (Monday to Friday). The library supports neither. */
export type CronLastDayOffset = { readonly days: number; readonly isNearestWeekday: boolean };

/**
 * One rule of an expression. The expression fires whenever any of its rules matches. If `beforeLast` is set, a time must
 * fall on that day and also match `pattern`.
 */
export type CronRule = { readonly pattern: CronPattern; readonly beforeLast?: CronLastDayOffset };

export const NEVER_FIRES: number = Number.POSITIVE_INFINITY;

const LONG_NAME =
  /\b(?:(?:sun|mon|tues|wednes|thurs|fri|satur)day|january|february|march|april|june|july|august|september|october|november|december)\b/gi;
const BEFORE_LAST = /^L-(\d+)(W?)$/i;
const DAYS_BEFORE_LAST_MAX = 30;
/** The maximum number of "L-n" items. Each one is a separate rule that needs its own search. */
const BEFORE_LAST_ITEMS_MAX = 7;
/**
 * The maximum number of iterations in a search. Each iteration advances by at least half a month, and every date falls on
 * every weekday within 40 years.
 */
const SEARCH_ROUNDS_MAX = 1_000;
const LAST_DECADES = Date.UTC(9970, 0);
const CACHED_EXPRESSIONS_MAX = 10_000;

/** Caches whether each rule of a multi-rule expression ever fires, because an expression is parsed at every occurrence. */
const firingRules = new Map<string, readonly boolean[]>();

/** Shortens "MONDAY" to "MON". */
export function abbreviateCronNames(expression: string): string {
  return expression.replace(LONG_NAME, (name) => name.slice(0, 3));
}

/** Throws if the expression is invalid. */
export function parseCronRules(expression: string): CronRule[] {
  const fields = abbreviateCronNames(expression).trim().split(/\s+/);
  const dayAt = fields.length === 5 ? 2 : 3;
  const [days, weekdays = ""] = [fields[dayAt]?.split(",") ?? [], fields[dayAt + 2]];
  const offsets = days.filter((item) => BEFORE_LAST.test(item));
  if (offsets.length === 0 || weekdays === "") return [{ pattern: patternOf(fields) }];
  if (offsets.length > BEFORE_LAST_ITEMS_MAX)
    throw new RangeError(`the day field can have at most ${BEFORE_LAST_ITEMS_MAX} items of the form L-n`);
  // Without "+", a restricted weekday adds its own days instead of narrowing the day of the month.
  const addsWeekdays = !/^(?:\+|[*?](?:,|$))/.test(weekdays);
  const pattern = patternOf(fields.with(dayAt, "*").with(dayAt + 2, addsWeekdays ? "*" : weekdays));
  const rules: CronRule[] = offsets.map((item) => ({ pattern, beforeLast: beforeLastOf(item) }));
  const others = days.filter((item) => !BEFORE_LAST.test(item));
  if (others.length > 0 || addsWeekdays)
    rules.push({ pattern: patternOf(fields.with(dayAt, others.length > 0 ? others.join() : "*")) });
  return rules.length === 1 ? rules : withoutIdleRules(expression, rules);
}

/**
 * Drops the rules that never fire. Otherwise every search would run to its iteration limit on those rules. The result is
 * never empty.
 */
function withoutIdleRules(expression: string, rules: readonly CronRule[]): CronRule[] {
  const fires = firingRules.get(expression) ?? rules.map(canCronRuleFire);
  if (firingRules.size >= CACHED_EXPRESSIONS_MAX) firingRules.clear();
  firingRules.set(expression, fires);
  return fires.includes(true) ? rules.filter((_, index) => fires[index]) : rules.slice(0, 1);
}

function patternOf(fields: readonly string[]): CronPattern {
  // `sloppyRanges` accepts "5/15": every fifteenth value, starting at 5.
  return new CronPattern(fields.join(" "), undefined, { sloppyRanges: true });
}

function beforeLastOf(item: string): CronLastDayOffset {
  const [, days, suffix] = BEFORE_LAST.exec(item) ?? [];
  if (Number(days) > DAYS_BEFORE_LAST_MAX)
    throw new RangeError(`the offset in "${item}" can be at most ${DAYS_BEFORE_LAST_MAX}`);
  return { days: Number(days), isNearestWeekday: suffix !== "" };
}

/** Returns false if no date ever matches, such as February 30. */
export function canCronRuleFire(rule: CronRule): boolean {
  // Search only the last decades that the library supports, which contain every kind of year. A search from today would scan
  // centuries before it failed.
  const pattern: CronPattern = Object.assign(Object.create(rule.pattern) as CronPattern, { starYear: true });
  if (nextCronWallTime({ ...rule, pattern }, LAST_DECADES) === NEVER_FIRES) return false;
  return rule.pattern.starYear || nextCronWallTime(rule, 0) !== NEVER_FIRES;
}

/** Returns the first matching wall-clock time after `wall`, or `NEVER_FIRES`. */
export function nextCronWallTime({ pattern, beforeLast }: CronRule, wall: number): number {
  if (beforeLast === undefined) return nextOfPattern(pattern, wall);
  for (let [round, from] = [0, wall]; round < SEARCH_ROUNDS_MAX; round++) {
    const next = nextOfPattern(pattern, from);
    if (next === NEVER_FIRES) break;
    const [year, month] = [new Date(next).getUTCFullYear(), new Date(next).getUTCMonth()];
    const day = startOfDay(beforeLast, year, month);
    if (day !== undefined && next >= day && next < day + DAY) return next;
    from = (day !== undefined && next < day ? day : Date.UTC(year, month + 1)) - 1;
  }
  return NEVER_FIRES;
}

function nextOfPattern(pattern: CronPattern, wall: number): number {
  // Avoid the library's `Cron` class, which reads the machine's clock.
  return (
    new CronDate(new Date(wall), 0).increment(pattern, { domAndDow: false }, false)?.getTime() ?? NEVER_FIRES
  );
}

/**
 * Returns the start of the given month's "L-n" day, or undefined if the month is too short. The adjustment to the nearest
 * weekday never leaves the month.
 */
function startOfDay(
  { days, isNearestWeekday }: CronLastDayOffset,
  year: number,
  month: number,
): number | undefined {
  const day = new Date(Date.UTC(year, month + 1, -days));
  if (day.getUTCMonth() !== month) return undefined;
  let shift = 0;
  if (isNearestWeekday && day.getUTCDay() === 6) shift = day.getUTCDate() === 1 ? 2 : -1;
  if (isNearestWeekday && day.getUTCDay() === 0) shift = days === 0 ? -2 : 1;
  return day.getTime() + shift * DAY;
}

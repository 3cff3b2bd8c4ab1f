/**
 * Computes the occurrences of a schedule. The cron library parses expressions and finds matching wall-clock times. This file
 * maps those times to instants, because the library handles DST incorrectly: for "30 2,14 * * *", it skips the 02:30 run in
 * spring and repeats it in autumn.
 */

import { DAY, HOUR, parseInstant, parseLegacyDuration, type ScheduleJson } from "@holdfast/protocol";
import type { CronPattern } from "croner";

import { parseCronRules, NEVER_FIRES, nextCronWallTime, type CronRule } from "./cron-rules.ts";
import { TimeZone } from "./time-zone.ts";

/** Returns the first instant after the given one, or infinity if there is none. */
type Next = (after: number) => number;

/** The occurrences of one rule of an expression. */
type Cron = { readonly next: Next; readonly pattern: CronPattern };

/** The start of the year 9999. The library supports no later year. */
const LAST_TIME = 253_370_764_800_000;

export class Timetable {
  readonly #crons: readonly Cron[];
  /** The interval, or 0 if the schedule uses cron expressions. */
  readonly #everyMs: number;
  readonly #zone: TimeZone;
  readonly #start: number;
  readonly #end: number;

  /** Throws if an expression is invalid or the time zone is unknown. */
  constructor({ cron = [], every, zone = "UTC", start, end }: ScheduleJson) {
    this.#start = parseInstant(start ?? "") ?? 0;
    this.#end = Math.min(parseInstant(end ?? "") ?? LAST_TIME, LAST_TIME);
    this.#everyMs = parseLegacyDuration(every ?? "") ?? 0;
    if (every !== undefined && this.#everyMs === 0)
      throw new RangeError(`"${every}" is not a valid interval`);
    this.#zone = new TimeZone(every === undefined ? zone : "UTC");
    const rules = every === undefined ? [cron].flat().flatMap(parseCronRules) : [];
    this.#crons = rules.map((rule) => cronTimes(rule, this.#zone));
  }

  /** Returns the first occurrence after `after`, or undefined if there is none. */
  next(after: number): number | undefined {
    const from = Math.max(after, this.#start - 1);
    if (from >= this.#end) return undefined;
    const next =
      this.#everyMs === 0
        ? Math.min(...this.#crons.map((cron) => cron.next(from)))
        : this.#start + (Math.floor((from - this.#start) / this.#everyMs) + 1) * this.#everyMs;
    return next <= this.#end ? next : undefined;
  }

  /** Returns at most `limit` occurrences after `after`, up to and including `until`. */
  between(after: number, until: number, limit: number): number[] {
    const times: number[] = [];
    while (times.length < limit) {
      const next = this.next(times.at(-1) ?? after);
      if (next === undefined || next > until) break;
      times.push(next);
    }
    return times;
  }

  /** Returns the last occurrence in the range (`after`, `until`]. The binary search takes about 40 steps for any range. */
  last(after: number, until: number): number | undefined {
    let found: number | undefined;
    for (let [low, high] = [after, until]; low < high;) {
      const middle = found === undefined ? low : Math.floor((low + high) / 2);
      const next = this.next(middle);
      if (next !== undefined && next <= until) found = low = next;
      else high = middle;
    }
    return found;
  }

  /**
   * Counts the occurrences in the range (`after`, `until`]. Cron occurrences are counted one hour at a time, and counting
   * stops after `hoursMax` hours that contain an occurrence.
   */
  count(after: number, until: number, hoursMax: number): { count: number; isMore: boolean } {
    const last = Math.min(until, this.#end);
    let first = this.next(after) ?? NEVER_FIRES;
    if (this.#everyMs > 0)
      return { count: Math.max(0, Math.floor((last - first) / this.#everyMs) + 1), isMore: false };
    let count = 0;
    for (let hours = 0; first <= last && hours < hoursMax; hours++) {
      const offset = this.#zone.offsetAt(first);
      const hour = Math.floor((first + offset) / HOUR) * HOUR - offset;
      let end = Math.min(hour + HOUR - 1, last);
      if (this.#zone.offsetAt(end) !== offset) end = this.#zone.changeBetween(first, end) - 1;
      const secondOf = (instant: number): number => Math.floor((instant - hour) / 1_000);
      // Count `first` separately, because it might replace times that a DST change skipped. For the rest of the hour, each
      // expression contributes all of its matching seconds, starting with its next occurrence after `first`.
      let seconds = 0n;
      let following = NEVER_FIRES;
      for (const { next, pattern } of this.#crons) {
        const own = next(first);
        if (own <= end) seconds |= secondsInHour(pattern) & (-1n << BigInt(secondOf(own)));
        following = Math.min(following, own <= end ? next(end) : own);
      }
      const bits = BigInt.asUintN(secondOf(end) + 1, seconds).toString(2);
      count += 1 + bits.replaceAll("0", "").length;
      first = following;
    }
    return { count, isMore: first <= last };
  }
}

/** Returns a bitmap with one bit per second of an hour. A bit is set if both the minute and the second match. */
function secondsInHour({ minute, second }: CronPattern): bigint {
  const inMinute = BigInt(`0b${second.toReversed().join("")}`);
  return minute.reduceRight((bits, matches) => (bits << 60n) | (matches === 1 ? inMinute : 0n), 0n);
}

function cronTimes(rule: CronRule, zone: TimeZone): Cron {
  const { pattern } = rule;
  const isEveryHour = pattern.hour.every((matches) => matches === 1);
  const nextWall: Next = (wall) => nextCronWallTime(rule, wall);
  return { pattern, next: isEveryHour ? onEveryMatch(nextWall, zone) : oncePerWallTime(nextWall, zone) };
}

/** Fires once for each wall-clock time, when the clock first reaches it or jumps past it. */
function oncePerWallTime(nextWall: Next, zone: TimeZone): Next {
  return (after) => {
    for (let wall = nextWall(after + zone.offsetAt(after)); wall !== NEVER_FIRES; wall = nextWall(wall)) {
      const instant = zone.firstReaching(wall);
      if (instant > after) return instant;
    }
    return NEVER_FIRES;
  };
}

/** Fires whenever the clock shows a matching time: never in a skipped hour, and twice in a repeated hour. */
function onEveryMatch(nextWall: Next, zone: TimeZone): Next {
  return (after) => {
    for (let from = after; ;) {
      // The UTC offset changes at most once per day, so advancing by at most one day cannot miss a change.
      const offset = zone.offsetAt(from + 1);
      const instant = nextWall(from + offset) - offset;
      const until = Math.min(instant, from + DAY);
      if (zone.offsetAt(until) !== offset) from = zone.changeBetween(from + 1, until) - 1;
      else if (instant === until || instant === NEVER_FIRES) return instant;
      else from = Math.max(until, instant - DAY);
    }
  };
}

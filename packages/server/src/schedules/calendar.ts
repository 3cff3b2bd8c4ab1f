/**
 * The times of a schedule. The library reads cron expressions and finds the wall times that match. Which instants those are is decided
 * here, because its own rule skips the 02:30 of "30 2,14 * * *" in spring, and runs it twice in autumn.
 */

import { parseDuration, parseInstant, type ScheduleFields } from "@holdfast/protocol";
import { CronDate, CronPattern } from "croner";

import { DAY_MS, Zone } from "./zone.ts";

/** The first instant behind the given one. Infinite if there is none. */
type Next = (after: number) => number;

const NEVER = Number.POSITIVE_INFINITY;
/** The year 9999 begins. The library knows no later one. */
const LAST_TIME = 253_370_764_800_000;

export class Calendar {
  readonly #sources: readonly Next[];
  readonly #start: number;
  readonly #end: number;

  /** Throws if an expression cannot be read, or if the zone is unknown. */
  constructor({ cron = [], every, zone = "UTC", start, end }: ScheduleFields) {
    this.#start = parseInstant(start ?? "") ?? 0;
    this.#end = Math.min(parseInstant(end ?? "") ?? LAST_TIME, LAST_TIME);
    this.#sources =
      every === undefined
        ? [cron].flat().map((expression) => cronTimes(expression, new Zone(zone)))
        : [intervalTimes(every, this.#start)];
  }

  /** The first time behind `after`. Undefined if there is none. */
  next(after: number): number | undefined {
    const from = Math.max(after, this.#start - 1);
    if (from >= this.#end) return undefined;
    const next = Math.min(...this.#sources.map((source) => source(from)));
    return next <= this.#end ? next : undefined;
  }

  /** At most `limit` times behind `after`, up to and including `until`. */
  between(after: number, until: number, limit: number): number[] {
    const times: number[] = [];
    while (times.length < limit) {
      const next = this.next(times.at(-1) ?? after);
      if (next === undefined || next > until) break;
      times.push(next);
    }
    return times;
  }

  /** The last of those times, in about forty steps however many there are. */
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
}

function intervalTimes(every: string, origin: number): Next {
  const ms = parseDuration(every) ?? 0;
  if (ms === 0) throw new RangeError(`"${every}" is no interval`);
  return (after) => origin + (Math.floor((after - origin) / ms) + 1) * ms;
}

function cronTimes(expression: string, zone: Zone): Next {
  const pattern = new CronPattern(expression);
  const isEveryHour = pattern.hour.every((matches) => matches === 1);
  // Not through the library's `Cron`, which reads the machine's clock.
  const nextWall: Next = (wall) =>
    new CronDate(new Date(wall), 0).increment(pattern, { domAndDow: false }, false)?.getTime() ?? NEVER;
  return isEveryHour ? wheneverShown(nextWall, zone) : onceEach(nextWall, zone);
}

/** Each wall time fires once, when the clocks first reach it or jump over it. */
function onceEach(nextWall: Next, zone: Zone): Next {
  return (after) => {
    for (let wall = nextWall(after + zone.offsetAt(after)); wall !== NEVER; wall = nextWall(wall)) {
      const instant = zone.firstReaching(wall);
      if (instant > after) return instant;
    }
    return NEVER;
  };
}

/** Fires whenever the clocks show a time that matches: not in an hour that is left out, and twice in one that is repeated. */
function wheneverShown(nextWall: Next, zone: Zone): Next {
  return (after) => {
    for (let from = after; ;) {
      // Offsets change at most once within a day, so that is how far this one is trusted.
      const offset = zone.offsetAt(from + 1);
      const instant = nextWall(from + offset) - offset;
      const until = Math.min(instant, from + DAY_MS);
      if (zone.offsetAt(until) !== offset) from = zone.changeBetween(from + 1, until) - 1;
      else if (instant === until || instant === NEVER) return instant;
      else from = Math.max(until, instant - DAY_MS);
    }
  };
}

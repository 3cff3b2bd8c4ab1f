/**
 * Time zone calculations. A wall time is a zone's local clock reading, represented as the epoch milliseconds that the same
 * reading has in UTC.
 */

import { DAY } from "@holdfast/protocol";

const OFFSET = /GMT(?:([+-])(\d\d):(\d\d)(?::(\d\d))?)?$/;

/** Formatters, cached by lowercase zone name. Creating one takes a hundred times as long as using it. */
const formats = new Map<string, Intl.DateTimeFormat>();

export class TimeZone {
  readonly #format: Intl.DateTimeFormat | undefined;

  /** Throws a `RangeError` if the zone is unknown on this machine. */
  constructor(name: string) {
    const key = name.toLowerCase();
    if (key === "utc") return;
    this.#format =
      formats.get(key) ?? new Intl.DateTimeFormat("en-US", { timeZone: name, timeZoneName: "longOffset" });
    formats.set(key, this.#format);
  }

  /** Returns how far the zone is ahead of UTC at this instant, in milliseconds. */
  offsetAt(instant: number): number {
    if (this.#format === undefined) return 0;
    const [, sign, hours = 0, minutes = 0, seconds = 0] = OFFSET.exec(this.#format.format(instant)) ?? [];
    return (sign === "-" ? -1_000 : 1_000) * (Number(hours) * 3_600 + Number(minutes) * 60 + Number(seconds));
  }

  /** Returns the instant at which the offset changes. It must change exactly once between `from` and `to`. */
  changeBetween(from: number, to: number): number {
    const before = this.offsetAt(from);
    let [low, high] = [from, to];
    while (high - low > 1) {
      const middle = Math.floor((low + high) / 2);
      if (this.offsetAt(middle) === before) low = middle;
      else high = middle;
    }
    return high;
  }

  /** Returns the instants that have this wall time, in ascending order: none if it is skipped, and two if it is repeated. */
  instantsOf(wall: number): number[] {
    const [before, after] = [this.offsetAt(wall - DAY), this.offsetAt(wall + DAY)];
    if (before === after) return [wall - before];
    return [before, after]
      .filter((offset) => this.offsetAt(wall - offset) === offset)
      .map((offset) => wall - offset);
  }

  /** Returns the first instant at which the zone's clocks reach or pass this wall time. */
  firstReaching(wall: number): number {
    return this.instantsOf(wall)[0] ?? this.changeBetween(wall - DAY, wall + DAY);
  }
}

export function isTimeZone(name: string): boolean {
  try {
    return Number.isFinite(new TimeZone(name).offsetAt(0));
  } catch {
    return false;
  }
}

/** Time zones. A wall time is what a zone's clocks show, as the milliseconds that the same reading has in UTC. */

import { DAY } from "@holdfast/protocol";

const OFFSET = /GMT(?:([+-])(\d\d):(\d\d)(?::(\d\d))?)?$/;

/** By the name in lower case. Making one takes a hundred times as long as using it. */
const formats = new Map<string, Intl.DateTimeFormat>();

export class Zone {
  readonly #format: Intl.DateTimeFormat | undefined;

  /** Throws a RangeError if this machine does not know the zone. */
  constructor(name: string) {
    const key = name.toLowerCase();
    if (key === "utc") return;
    this.#format =
      formats.get(key) ?? new Intl.DateTimeFormat("en-US", { timeZone: name, timeZoneName: "longOffset" });
    formats.set(key, this.#format);
  }

  /** How far its clocks are ahead of UTC at this instant, ms. */
  offsetAt(instant: number): number {
    if (this.#format === undefined) return 0;
    const [, sign, hours = 0, minutes = 0, seconds = 0] = OFFSET.exec(this.#format.format(instant)) ?? [];
    return (sign === "-" ? -1_000 : 1_000) * (Number(hours) * 3_600 + Number(minutes) * 60 + Number(seconds));
  }

  /** The instant at which the offset changes. It must change once between the two. */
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

  /** The instants at which its clocks show this: none if they jump over it, two if they are set back. Ascending. */
  instantsOf(wall: number): number[] {
    const [before, after] = [this.offsetAt(wall - DAY), this.offsetAt(wall + DAY)];
    if (before === after) return [wall - before];
    return [before, after]
      .filter((offset) => this.offsetAt(wall - offset) === offset)
      .map((offset) => wall - offset);
  }

  /** The first instant at which its clocks show this or more. */
  firstReaching(wall: number): number {
    return this.instantsOf(wall)[0] ?? this.changeBetween(wall - DAY, wall + DAY);
  }
}

/** True if this machine knows the zone. */
export function isZone(name: string): boolean {
  try {
    return Number.isFinite(new Zone(name).offsetAt(0));
  } catch {
    return false;
  }
}

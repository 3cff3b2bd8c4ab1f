import { DAY, HOUR, MINUTE, SECOND } from "@holdfast/protocol";

import { formatDay, formatTimeOfDay } from "../text/format-time.ts";
import { ceilToNiceDuration } from "./axis-ticks.ts";

export type TimeTick = { readonly time: number; readonly label: string };

/** Returns the round times of the browser's time zone in a range, which they divide into at most `stepsMax` steps. */
export function timeTicks(from: number, to: number, stepsMax: number): readonly TimeTick[] {
  const stepMs = ceilToNiceDuration(Math.max(SECOND, (to - from) / stepsMax));
  const offsetMs = new Date(from).getTimezoneOffset() * MINUTE;
  const ticks: TimeTick[] = [];
  for (let local = Math.ceil((from - offsetMs) / stepMs) * stepMs; ; local += stepMs) {
    // Long steps follow the clock when daylight saving time starts or ends. Short steps remain round without that.
    const time = stepMs > HOUR ? new Date(1970, 0, 1, 0, 0, 0, local).getTime() : local + offsetMs;
    if (!(time <= to)) return ticks;
    const clock = formatTimeOfDay(time, stepMs < MINUTE);
    ticks.push({ time, label: stepMs >= DAY || clock === "00:00" ? formatDay(time) : clock });
  }
}

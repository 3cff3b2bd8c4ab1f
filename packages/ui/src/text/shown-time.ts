/** Formats durations and timestamps for display. */

import { DAY, HOUR, MINUTE, SECOND } from "@holdfast/protocol";

const UNITS = [
  ["d", DAY],
  ["h", HOUR],
  ["min", MINUTE],
  ["s", SECOND],
] as const;
const TENTHS_BELOW = 10 * SECOND;
const MONTHS = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];

/** Formats a duration with at most two units, rounded down: "118 ms", "1.2 s", "5 h 12 min", "2 d 4 h". */
export function shownDuration(given: number): string {
  const ms = Math.max(0, Math.floor(given));
  if (ms < SECOND) return `${ms} ms`;
  if (ms < TENTHS_BELOW) return `${Math.floor(ms / 100) / 10} s`;
  const first = UNITS.findIndex(([, size]) => ms >= size);
  const [[unit, size] = UNITS[3], next] = UNITS.slice(first);
  const rest = next === undefined ? 0 : Math.floor((ms % size) / next[1]);
  return `${Math.floor(ms / size)} ${unit}${rest === 0 || next === undefined ? "" : ` ${rest} ${next[0]}`}`;
}

/**
 * Formats a time in the browser's time zone: "14:32:20" today, "19 Dec 14:32" on another day, and "2025-12-19 14:32" in
 * another year.
 */
export function shownMoment(time: number, now: number): string {
  const date = new Date(time);
  const today = new Date(now);
  const two = (number: number): string => String(number).padStart(2, "0");
  const clock = `${two(date.getHours())}:${two(date.getMinutes())}`;
  if (date.getFullYear() !== today.getFullYear())
    return `${date.getFullYear()}-${two(date.getMonth() + 1)}-${two(date.getDate())} ${clock}`;
  if (date.toDateString() !== today.toDateString())
    return `${date.getDate()} ${MONTHS[date.getMonth()]} ${clock}`;
  return `${clock}:${two(date.getSeconds())}`;
}

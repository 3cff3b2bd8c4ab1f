import { formatDuration, MINUTE, SECOND } from "@holdfast/protocol";

const FRACTIONS_BELOW = 10;
const TENTHS_BELOW = 10 * SECOND;
const MONTHS = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];

/**
 * Formats a duration with at most two units, in the notation of the server's messages: "0.25ms", "118ms", "1.2s", "5h 12m".
 * From one second on, the duration is rounded down.
 */
export function formatElapsed(provided: number): string {
  if (provided < FRACTIONS_BELOW) return `${Number(Math.max(0, provided).toPrecision(2))}ms`;
  const ms = Math.round(provided);
  if (ms < SECOND) return `${ms}ms`;
  if (ms < TENTHS_BELOW) return `${Math.floor(ms / 100) / 10}s`;
  return formatDuration(ms - (ms % SECOND), 2);
}

/** Formats an age in one unit, rounded down: "under 1m", "12m", "5h" or "3d". */
export function formatAge(ms: number): string {
  return ms < MINUTE ? "under 1m" : formatDuration(ms, 1);
}

const twoDigits = (number: number): string => String(number).padStart(2, "0");

/** Formats the time of day in the browser's time zone: "14:32" or "14:32:20". */
export function formatTimeOfDay(time: number, withSeconds: boolean): string {
  const date = new Date(time);
  return `${twoDigits(date.getHours())}:${twoDigits(date.getMinutes())}${withSeconds ? `:${twoDigits(date.getSeconds())}` : ""}`;
}

/** Formats a day in the browser's time zone: "19 Dec". */
export function formatDay(time: number): string {
  const date = new Date(time);
  return `${date.getDate()} ${MONTHS[date.getMonth()]}`;
}

function isSameDay(a: number, b: number): boolean {
  return new Date(a).toDateString() === new Date(b).toDateString();
}

/**
 * Formats a time in the browser's time zone: "14:32:20" today, "19 Dec 14:32" on another day, and "2025-12-19 14:32" in
 * another year.
 */
export function formatTime(time: number, now: number): string {
  const date = new Date(time);
  if (date.getFullYear() !== new Date(now).getFullYear())
    return `${date.getFullYear()}-${twoDigits(date.getMonth() + 1)}-${twoDigits(date.getDate())} ${formatTimeOfDay(time, false)}`;
  return isSameDay(time, now)
    ? formatTimeOfDay(time, true)
    : `${formatDay(time)} ${formatTimeOfDay(time, false)}`;
}

/** Formats a time range: "14:30 – 14:35" today, and "19 Dec 14:30 – 14:35" on another day. Seconds appear if they are not zero. */
export function formatTimeRange(from: number, to: number, now: number): string {
  const withSeconds = from % MINUTE !== 0 || to % MINUTE !== 0;
  const withDay = (time: number, isNeeded: boolean): string =>
    `${isNeeded ? `${formatDay(time)} ` : ""}${formatTimeOfDay(time, withSeconds)}`;
  const spansDays = !isSameDay(from, to);
  return `${withDay(from, spansDays || !isSameDay(from, now))} – ${withDay(to, spansDays)}`;
}

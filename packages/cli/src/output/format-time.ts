import { formatDuration, isFarFutureTime } from "@holdfast/protocol";

const SECOND = 1_000;

/**
 * Formats a time relative to now, such as "3m ago" or "in 2d 23h". Returns undefined if `iso` is undefined. Future times are
 * shown more precisely, because the user may be waiting for the event.
 */
export function relativeTime(iso: string | undefined, now: number): string | undefined {
  if (iso === undefined) return undefined;
  const distance = Date.parse(iso) - now;
  if (Number.isNaN(distance)) return iso;
  const seconds = Math.round(Math.abs(distance) / SECOND);
  if (seconds === 0) return "now";
  if (distance > 0) return `in ${formatDuration(seconds * SECOND, 2)}`;
  return `${formatDuration(seconds * SECOND, 1)} ago`;
}

/** Formats a time in both absolute and relative form, such as "2026-11-23T07:41:00.000Z (3m ago)". */
export function formatTimeWithRelative(iso: string | undefined, now: number): string | undefined {
  const relative = relativeTime(iso, now);
  return relative === undefined ? undefined : `${iso} (${relative})`;
}

/** Formats the end of a retention period. */
export function formatRetentionEnd(iso: string | undefined, now: number): string | undefined {
  return isFarFutureTime(iso) ? "no expiry" : formatTimeWithRelative(iso, now);
}

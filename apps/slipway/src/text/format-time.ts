import { formatDuration } from "@holdfast/sdk/v1";

/** Formats a duration as "0.42 s", "12.3 s" or "3 min 5 s". */
export function formatSeconds(ms: number): string {
  const seconds = Math.max(0, ms) / 1_000;
  if (seconds < 10) return `${seconds.toFixed(2)} s`;
  if (seconds < 60) return `${seconds.toFixed(1)} s`;
  return `${Math.floor(seconds / 60)} min ${Math.floor(seconds % 60)} s`;
}

/**
 * Formats a relative time, such as "3m ago" or "in 2d 23h". Future times are shown more precisely, because the user may be
 * waiting for the event.
 */
export function formatRelative(at: number, now: number): string {
  const seconds = Math.round(Math.abs(at - now) / 1_000);
  if (seconds === 0) return "now";
  return at > now ? `in ${formatDuration(seconds * 1_000, 2)}` : `${formatDuration(seconds * 1_000, 1)} ago`;
}

import { parseDuration, parseInstant } from "@holdfast/protocol";

/** Parses a duration ago or a date, and returns an ISO date. */
export function parseTime(value: string, now: number): string | undefined {
  const ago = parseDuration(value);
  if (ago !== undefined) return new Date(now - ago).toISOString();
  const instant = parseInstant(value);
  return instant === undefined ? undefined : new Date(instant).toISOString();
}

/** Formats a time as ISO 8601. Times beyond the range of `Date` become its maximum. */
import { TIME_MAX } from "./clock.ts";

export function toIso(at: number): string {
  return new Date(Math.min(at, TIME_MAX)).toISOString();
}

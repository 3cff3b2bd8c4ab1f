/** Formats numbers with at most three significant digits, for axes, tooltips and counters. */
import { DAY, HOUR, MINUTE, SECOND } from "@holdfast/protocol";

const COMPACT = new Intl.NumberFormat("en-US", { notation: "compact", maximumSignificantDigits: 3 });
const PLAIN = new Intl.NumberFormat("en-US", { maximumSignificantDigits: 3 });

/** Returns text such as "0.25", "812" or "1.05M". */
export function compactNumber(value: number): string {
  return COMPACT.format(value);
}

/** Formats a share from 0 to 1, such as "0.25%". A share is shown as "100%" only if it is exactly 1. */
export function compactPercent(share: number): string {
  if (share > 0 && share < 0.0001) return "<0.01%";
  const percent = share < 1 ? Math.min(share * 100, 99.9) : share * 100;
  return `${PLAIN.format(Math.round(percent * 100) / 100)}%`;
}

/** Each unit is used from the given duration on. */
const UNITS = [
  ["d", DAY, DAY],
  ["h", HOUR, HOUR],
  ["min", MINUTE, MINUTE],
  ["s", SECOND, SECOND - 0.5],
] as const;

/** Formats a duration in one unit, such as "118 ms", "1.5 s" or "2.25 h". */
export function compactDuration(ms: number): string {
  const [unit, size] = UNITS.find(([, , from]) => ms >= from) ?? ["ms", 1];
  return `${PLAIN.format(Math.round((ms / size) * 100) / 100)} ${unit}`;
}

/** Formats an age in whole units, rounded down: "under 1 min", "12 min", "5 h" or "3 d". */
export function compactAge(ms: number): string {
  if (ms < MINUTE) return "under 1 min";
  const [unit, size] = UNITS.find(([, , from]) => ms >= from) ?? UNITS[2];
  return `${Math.floor(ms / size)} ${unit}`;
}

/** Formats numbers with at most three significant digits, for axes, tooltips and counters. */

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

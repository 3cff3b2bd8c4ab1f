/** Formats numbers for display in tables. */

import { spreadOf } from "./ratio.ts";

const MIB = 1024 * 1024;

export function shortNumber(value: number): string {
  if (!Number.isFinite(value)) return "–";
  if (Math.abs(value) >= 100) return Math.round(value).toLocaleString("en-US");
  if (Math.abs(value) >= 10) return value.toFixed(1);
  return value.toFixed(2);
}

/** Formats the median and the range. */
export function spreadText(values: readonly number[]): string {
  const spread = spreadOf(values);
  return spread
    ? `${shortNumber(spread.median)} (${shortNumber(spread.min)}–${shortNumber(spread.max)})`
    : "";
}

export function megabytes(bytes: number): string {
  return `${shortNumber(bytes / MIB)} MiB`;
}

export function ratioText(value: number): string {
  return `${value >= 10 ? value.toFixed(0) : value.toFixed(1)}×`;
}

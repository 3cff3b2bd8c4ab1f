/** The resolutions at which the history is kept, and the choice of a resolution for a read. */

import { DAY, HOUR, MINUTE } from "@holdfast/protocol";

export type MetricsTier = { readonly name: string; readonly stepMs: number; readonly keptMs: number };

export const METRICS_RETENTION_MS: number = 30 * DAY;
/** The finer tiers are kept slightly longer than an hour and a day, because a range starts at a multiple of its step. */
export const LIVE_METRICS_TIER: MetricsTier = { name: "live", stepMs: 10_000, keptMs: 65 * MINUTE };
export const FINE_METRICS_TIER: MetricsTier = { name: "fine", stepMs: 5 * MINUTE, keptMs: 25 * HOUR };
export const COARSE_METRICS_TIER: MetricsTier = { name: "hours", stepMs: HOUR, keptMs: METRICS_RETENTION_MS };

const ROUND_STEPS_MS = [
  ...[10, 20, 30].map((seconds) => seconds * 1_000),
  ...[1, 2, 3, 5, 10, 15, 20, 30].map((minutes) => minutes * MINUTE),
  ...[1, 2, 3, 4, 6, 8, 12].map((hours) => hours * HOUR),
  ...[1, 2, 3, 5, 10, 15].map((days) => days * DAY),
];

export type MetricsTimeRange = {
  readonly from: number;
  /** Exclusive. Without it, the period includes the current time. */
  readonly to?: number | undefined;
  /** The maximum number of intervals, at least 2. */
  readonly points?: number | undefined;
};

/** The intervals start at `from` and at every `stepMs` after it, before `end`. */
export type MetricsTimeGrid = {
  readonly tier: MetricsTier;
  readonly from: number;
  readonly end: number;
  readonly stepMs: number;
};

/**
 * Returns the finest grid that has at most `points` intervals and that one tier covers completely. The live tier is complete
 * only from `liveFrom`.
 */
export function chooseTimeGrid(
  { from, to = Infinity, points = Infinity }: MetricsTimeRange,
  now: number,
  liveFrom: number,
): MetricsTimeGrid {
  const gridAt = (stepMs: number, tier: MetricsTier): MetricsTimeGrid => {
    const end = intervalStart(stepMs, Math.min(to - 1, now)) + stepMs;
    return { tier, from: intervalStart(stepMs, Math.max(0, from)), end, stepMs };
  };
  for (const stepMs of ROUND_STEPS_MS) {
    // The coarsest tier that divides the step has the fewest intervals to read, and reaches back the furthest.
    const tier =
      [COARSE_METRICS_TIER, FINE_METRICS_TIER].find((stored) => stepMs % stored.stepMs === 0) ??
      LIVE_METRICS_TIER;
    const grid = gridAt(stepMs, tier);
    const isCovered =
      tier === COARSE_METRICS_TIER ||
      (grid.from >= now - tier.keptMs && (tier === FINE_METRICS_TIER || grid.from >= liveFrom));
    if (isCovered && grid.end - grid.from <= points * stepMs) return grid;
  }
  return gridAt(METRICS_RETENTION_MS, COARSE_METRICS_TIER);
}

export function intervalStart(stepMs: number, at: number): number {
  return at - (at % stepMs);
}

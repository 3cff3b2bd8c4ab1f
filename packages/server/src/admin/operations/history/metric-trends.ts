/**
 * Detects trends in time series: slowdowns after a release, and the time at which a falling value, such as free disk space,
 * will reach zero.
 */

import type { MetricPoint, MetricSeries } from "@holdfast/protocol";

/**
 * A release counts as a slowdown if the mean duration grows by at least `SLOWER_FACTOR` and `SLOWER_MS`, with at least
 * `VALUES_MIN` values both before and after the release.
 */
const SLOWER_FACTOR = 1.5;
const SLOWER_MS = 50;
const VALUES_MIN = 5;
/** The minimum history that a forecast needs, and its maximum horizon, in ms. */
const SEEN_MS_MIN = 6 * 3_600_000;
const AHEAD_MS_MAX = 365 * 86_400_000;

/** Returns the mean of all values, or undefined if there are too few. */
export function metricMean(
  points: readonly MetricPoint[],
  valuesMin: number = VALUES_MIN,
): number | undefined {
  const count = points.reduce((total, [, one]) => total + one, 0);
  return count < valuesMin ? undefined : points.reduce((total, [, , sum]) => total + sum, 0) / count;
}

/**
 * Returns the first release that caused a slowdown that still persists. `releases` holds the release times in ascending
 * order.
 */
export function findSlowdownRelease(
  points: readonly MetricPoint[],
  releases: readonly number[],
  stepMs: number,
): MetricSeries["slower"] {
  const bounds = [-Infinity, ...releases, Infinity];
  // An interval in which a release occurred has values from before and after the release, so it is excluded from both
  // periods.
  const periods =
    releases.length === 0
      ? []
      : bounds.slice(0, -1).flatMap((since, index) => {
          const mean = metricMean(
            points.filter(([at]) => at >= since && at + stepMs <= (bounds[index + 1] ?? 0)),
          );
          return mean === undefined ? [] : [{ since, mean }];
        });
  for (const [index, { mean: beforeMs }] of periods.entries()) {
    const later = periods.slice(index + 1);
    const [next] = later;
    const limit = Math.max(beforeMs * SLOWER_FACTOR, beforeMs + SLOWER_MS);
    if (next !== undefined && later.every(({ mean }) => mean >= limit))
      return { since: next.since, beforeMs: Math.round(beforeMs), afterMs: Math.round(next.mean) };
  }
  return undefined;
}

/**
 * Forecasts when a level will reach 0 if it keeps falling at the same rate. The slope is the median of the slopes between
 * values that are a quarter of the range apart, so that adding or removing one large file does not skew it.
 */
export function forecastMetricZeroTime(points: readonly MetricPoint[]): number | undefined {
  const levels = points.map(([at, count, sum]) => ({ at, level: sum / count }));
  const [first, last] = [levels[0], levels.at(-1)];
  if (first === undefined || last === undefined || last.at - first.at < SEEN_MS_MIN) return undefined;
  const apart = Math.ceil(levels.length / 4);
  const slopes = levels.slice(apart).map(({ at, level }, index) => {
    const earlier = levels[index] ?? first;
    return (level - earlier.level) / (at - earlier.at);
  });
  const slope = slopes.toSorted((a, b) => a - b)[Math.floor(slopes.length / 2)] ?? 0;
  const leftMs = slope < 0 ? last.level / -slope : Infinity;
  return leftMs > AHEAD_MS_MAX ? undefined : Math.round(last.at + leftMs);
}

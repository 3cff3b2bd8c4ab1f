/** What a person would read from a plot. */

import type { HistoryPoint, HistorySeries } from "@holdfast/protocol";

/** A release has made something slower from this factor and this many ms on, with this many values on each side. */
const SLOWER_FACTOR = 1.5;
const SLOWER_MS = 50;
const VALUES_MIN = 5;
/** A forecast needs this much of the past, and looks this far ahead, ms. */
const SEEN_MS_MIN = 6 * 3_600_000;
const AHEAD_MS_MAX = 365 * 86_400_000;

/** The mean of all values; undefined if they are too few to tell. */
export function meanOf(points: readonly HistoryPoint[], valuesMin: number = VALUES_MIN): number | undefined {
  const count = points.reduce((total, [, one]) => total + one, 0);
  return count < valuesMin ? undefined : points.reduce((total, [, , sum]) => total + sum, 0) / count;
}

/** The first release that made it slower than it still is. `releases`: their times, ascending. */
export function slowerSince(
  points: readonly HistoryPoint[],
  releases: readonly number[],
  stepMs: number,
): HistorySeries["slower"] {
  const bounds = [-Infinity, ...releases, Infinity];
  // An interval with a release in it has values of both sides, and counts for neither.
  const periods =
    releases.length === 0
      ? []
      : bounds.slice(0, -1).flatMap((since, place) => {
          const mean = meanOf(
            points.filter(([at]) => at >= since && at + stepMs <= (bounds[place + 1] ?? 0)),
          );
          return mean === undefined ? [] : [{ since, mean }];
        });
  for (const [place, { mean: beforeMs }] of periods.entries()) {
    const later = periods.slice(place + 1);
    const [next] = later;
    const limit = Math.max(beforeMs * SLOWER_FACTOR, beforeMs + SLOWER_MS);
    if (next !== undefined && later.every(({ mean }) => mean >= limit))
      return { since: next.since, beforeMs: Math.round(beforeMs), afterMs: Math.round(next.mean) };
  }
  return undefined;
}

/**
 * When a level reaches 0 if it goes on falling as it did. The slope is the median of those between values that lie a quarter of
 * the time apart, so that one large file that came or went does not decide it.
 */
export function emptyAt(points: readonly HistoryPoint[]): number | undefined {
  const levels = points.map(([at, count, sum]) => ({ at, level: sum / count }));
  const [first, last] = [levels[0], levels.at(-1)];
  if (first === undefined || last === undefined || last.at - first.at < SEEN_MS_MIN) return undefined;
  const apart = Math.ceil(levels.length / 4);
  const slopes = levels.slice(apart).map(({ at, level }, place) => {
    const earlier = levels[place] ?? first;
    return (level - earlier.level) / (at - earlier.at);
  });
  const slope = slopes.toSorted((a, b) => a - b)[Math.floor(slopes.length / 2)] ?? 0;
  const leftMs = slope < 0 ? last.level / -slope : Infinity;
  return leftMs > AHEAD_MS_MAX ? undefined : Math.round(last.at + leftMs);
}

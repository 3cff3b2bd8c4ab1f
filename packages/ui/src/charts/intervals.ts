/** Converts counts per interval to the values that a chart draws. */
import { HOUR, MINUTE, SECOND } from "@holdfast/protocol";

/** Consecutive intervals in epoch milliseconds. Interval `i` starts at `from + i * stepMs`, and the data ends at `to`. */
export type TimeBuckets = { readonly from: number; readonly to: number; readonly stepMs: number };

/** One value for each interval. A value is undefined if it is unknown. */
export type IntervalValues = ReadonlyArray<number | undefined>;

export function intervalCount({ from, to, stepMs }: TimeBuckets): number {
  return Math.max(1, Math.ceil((to - from) / stepMs));
}

/** Returns the share of the last interval that has not happened yet. It is 0 if the interval is complete. */
export function unelapsedFraction(intervals: TimeBuckets): number {
  const { from, to, stepMs } = intervals;
  return (from + intervalCount(intervals) * stepMs - to) / stepMs;
}

/** Assigns each point to its interval. The values of points in the same interval are added. */
export function bucketPoints(
  intervals: TimeBuckets,
  points: Iterable<readonly [at: number, value: number | undefined, ...unknown[]]>,
): IntervalValues {
  const values = Array.from<number | undefined>({ length: intervalCount(intervals) });
  for (const [at, value] of points) {
    // A point that starts exactly at `to` belongs to no interval yet.
    const index = Math.floor((at - intervals.from) / intervals.stepMs);
    if (value !== undefined && index >= 0 && index < values.length)
      values[index] = (values[index] ?? 0) + value;
  }
  return values;
}

/**
 * Returns a count for each interval. The part of the last interval that has not happened yet is assumed to have the rate of
 * the previous interval, so that steady traffic does not appear to drop.
 */
export function projectedCounts(intervals: TimeBuckets, counts: IntervalValues): readonly number[] {
  const expected = (counts.at(-2) ?? 0) * unelapsedFraction(intervals);
  return counts.map((count = 0, index) => (index === counts.length - 1 ? count + expected : count));
}

export function seriesTotal(values: IntervalValues): number {
  return values.reduce<number>((total, value = 0) => total + value, 0);
}

/** Divides each part by its whole. The share is unknown in an interval whose whole is zero. */
export function toRatios(parts: IntervalValues, wholes: IntervalValues): IntervalValues {
  return wholes.map((whole = 0, index) => (whole === 0 ? undefined : (parts[index] ?? 0) / whole));
}

export type ChartRateUnit = { readonly name: string; readonly symbol: string; readonly ms: number };

const PER_HOUR: ChartRateUnit = { name: "hour", symbol: "h", ms: HOUR };
const RATE_UNITS: readonly ChartRateUnit[] = [
  { name: "second", symbol: "s", ms: SECOND },
  { name: "minute", symbol: "min", ms: MINUTE },
];

/** Returns the shortest unit of time in which at least one event happens on average, up to an hour. */
export function chooseRateUnit({ from, to }: TimeBuckets, total: number): ChartRateUnit {
  return RATE_UNITS.find(({ ms }) => total * ms >= to - from) ?? PER_HOUR;
}

export function toRates(intervals: TimeBuckets, counts: IntervalValues, unit: ChartRateUnit): IntervalValues {
  return projectedCounts(intervals, counts).map((count) => (count * unit.ms) / intervals.stepMs);
}

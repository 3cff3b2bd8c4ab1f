/** Merges intervals into the series of one read. */

import type { MetricPoint, LatencyQuantiles, MetricSeries } from "@holdfast/protocol";

import { DurationBuckets, bucketPercentile } from "../../../base/index.ts";
import type { SeriesName, StoredMetricsInterval } from "./metrics-interval.ts";
import { intervalStart } from "./metrics-resolution-tiers.ts";

export type QueriedSeries = {
  readonly name: SeriesName;
  readonly points: readonly MetricPoint[];
  readonly quantiles?: readonly LatencyQuantiles[];
  readonly overall?: MetricSeries["overall"];
};

/** Returns the name under which a stored series is read, or undefined to skip it. Series with the same name are merged. */
export type MetricSeriesSelector = (name: SeriesName) => SeriesName | undefined;

type PartialSeries = {
  readonly name: SeriesName;
  readonly points: Array<[at: number, count: number, sum: number]>;
  readonly quantiles: LatencyQuantiles[];
  /** The histogram of the last point. Earlier points keep only their quantiles. */
  buckets?: DurationBuckets;
  /** The histogram of all points except the last. */
  total?: DurationBuckets;
};

export class TimeSeriesReader {
  readonly #stepMs: number;
  readonly #select: MetricSeriesSelector;
  readonly #series = new Map<string, PartialSeries>();

  constructor(stepMs: number, select: MetricSeriesSelector) {
    this.#stepMs = stepMs;
    this.#select = select;
  }

  /** Call with the oldest interval first. */
  add(intervalAt: number, interval: StoredMetricsInterval): void {
    const at = intervalStart(this.#stepMs, intervalAt);
    for (const [index, [stored, count, sum]] of interval.series.entries()) {
      const name = this.#select(stored);
      if (name === undefined) continue;
      const series = this.#seriesOf(name);
      const last = series.points.at(-1);
      if (last !== undefined && last[0] >= at) {
        last[1] += count;
        last[2] += sum;
      } else {
        completePoint(series);
        series.points.push([at, count, sum]);
      }
      const buckets = interval.buckets?.[index];
      if (buckets !== undefined && buckets.length > 0)
        (series.buckets ??= new DurationBuckets()).merge(buckets);
    }
  }

  finish(): QueriedSeries[] {
    return Array.from(this.#series.values(), (series) => {
      completePoint(series);
      const { name, points, quantiles, total } = series;
      if (total === undefined) return { name, points };
      const counts = total.take();
      return {
        name,
        points,
        quantiles,
        overall: { p50: bucketPercentile(counts, 50), p99: bucketPercentile(counts, 99) },
      };
    });
  }

  #seriesOf(name: SeriesName): PartialSeries {
    const key = JSON.stringify(name);
    let series = this.#series.get(key);
    if (series === undefined) this.#series.set(key, (series = { name, points: [], quantiles: [] }));
    return series;
  }
}

function completePoint(series: PartialSeries): void {
  const { points, quantiles, buckets } = series;
  const [last, counts] = [points.at(-1), buckets?.take()];
  if (last === undefined || counts === undefined || counts.length === 0) return;
  quantiles.push([last[0], bucketPercentile(counts, 50), bucketPercentile(counts, 99)]);
  (series.total ??= new DurationBuckets()).merge(counts);
}

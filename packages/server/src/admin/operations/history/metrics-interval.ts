/** The values of all series in one interval, and their stored format. */

import type { MetricSeriesKind } from "@holdfast/protocol";

import {
  type HistogramBins,
  mergeBuckets,
  OVERFLOW_LABEL,
  shape,
  type ShapeCheck,
  DocumentCodec,
} from "../../../base/index.ts";

/** The segments of a series name, from general to specific. The first segment is the kind. */
export type SeriesName = readonly string[];
type Value = readonly [name: SeriesName, count: number, sum: number];

export type StoredMetricsInterval = {
  readonly series: readonly Value[];
  /** The histogram of each series, by position. Absent if no series has one. */
  readonly buckets?: readonly HistogramBins[] | undefined;
};

/** Avoids the allocations of nested shapes, because one read validates up to 720 intervals. */
function arrayOf<T>(isItem: (item: unknown) => item is T): ShapeCheck<readonly T[]> {
  return (value) => (Array.isArray(value) && value.every(isItem) ? undefined : "");
}

function isValue(item: unknown): item is Value {
  if (!Array.isArray(item) || item.length !== 3 || !Array.isArray(item[0])) return false;
  return (
    typeof item[1] === "number" &&
    typeof item[2] === "number" &&
    item[0].every((part) => typeof part === "string")
  );
}

function isBuckets(item: unknown): item is HistogramBins {
  return Array.isArray(item) && item.every((count) => Number.isSafeInteger(count) && count >= 0);
}

export const METRICS_INTERVAL_DOCUMENT: DocumentCodec<StoredMetricsInterval> = new DocumentCodec({
  name: "history interval",
  shape: shape.object<StoredMetricsInterval>({
    series: arrayOf(isValue),
    buckets: shape.optional(arrayOf(isBuckets)),
  }),
  upgrades: [
    (entries: Array<[name: string, numbers: unknown[]]>) => ({
      series: entries.map(([name, [count, sum]]) => [JSON.parse(name) as unknown, count, sum]),
    }),
  ],
});

/** The kinds that are named `[kind, service, handler]` and can be summed across handlers. */
export const SUMMABLE_METRIC_KINDS: ReadonlySet<string> = new Set<MetricSeriesKind>([
  "calls",
  "failed",
  "retries",
  "duration",
  "backlog",
]);
/** The maximum number of series of the summed kinds. Further series are added to `OVERFLOW_LABEL`, so that totals stay exact. */
const SUMMED_MAX = 2_000;
/** The maximum number of series of all other kinds. The series that were added first are kept. */
const DETAILS_MAX = 1_000;

export const EMPTY_HISTOGRAM: HistogramBins = [];

export class MetricsInterval {
  /** Keyed by the JSON of the series name. */
  readonly #series = new Map<
    string,
    { name: SeriesName; count: number; sum: number; buckets: HistogramBins }
  >();
  #summed = 0;

  add(name: SeriesName, count: number, sum: number, buckets: HistogramBins): void {
    const key = JSON.stringify(name);
    const known = this.#series.get(key);
    if (known !== undefined) {
      known.count += count;
      known.sum += sum;
      known.buckets = mergeBuckets(known.buckets, buckets);
      return;
    }
    const [kind = "", service] = name;
    if (SUMMABLE_METRIC_KINDS.has(kind)) {
      if (this.#summed >= SUMMED_MAX && service !== OVERFLOW_LABEL)
        return this.add([kind, OVERFLOW_LABEL, OVERFLOW_LABEL], count, sum, buckets);
      this.#summed += 1;
    } else if (this.#series.size - this.#summed >= DETAILS_MAX) return;
    this.#series.set(key, { name, count, sum, buckets });
  }

  merge({ series, buckets }: StoredMetricsInterval): this {
    for (const [index, [name, count, sum]] of series.entries())
      this.add(name, count, sum, buckets?.[index] ?? EMPTY_HISTOGRAM);
    return this;
  }

  stored(): StoredMetricsInterval {
    const all = [...this.#series.values()];
    const length = all.findLastIndex(({ buckets }) => buckets.length > 0) + 1;
    return {
      series: all.map(({ name, count, sum }) => [name, count, sum]),
      buckets: length === 0 ? undefined : all.slice(0, length).map(({ buckets }) => buckets),
    };
  }
}

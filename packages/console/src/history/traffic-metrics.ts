/** Derives throughput, failures, latency and backlog from the history of the server, a service or a handler. */
import type { MetricSeries, MetricSeriesKind } from "@holdfast/protocol";
import { seriesTotal, bucketPoints, type TimeBuckets, type IntervalValues } from "@holdfast/ui";

export const TRAFFIC_SERIES = [
  "calls",
  "failed",
  "retries",
  "duration",
  "backlog",
] as const satisfies MetricSeriesKind[];

export type CallTrafficSeries = {
  readonly received: IntervalValues;
  readonly completed: IntervalValues;
  /** The invocations that completed with a failure. */
  readonly failed: IntervalValues;
  readonly retried: IntervalValues;
  /** `completed` plus `retried`. Failure rates are shares of this count. */
  readonly outcomes: IntervalValues;
  /** `failed` plus `retried`. */
  readonly failures: IntervalValues;
  /** The failure rate of the whole range. Undefined if there was no outcome. */
  readonly failureRate: number | undefined;
  readonly backlog: IntervalValues;
  /** The current backlog, or the mean of the last interval if the range has ended. */
  readonly lastBacklog: number;
  readonly duration: MetricSeries | undefined;
};

/** `series` must have at most one series of each kind. */
export function computeCallRates(intervals: TimeBuckets, series: readonly MetricSeries[]): CallTrafficSeries {
  const find = (kind: MetricSeriesKind): MetricSeries | undefined =>
    series.find((each) => each.kind === kind);
  const counts = (...kinds: MetricSeriesKind[]): IntervalValues =>
    bucketPoints(
      intervals,
      kinds.flatMap((kind) => find(kind)?.points ?? []),
    );
  const [outcomes, failures] = [counts("duration", "retries"), counts("failed", "retries")];
  const backlog = intervalMeans(intervals, find("backlog")).map((level = 0) => level);
  return {
    received: counts("calls"),
    completed: counts("duration"),
    failed: counts("failed"),
    retried: counts("retries"),
    outcomes,
    failures,
    failureRate: seriesTotal(outcomes) === 0 ? undefined : seriesTotal(failures) / seriesTotal(outcomes),
    backlog,
    lastBacklog: find("backlog")?.current ?? Math.round(backlog.at(-1) ?? 0),
    duration: find("duration"),
  };
}

export function intervalMeans(intervals: TimeBuckets, series: MetricSeries | undefined): IntervalValues {
  return bucketPoints(intervals, series?.points.map(([at, count, sum]) => [at, sum / count]) ?? []);
}

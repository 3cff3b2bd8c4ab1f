/** The server's historical metrics, for charts. Times are in epoch milliseconds. */

/** One interval, starting at `at`, with the count and the sum of its values. */
export type MetricPoint = readonly [at: number, count: number, sum: number];

/** The median and the 99th percentile of the durations in the interval that starts at `at`, in milliseconds. */
export type LatencyQuantiles = readonly [at: number, p50: number, p99: number];

/**
 * The kinds of series:
 * - Counts only: "calls" (accepted calls), "failed" (calls that completed with a failure) and "retries" (non-terminal
 *   failures).
 * - In milliseconds: "duration" (of calls) and "step" (of each step).
 * - "queue": the length of a key's queue.
 * - "backlog": the number of invocations that are queued, ready or backing off. A point has the number of samples and their
 *   sum, and an interval without a point means zero. This kind is returned only if `kinds` includes it.
 * - In bytes: "disk-free" and "disk-used".
 */
export const METRIC_SERIES_KINDS = [
  "calls",
  "failed",
  "retries",
  "duration",
  "step",
  "queue",
  "disk-free",
  "disk-used",
  "backlog",
] as const;

export type MetricSeriesKind = (typeof METRIC_SERIES_KINDS)[number];

export type MetricSeries = {
  readonly kind: MetricSeriesKind;
  readonly service?: string;
  readonly handler?: string;
  readonly step?: string;
  readonly key?: string;
  readonly scope?: string;
  /** Oldest first. Intervals without activity have no point. */
  readonly points: readonly MetricPoint[];
  /** For "duration", oldest first and accurate to 5%. Intervals that earlier versions recorded have no entry. */
  readonly quantiles?: readonly LatencyQuantiles[];
  /** For "backlog", the value at `now`. Absent if the period has ended. */
  readonly current?: number;
  /** The percentiles of the whole period. Present if `quantiles` is. */
  readonly overall?: { readonly p50: number; readonly p99: number };
  /**
   * Set if durations have increased significantly since a release. Contains the time of the release, and the mean duration
   * before and after it.
   */
  readonly slower?: { readonly since: number; readonly beforeMs: number; readonly afterMs: number };
  /** For "disk-free", the projected time at which the disk will be full if the trend in this period continues. */
  readonly emptyAt?: number;
};

/**
 * A point in time at which a service's new calls were routed to a release, by a registration or a rollback. `name` is absent
 * if release 0.3 recorded the entry and the release is no longer known.
 */
export type ReleaseMarker = {
  readonly at: number;
  readonly service: string;
  readonly deployment: string;
  readonly name?: string;
};

export type MetricsResponse = {
  /** The start of the first interval. Interval `i` starts at `from + i * stepMs`. */
  readonly from: number;
  /** The end of the data. It equals `now` if the last interval is unfinished. */
  readonly to: number;
  /** The time at which this server began to record. If its predecessor crashed, up to five minutes before it are missing. */
  readonly startedAt: number;
  /** The server's time. */
  readonly now: number;
  /** Length of an interval. */
  readonly stepMs: number;
  readonly series: readonly MetricSeries[];
  readonly releases: readonly ReleaseMarker[];
};

export type MetricsFilter = {
  /** The period to return, as a duration of up to "30d". Defaults to "24h". */
  readonly last?: string;
  /** The start of the period, as an alternative to `last`. */
  readonly from?: number;
  /** The end of the period, exclusive. Requires `from`, and defaults to the current time. */
  readonly to?: number;
  /** The maximum number of intervals, at least 2. By default, the server uses the finest step that covers the period. */
  readonly points?: number;
  /** Defaults to all kinds except "backlog". */
  readonly kinds?: readonly MetricSeriesKind[];
  readonly service?: string;
  readonly handler?: string;
  readonly key?: string;
  /**
   * The level at which "calls", "failed", "retries", "duration" and "backlog" are merged. Merged series have only the
   * remaining labels. Defaults to "handler".
   */
  readonly by?: "handler" | "service" | "server";
};

/** The server's historical metrics, for charts. Times are in epoch milliseconds. */

/** One interval, starting at `at`, with the count and the sum of its values. */
export type HistoryPoint = readonly [at: number, count: number, sum: number];

/**
 * The kinds of series:
 * - Counts only: "calls" (accepted calls), "failed" (calls that completed with a failure) and "retries" (non-terminal
 *   failures).
 * - In milliseconds: "duration" (of calls) and "step" (of each step).
 * - "queue": the length of a key's queue.
 * - In bytes: "disk-free" and "disk-used".
 */
export const SERIES_KINDS = [
  "calls",
  "failed",
  "retries",
  "duration",
  "step",
  "queue",
  "disk-free",
  "disk-used",
] as const;

export type SeriesKind = (typeof SERIES_KINDS)[number];

export type HistorySeries = {
  readonly kind: SeriesKind;
  readonly service?: string;
  readonly handler?: string;
  readonly step?: string;
  readonly key?: string;
  readonly scope?: string;
  /** Oldest first. Intervals without activity have no point. */
  readonly points: readonly HistoryPoint[];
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
 * in entries recorded by version 0.1.0.
 */
export type Release = {
  readonly at: number;
  readonly service: string;
  readonly deployment: string;
  readonly name?: string;
};

export type HistoryInfo = {
  readonly from: number;
  readonly to: number;
  /** Length of an interval. */
  readonly stepMs: number;
  readonly series: readonly HistorySeries[];
  readonly releases: readonly Release[];
};

export type HistoryFilter = {
  /** The period to return, as a duration of up to "30d". Defaults to "24h". */
  readonly last?: string;
  readonly kinds?: readonly SeriesKind[];
  readonly service?: string;
  readonly key?: string;
};

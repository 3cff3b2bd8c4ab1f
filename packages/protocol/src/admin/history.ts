/** What the server remembers of its own past, for plots. Times are milliseconds since the Unix epoch. */

/** The values of one interval, from `at` on: how many there were, and their sum. */
export type HistoryPoint = readonly [at: number, count: number, sum: number];

/**
 * Only counted: "calls" that were accepted, "failed" ones that ended so, and "retries", the executions that failed and were not the
 * end. In ms: the "duration" of calls and that of each "step". The length of a key's "queue". In bytes: "disk-free" and "disk-used".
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
  /** The oldest first. An interval in which nothing happened has none. */
  readonly points: readonly HistoryPoint[];
  /** The release since which it takes clearly longer, with the means before and after it. */
  readonly slower?: { readonly since: number; readonly beforeMs: number; readonly afterMs: number };
  /** For "disk-free": when nothing is left, if it goes on as in this time. */
  readonly emptyAt?: number;
};

/** New calls of a service began to go to this deployment. A rollback counts too. `name` is absent for times that release 0.1.0 recorded. */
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
  /** A duration, up to "30d". Default "24h". */
  readonly last?: string;
  readonly kinds?: readonly SeriesKind[];
  readonly service?: string;
  readonly key?: string;
};

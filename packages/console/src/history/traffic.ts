/** Derives throughput, failures, latency and backlog from the history of the server, a service or a handler. */
import type { HistorySeries, SeriesKind } from "@holdfast/protocol";
import { totalOf, valuesOf, type Intervals, type Values } from "@holdfast/ui";

export const TRAFFIC_KINDS = [
  "calls",
  "failed",
  "retries",
  "duration",
  "backlog",
] as const satisfies SeriesKind[];

export type Traffic = {
  readonly received: Values;
  readonly completed: Values;
  /** The invocations that completed with a failure. */
  readonly failed: Values;
  /** The attempts that failed and are retried. */
  readonly retried: Values;
  /** `completed` plus `retried`. Failure rates are shares of this count. */
  readonly outcomes: Values;
  /** `failed` plus `retried`. */
  readonly failures: Values;
  /** The failure rate of the whole range. Undefined if there was no outcome. */
  readonly failureRate: number | undefined;
  readonly backlog: Values;
  /** The current backlog, or the mean of the last interval if the range has ended. */
  readonly lastBacklog: number;
  readonly duration: HistorySeries | undefined;
};

/** `series` must have at most one series of each kind. */
export function trafficOf(intervals: Intervals, series: readonly HistorySeries[]): Traffic {
  const find = (kind: SeriesKind): HistorySeries | undefined => series.find((each) => each.kind === kind);
  const counts = (...kinds: SeriesKind[]): Values =>
    valuesOf(
      intervals,
      kinds.flatMap((kind) => find(kind)?.points ?? []),
    );
  const [outcomes, failures] = [counts("duration", "retries"), counts("failed", "retries")];
  const backlog = meansOf(intervals, find("backlog")).map((level = 0) => level);
  return {
    received: counts("calls"),
    completed: counts("duration"),
    failed: counts("failed"),
    retried: counts("retries"),
    outcomes,
    failures,
    failureRate: totalOf(outcomes) === 0 ? undefined : totalOf(failures) / totalOf(outcomes),
    backlog,
    lastBacklog: find("backlog")?.current ?? Math.round(backlog.at(-1) ?? 0),
    duration: find("duration"),
  };
}

export function meansOf(intervals: Intervals, series: HistorySeries | undefined): Values {
  return valuesOf(intervals, series?.points.map(([at, count, sum]) => [at, sum / count]) ?? []);
}

/** Translates between the labels of the `/history` API and the names of stored series. */

import {
  METRIC_SERIES_KINDS,
  type MetricsFilter,
  type MetricPoint,
  type MetricSeries,
  type ReleaseMarker,
  type MetricSeriesKind,
} from "@holdfast/protocol";

import { OVERFLOW_LABEL } from "../../../base/index.ts";
import { forecastMetricZeroTime, findSlowdownRelease } from "./metric-trends.ts";
import { SUMMABLE_METRIC_KINDS } from "./metrics-interval.ts";
import { LIVE_METRICS_TIER, type MetricsTimeRange } from "./metrics-resolution-tiers.ts";
import type { MetricSeriesSelector, QueriedSeries } from "./time-series-reader.ts";
import type { TimeSeriesQueryResult } from "./time-series-store.ts";

/** The number of characters of a key or step name that are used to distinguish series. */
export const SERIES_NAME_LENGTH_MAX = 200;
/** Programs that predate "backlog" do not expect it, so a request must ask for it. */
const DEFAULT_KINDS = METRIC_SERIES_KINDS.filter((kind) => kind !== "backlog");

export type MetricsQuery = ({ readonly lastMs: number } | Pick<MetricsTimeRange, "from" | "to">) & {
  readonly [Name in "kinds" | "service" | "handler" | "key" | "by" | "points"]?:
    | MetricsFilter[Name]
    | undefined;
};

export function historySeriesFilter({
  kinds = DEFAULT_KINDS,
  service,
  handler,
  key,
  by,
}: MetricsQuery): MetricSeriesSelector {
  const shortKey = key?.slice(0, SERIES_NAME_LENGTH_MAX);
  return (name) => {
    const [kind = "", of = "", second] = name;
    if (!kinds.includes(kind as MetricSeriesKind) || (service !== undefined && of !== service))
      return undefined;
    if (shortKey !== undefined && (kind !== "queue" || second !== shortKey)) return undefined;
    if (handler !== undefined && (kind === "queue" || second !== handler)) return undefined;
    if (!SUMMABLE_METRIC_KINDS.has(kind)) return name;
    if (by === "server") return [kind];
    if (by === "service") return [kind, of];
    // As in `/metrics`, the handlers without their own series share one series.
    return second === OVERFLOW_LABEL && service === undefined ? [kind, OVERFLOW_LABEL, OVERFLOW_LABEL] : name;
  };
}

export function toApiSeries(
  { name, points, quantiles, overall }: QueriedSeries,
  releases: readonly ReleaseMarker[],
  range: Omit<TimeSeriesQueryResult, "series">,
): MetricSeries {
  const [kind, service, second, third] = name as readonly [MetricSeriesKind, ...string[]];
  if (kind === "disk-free") {
    const at = forecastMetricZeroTime(points);
    return { kind, points, ...(at === undefined ? {} : { emptyAt: at }) };
  }
  const labels = { kind, ...(service !== undefined && { service }) };
  if (kind === "queue") return { ...labels, key: second ?? "", ...(third ? { scope: third } : {}), points };
  const series = {
    ...labels,
    ...(second !== undefined && { handler: second }),
    ...(third !== undefined && { step: third }),
    points: kind === "backlog" ? withAllSamples(points, range) : points,
    ...(quantiles && { quantiles }),
    ...(overall && { overall }),
  };
  if (kind !== "step" && kind !== "duration") return series;
  const times = releases.flatMap((release) => (release.service === service ? [release.at] : []));
  const slower = findSlowdownRelease(points, times, range.stepMs);
  return slower === undefined ? series : { ...series, slower };
}

/**
 * Sets each count to the number of sampling times in the interval. Samples of zero are not stored, and merged handlers share
 * their sampling times, so the stored count would give a wrong mean.
 */
function withAllSamples(
  points: readonly MetricPoint[],
  { now, stepMs }: Omit<TimeSeriesQueryResult, "series">,
): MetricPoint[] {
  return points.map(([at, , sum]) => {
    const elapsed = Math.floor(Math.max(0, now - at) / LIVE_METRICS_TIER.stepMs) + 1;
    return [at, Math.min(stepMs / LIVE_METRICS_TIER.stepMs, elapsed), sum];
  });
}

import { HOUR, formatBytes, type MetricsResponse, type MetricSeries } from "@holdfast/protocol";
import {
  ChartGroup,
  ChartPlaceholders,
  compactNumber,
  formatElapsed,
  type ChartMarker,
  type ChartSpec,
  type TimeRange,
} from "@holdfast/ui";
import type { JSX } from "preact";

import { MetricsErrorMessage } from "./metrics-error.tsx";
import { intervalMeans } from "./traffic-metrics.ts";
import { useMetrics } from "./use-metrics.ts";

type DiskProps = {
  readonly range: TimeRange;
  readonly freeBytes?: number;
  readonly markers?: readonly ChartMarker[];
};

type QueueProps = {
  readonly range: TimeRange;
  readonly service: string;
  readonly name: string;
  readonly scope?: string | undefined;
};

export function QueueChart({ service, name, scope, range }: QueueProps): JSX.Element {
  const { value: history, error } = useMetrics(range, { service, key: name, kinds: ["queue"] });
  if (history === undefined)
    return error === undefined ? <ChartPlaceholders count={1} /> : <MetricsErrorMessage error={error} />;
  const means = intervalMeans(
    history,
    history.series.find((one) => one.scope === scope),
  );
  // The server samples only the keys that have a queue. The last interval may not have been sampled yet.
  const values = means.map((mean, index) => mean ?? (index === means.length - 1 ? undefined : 0));
  const chart: ChartSpec = {
    title: "Queue length",
    quantity: "count",
    figure: compactNumber(Math.round(Math.max(...means.map((mean = 0) => mean)))),
    caption: "highest average",
    lines: [{ name: "Waiting", color: "blue", values, isFilled: true }],
  };
  return (
    <>
      <MetricsErrorMessage error={error} />
      <ChartGroup charts={[chart]} intervals={history} />
    </>
  );
}

const FORECAST_AFTER_MS = 7 * HOUR;

export function DiskChart({ range, freeBytes, markers = [] }: DiskProps): JSX.Element {
  const { value: history, error } = useMetrics(range, { kinds: ["disk-free"] });
  if (history === undefined)
    return error === undefined ? <ChartPlaceholders count={1} /> : <MetricsErrorMessage error={error} />;
  const [series] = history.series;
  // The server samples the disk once an hour, so a value holds until the next sample.
  let latest: number | undefined;
  const values = intervalMeans(history, series).map((mean) => (latest = mean ?? latest));
  const free = history.to < history.now ? latest : (freeBytes ?? latest);
  const chart: ChartSpec = {
    title: "Free disk space",
    quantity: "bytes",
    figure: free === undefined ? "–" : formatBytes(Math.round(free)),
    caption: forecastText(history, series),
    lines: [{ name: "Free", color: "blue", values, isFilled: true }],
  };
  return (
    <>
      <MetricsErrorMessage error={error} />
      <ChartGroup charts={[chart]} intervals={history} markers={markers} />
    </>
  );
}

function forecastText({ to, now }: MetricsResponse, series: MetricSeries | undefined): string {
  if (to < now) return "at the end of the range";
  if (series?.emptyAt !== undefined)
    return `At this rate, the disk will be full in ${formatElapsed(series.emptyAt - now)}.`;
  const times = series?.points.map(([at]) => at) ?? [];
  return (times.at(-1) ?? 0) - (times[0] ?? 0) >= FORECAST_AFTER_MS
    ? "At this rate, the disk will not fill up within a year."
    : "There is not enough data for a forecast yet.";
}

/** The charts of throughput, failure rate, latency and backlog. Each chart links to the invocations of its time range. */
import type { MetricsResponse } from "@holdfast/protocol";
import {
  ChartGroup,
  ChartPlaceholders,
  compactNumber,
  compactPercent,
  failureRateColor,
  hrefTo,
  timeRangeToQuery,
  toRates,
  chooseRateUnit,
  toRatios,
  formatCount,
  formatElapsed,
  seriesTotal,
  bucketPoints,
  ZoomBar,
  type ChartLine,
  type ChartMarker,
  type ChartSpec,
  type TimeRange,
} from "@holdfast/ui";
import type { JSX } from "preact";

import { MetricsErrorMessage } from "./metrics-error.tsx";
import {
  intervalMeans,
  TRAFFIC_SERIES,
  computeCallRates,
  type CallTrafficSeries,
} from "./traffic-metrics.ts";
import { releaseMarkers, useMetrics } from "./use-metrics.ts";

/** The whole server, a service or a handler. */
export type ChartMetricsTarget = { readonly service?: string; readonly handler?: string };

const CHARTS = {
  throughput: throughputChart,
  failures: failureChart,
  latency: latencyChart,
  backlog: backlogChart,
};
export type TrafficChartName = keyof typeof CHARTS;

type TrafficChartsProps = {
  readonly subject: ChartMetricsTarget;
  readonly range: TimeRange;
  readonly charts?: readonly TrafficChartName[];
  /** Markers in addition to the releases. */
  readonly markers?: readonly ChartMarker[];
};

export function CallTrafficCharts(props: TrafficChartsProps): JSX.Element {
  const { subject, range, charts = Object.keys(CHARTS) as TrafficChartName[], markers = [] } = props;
  const by = subject.handler !== undefined ? "handler" : subject.service !== undefined ? "service" : "server";
  const { value: history, error } = useMetrics(range, { ...subject, by, kinds: TRAFFIC_SERIES });
  if (history === undefined)
    return error === undefined ? (
      <ChartPlaceholders count={charts.length} />
    ) : (
      <MetricsErrorMessage error={error} />
    );
  const context = {
    history,
    traffic: computeCallRates(history, history.series),
    subject,
    links: chartLinks(subject, range),
  };
  return (
    <>
      <MetricsErrorMessage error={error} />
      <ChartGroup
        charts={charts.map((name) => CHARTS[name](context))}
        intervals={history}
        markers={[
          ...releaseMarkers(history, by === "server"),
          { at: history.startedAt, name: "Server start" },
          ...markers,
        ]}
        hasTiles
      />
    </>
  );
}

/** Names the range that the user has zoomed in to, and links to its invocations. */
export function ChartZoomRangeBar({
  subject,
  range,
}: Pick<TrafficChartsProps, "subject" | "range">): JSX.Element {
  const links = chartLinks(subject, range);
  return (
    <ZoomBar range={range}>
      <a class="button main" href={links.invocations}>
        View invocations
      </a>
      <a class="button" href={links.failures}>
        View failures
      </a>
    </ZoomBar>
  );
}

type Links = Readonly<Record<"invocations" | "failures" | "waiting", string>>;

function chartLinks(subject: ChartMetricsTarget, range: TimeRange): Links {
  const created =
    "last" in range
      ? { createdAfter: range.last }
      : { createdAfter: new Date(range.from).toISOString(), createdBefore: new Date(range.to).toISOString() };
  return {
    invocations: hrefTo(["invocations"], { ...subject, ...created }),
    failures: hrefTo(["failures"], { ...subject, ...timeRangeToQuery(range) }),
    waiting: hrefTo(["invocations"], { ...subject, status: "queued,ready,backing-off" }),
  };
}

type Context = {
  readonly history: MetricsResponse;
  readonly traffic: CallTrafficSeries;
  readonly subject: ChartMetricsTarget;
  readonly links: Links;
};

function throughputChart({ history, traffic: { received, completed }, links }: Context): ChartSpec {
  const unit = chooseRateUnit(history, Math.max(seriesTotal(received), seriesTotal(completed)));
  return {
    title: "Throughput",
    quantity: "rate",
    unit: `/${unit.symbol}`,
    figure: compactNumber((seriesTotal(completed) * unit.ms) / Math.max(1, history.to - history.from)),
    caption: `completed per ${unit.name}`,
    lines: [
      { name: "Completed", color: "blue", values: toRates(history, completed, unit), isFilled: true },
      { name: "Received", color: "gray", values: toRates(history, received, unit) },
    ],
    link: { name: "Invocations", href: links.invocations },
  };
}

function failureChart({ traffic: { failed, retried, outcomes, failureRate }, links }: Context): ChartSpec {
  return {
    title: "Failure rate",
    quantity: "share",
    figure: failureRate === undefined ? "–" : compactPercent(failureRate),
    caption: `of attempts: ${formatCount(seriesTotal(retried))} retried, ${formatCount(seriesTotal(failed))} permanent`,
    tone: failureRateColor(failureRate),
    lines: [
      { name: "Permanent", color: "red", values: toRatios(failed, outcomes), isFilled: true },
      { name: "Retried", color: "amber", values: toRatios(retried, outcomes), isFilled: true },
    ],
    link: { name: "Failures", href: links.failures },
  };
}

function latencyChart({ history, traffic: { duration }, subject }: Context): ChartSpec {
  const { quantiles = [], overall } = duration ?? {};
  const p50 = bucketPoints(history, quantiles);
  // History that an earlier version recorded has only means.
  const means = intervalMeans(history, duration).map((mean, index) =>
    p50[index] === undefined ? mean : undefined,
  );
  const lines: ChartLine[] = [
    { name: "p50", color: "blue", values: p50 },
    {
      name: "p99",
      color: "violet",
      values: bucketPoints(
        history,
        quantiles.map(([at, , p99]) => [at, p99]),
      ),
    },
  ];
  if (means.some((mean) => mean !== undefined)) lines.push({ name: "Mean", color: "gray", values: means });
  // A duration is charted at the time of completion, but the list filters by the time of creation. The link therefore starts
  // earlier than the chart, by the longest charted duration and its margin of error.
  const longestMs = 1.1 * Math.max(0, ...lines.flatMap(({ values }) => values.map((value = 0) => value)));
  const created = {
    createdAfter: new Date(history.from - longestMs - 1).toISOString(),
    createdBefore: history.to < history.now ? new Date(history.to).toISOString() : undefined,
  };
  return {
    title: "Latency",
    quantity: "duration",
    figure: overall === undefined ? "–" : `p50 ${formatElapsed(overall.p50)}`,
    caption: overall === undefined ? "" : `p99 ${formatElapsed(overall.p99)}`,
    lines,
    link: { name: "Slowest", href: hrefTo(["invocations"], { ...subject, ...created, sort: "duration" }) },
  };
}

function backlogChart({ traffic: { backlog, lastBacklog }, links }: Context): ChartSpec {
  return {
    title: "Backlog",
    quantity: "count",
    figure: compactNumber(lastBacklog),
    caption: "queued or backing off",
    lines: [{ name: "Invocations", color: "blue", values: backlog, isFilled: true }],
    link: { name: "Waiting now", href: links.waiting },
  };
}

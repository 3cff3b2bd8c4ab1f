/** The mean duration of each step of a service or a handler. Steps that became slower with a release come first. */
import type { HistoryInfo, MetricSeries } from "@holdfast/protocol";
import { ChartGroup, Section, formatElapsed, formatTime, type ChartSpec, type TimeRange } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { MetricsErrorMessage } from "./metrics-error.tsx";
import type { ChartSubject } from "./traffic-charts.tsx";
import { intervalMeans } from "./traffic.ts";
import { releaseMarkers, useMetrics } from "./use-metrics.ts";

/** The number of charts that are added at a time. */
const PAGE = 4;

type StepChartsProps = {
  readonly subject: ChartSubject;
  readonly range: TimeRange;
  readonly namesHandler: boolean;
};

export function StepCharts({ subject, range, namesHandler }: StepChartsProps): JSX.Element {
  const { value: history, error } = useMetrics(range, { ...subject, kinds: ["step"] });
  const [count, setCount] = useState(PAGE);
  if (history === undefined || history.series.length === 0) return <MetricsErrorMessage error={error} />;
  const steps = history.series.toSorted(
    (a, b) =>
      Number(b.slower !== undefined) - Number(a.slower !== undefined) || sumColumn(b, 2) - sumColumn(a, 2),
  );
  return (
    <Section title="Steps" note="mean duration">
      <MetricsErrorMessage error={error} />
      <ChartGroup
        charts={steps.slice(0, count).map((series) => stepChart(history, series, namesHandler))}
        intervals={history}
        markers={releaseMarkers(history, false)}
      />
      {steps.length > count && (
        <p class="pages">
          {count} of {steps.length} steps <button onClick={() => setCount(count + PAGE)}>Show more</button>
        </p>
      )}
    </Section>
  );
}

function stepChart(history: HistoryInfo, series: MetricSeries, namesHandler: boolean): ChartSpec {
  const { handler, step, slower } = series;
  return {
    title: namesHandler ? `${handler}: ${step}` : `${step}`,
    quantity: "duration",
    figure: formatElapsed(slower?.afterMs ?? sumColumn(series, 2) / sumColumn(series, 1)),
    caption:
      slower === undefined
        ? "on average"
        : `since the release at ${formatTime(slower.since, history.now)}, previously ${formatElapsed(slower.beforeMs)}`,
    tone: slower === undefined ? undefined : "retry",
    lines: [
      {
        name: "Mean",
        color: slower === undefined ? "blue" : "amber",
        values: intervalMeans(history, series),
      },
    ],
  };
}

function sumColumn({ points }: MetricSeries, column: 1 | 2): number {
  return points.reduce((total, point) => total + point[column], 0);
}

/** The charts of an environment's requests, errors and latency, with a marker for each switch of its traffic. */
import {
  bucketPoints,
  ChartGroup,
  type ChartMarker,
  ChartPlaceholders,
  type ChartSpec,
  chooseRateUnit,
  compactNumber,
  compactPercent,
  errorText,
  failureRateColor,
  formatElapsed,
  type IntervalValues,
  parseTimeRange,
  refreshIntervalMs,
  type UiRoute,
  Section,
  seriesTotal,
  TimeRangePicker,
  toRates,
  toRatios,
  ZoomBar,
} from "@holdfast/ui";
import type { JSX } from "preact";

import type { TrafficPoint, TrafficSwitch, TrafficView } from "../../../operations/traffic.ts";
import { usePolledQuery } from "../session/session.ts";

/** The most intervals that a chart shows. It allows ten-second intervals for the last 15 minutes. */
const POINTS = 100;

type TrafficChartsProps = {
  readonly project: string;
  readonly environment: string;
  readonly query: UiRoute["query"];
};

export function EnvironmentTrafficCharts({ project, environment, query }: TrafficChartsProps): JSX.Element {
  const range = parseTimeRange(query, "1h");
  const { value, error } = usePolledQuery(
    `traffic ${project} ${environment} ${JSON.stringify(range)}`,
    (api) => api.traffic({ project, environment }, { ...range, points: POINTS }),
    refreshIntervalMs(range),
  );
  return (
    <Section title="Traffic" actions={<TimeRangePicker range={range} />}>
      <ZoomBar range={range} />
      {error !== undefined && <p class="problem">{errorText(error)}</p>}
      {value?.since !== undefined && (
        <p>
          <small>
            Traffic before {new Date(value.since).toLocaleString()} is unknown, because another replica took
            over.
          </small>
        </p>
      )}
      {value === undefined ? (
        error === undefined && <ChartPlaceholders count={3} />
      ) : (
        <ChartGroup
          charts={buildCharts(value)}
          intervals={value}
          markers={value.switches.map(toMarker)}
          hasTiles
        />
      )}
    </Section>
  );
}

function toMarker({ at, deployment, number, kind }: TrafficSwitch): ChartMarker {
  const name = number === undefined ? deployment : `#${number}`;
  return { at, name: kind === "rollback" ? `${name} (rollback)` : name };
}

function buildCharts(traffic: TrafficView): readonly ChartSpec[] {
  const { from, to, points, overall } = traffic;
  const column = (name: keyof TrafficPoint): IntervalValues =>
    bucketPoints(
      traffic,
      points.map((point) => [point.at, point[name]]),
    );
  const [requests, serverErrors] = [column("requests"), column("serverErrors")];
  const total = seriesTotal(requests);
  const unit = chooseRateUnit(traffic, total);
  const errorRate = total === 0 ? undefined : seriesTotal(serverErrors) / total;
  return [
    {
      title: "Requests",
      quantity: "rate",
      unit: `/${unit.symbol}`,
      figure: compactNumber((total * unit.ms) / Math.max(1, to - from)),
      caption: `per ${unit.name}, ${compactNumber(total)} in total`,
      lines: [{ name: "Requests", color: "blue", values: toRates(traffic, requests, unit), isFilled: true }],
    },
    {
      title: "Errors",
      quantity: "share",
      figure: errorRate === undefined ? "–" : compactPercent(errorRate),
      caption: "5xx responses",
      tone: failureRateColor(errorRate),
      lines: [
        { name: "5xx", color: "red", values: toRatios(serverErrors, requests), isFilled: true },
        { name: "4xx", color: "gray", values: toRatios(column("clientErrors"), requests) },
      ],
    },
    {
      title: "Latency",
      quantity: "duration",
      figure: overall === undefined ? "–" : `p50 ${formatElapsed(overall.p50)}`,
      caption: overall === undefined ? "" : `p99 ${formatElapsed(overall.p99)}`,
      lines: [
        { name: "p50", color: "blue", values: column("p50") },
        { name: "p99", color: "violet", values: column("p99") },
      ],
    },
  ];
}

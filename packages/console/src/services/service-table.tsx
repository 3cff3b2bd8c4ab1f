/** A table of services with their status and traffic. Services that need attention come first, then the busiest ones. */
import type { ServiceInfo } from "@holdfast/client";
import type { Incident } from "@holdfast/protocol";
import {
  Badge,
  type BadgeState,
  compactNumber,
  compactPercent,
  EmptyState,
  projectedCounts,
  failureRateColor,
  formatElapsed,
  type TimeBuckets,
  hrefTo,
  timeRangeToQuery,
  Sparkline,
  seriesTotal,
  LabelLink,
  type TimeRange,
} from "@holdfast/ui";
import type { JSX } from "preact";

import { ColumnHeader, TableCell, TableHeaderRow } from "../components/list-table.tsx";
import { MetricsErrorMessage } from "../history/metrics-error.tsx";
import { TRAFFIC_SERIES, computeCallRates, type CallTrafficSeries } from "../history/traffic-metrics.ts";
import { useMetrics } from "../history/use-metrics.ts";
import { SERVICE_BADGES, useServiceStatuses } from "./service-status.ts";

const SPARKLINE_POINTS = 32;

type ServiceTableProps = {
  readonly services: readonly ServiceInfo[];
  /** The open incidents. */
  readonly incidents: readonly Incident[] | undefined;
  readonly range: TimeRange;
  readonly limit?: number;
};

type Row = {
  readonly service: ServiceInfo;
  readonly state: BadgeState | undefined;
  readonly traffic: CallTrafficSeries | undefined;
};

export function ServiceListPanel({ services, incidents, range, limit }: ServiceTableProps): JSX.Element {
  const { value: history, error } = useMetrics(range, {
    by: "service",
    kinds: TRAFFIC_SERIES,
    points: SPARKLINE_POINTS,
  });
  const stateOf = useServiceStatuses(incidents);
  const series = Map.groupBy(history?.series ?? [], ({ service }) => service);
  const rows = services.map((service) => ({
    service,
    state: stateOf(service),
    traffic: history && computeCallRates(history, series.get(service.name) ?? []),
  }));
  const severityOf = ({ state }: Row): number => (state === undefined ? 0 : SERVICE_BADGES.indexOf(state));
  // A complete list keeps the services of a status in alphabetical order, so that rows do not move when their traffic changes.
  const volumeOf = ({ traffic }: Row): number =>
    limit === undefined ? 0 : seriesTotal(traffic?.outcomes ?? []);
  const visible = rows
    .toSorted((a, b) => severityOf(a) - severityOf(b) || volumeOf(b) - volumeOf(a))
    .slice(0, limit);
  return (
    <>
      <MetricsErrorMessage error={error} />
      <table class="list service-table" role="table" aria-label="Services">
        <TableHeaderRow>
          <ColumnHeader>Service</ColumnHeader>
          <ColumnHeader>Status</ColumnHeader>
          <ColumnHeader>Activity</ColumnHeader>
          <ColumnHeader class="number">Completed</ColumnHeader>
          <ColumnHeader class="number">Failure rate</ColumnHeader>
          <ColumnHeader class="number optional">p50</ColumnHeader>
          <ColumnHeader class="number optional">p99</ColumnHeader>
          <ColumnHeader class="number">Backlog</ColumnHeader>
        </TableHeaderRow>
        <tbody role="rowgroup">
          {visible.map(({ service: { name, kind, public: isPublic }, state, traffic }) => (
            <tr key={name} role="row">
              <TableCell class="wide">
                <LabelLink
                  class="name"
                  href={hrefTo(["services", name], timeRangeToQuery(range))}
                  text={name}
                />{" "}
                <small>
                  {[kind === "service" ? "" : kind, isPublic ? "" : "private"].filter(Boolean).join(", ")}
                </small>
              </TableCell>
              <TableCell class="state">{state && <Badge {...state} />}</TableCell>
              {history !== undefined && traffic !== undefined && (
                <Figures intervals={history} traffic={traffic} />
              )}
            </tr>
          ))}
        </tbody>
      </table>
    </>
  );
}

type FiguresProps = { readonly intervals: TimeBuckets; readonly traffic: CallTrafficSeries };

function Figures({ intervals, traffic }: FiguresProps): JSX.Element {
  const { outcomes, failures, failed, completed, failureRate, duration, lastBacklog, received } = traffic;
  // Calls that are received but never complete are also activity.
  const activity = outcomes.map((count = 0, index) => Math.max(count, received[index] ?? 0));
  const { p50, p99 } = duration?.overall ?? {};
  return (
    <>
      <TableCell class="activity">
        <Sparkline
          counts={projectedCounts(intervals, activity)}
          failures={projectedCounts(intervals, failures)}
          permanent={projectedCounts(intervals, failed)}
        />
      </TableCell>
      <TableCell class="number completed">{compactNumber(seriesTotal(completed))}</TableCell>
      <TableCell class="number" data-label="Failure rate">
        <span class={failureRateColor(failureRate)}>
          {failureRate === undefined ? "–" : compactPercent(failureRate)}
        </span>
      </TableCell>
      <TableCell class="number optional">{p50 === undefined ? "–" : formatElapsed(p50)}</TableCell>
      <TableCell class="number optional">{p99 === undefined ? "–" : formatElapsed(p99)}</TableCell>
      <TableCell class={lastBacklog === 0 ? "number backlog none" : "number backlog"} data-label="Backlog">
        {compactNumber(lastBacklog)}
      </TableCell>
    </>
  );
}

export function ServicesEmptyState(): JSX.Element {
  return (
    <EmptyState
      icon="boxes"
      title="No services are registered"
      command="holdfast deployments register http://localhost:9080"
    >
      Start your handlers, and register the address that serves them.
    </EmptyState>
  );
}

/** A table of services with their status and traffic. Services that need attention come first, then the busiest ones. */
import type { ServiceInfo } from "@holdfast/client";
import type { Incident } from "@holdfast/protocol";
import {
  Badge,
  compactNumber,
  compactPercent,
  EmptyState,
  estimatedCounts,
  failureRateColor,
  linkTo,
  UserText,
  rangeToQuery,
  formatElapsed,
  Sparkline,
  sumValues,
  type Intervals,
  type BadgeState,
  type TimeRange,
} from "@holdfast/ui";
import type { JSX } from "preact";

import { HistoryErrorMessage } from "../history/history-error.tsx";
import { TRAFFIC_KINDS, computeTraffic, type TrafficMetrics } from "../history/traffic.ts";
import { useHistory } from "../history/use-history.ts";
import { SERVICE_STATES, useServiceStates } from "./service-state.ts";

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
  readonly traffic: TrafficMetrics | undefined;
};

export function ServiceTable({ services, incidents, range, limit }: ServiceTableProps): JSX.Element {
  const { value: history, error } = useHistory(range, {
    by: "service",
    kinds: TRAFFIC_KINDS,
    points: SPARKLINE_POINTS,
  });
  const stateOf = useServiceStates(incidents);
  const series = Map.groupBy(history?.series ?? [], ({ service }) => service);
  const rows = services.map((service) => ({
    service,
    state: stateOf(service),
    traffic: history && computeTraffic(history, series.get(service.name) ?? []),
  }));
  const severityOf = ({ state }: Row): number => (state === undefined ? 0 : SERVICE_STATES.indexOf(state));
  // A complete list keeps the services of a status in alphabetical order, so that rows do not move when their traffic changes.
  const volumeOf = ({ traffic }: Row): number =>
    limit === undefined ? 0 : sumValues(traffic?.outcomes ?? []);
  const visible = rows
    .toSorted((a, b) => severityOf(a) - severityOf(b) || volumeOf(b) - volumeOf(a))
    .slice(0, limit);
  return (
    <>
      <HistoryErrorMessage error={error} />
      <Table rows={visible} history={history} range={range} />
    </>
  );
}

type TableProps = {
  readonly rows: readonly Row[];
  readonly history: Intervals | undefined;
  readonly range: TimeRange;
};

function Table({ rows, history, range }: TableProps): JSX.Element {
  return (
    // Set the ARIA roles explicitly, because overriding `display` for the phone layout removes the implicit table roles.
    <table class="list service-table" role="table" aria-label="Services">
      <thead role="rowgroup">
        <tr role="row">
          <th role="columnheader">Service</th>
          <th role="columnheader">Status</th>
          <th role="columnheader">Activity</th>
          <th role="columnheader" class="number">
            Completed
          </th>
          <th role="columnheader" class="number">
            Failure rate
          </th>
          <th role="columnheader" class="number optional">
            p50
          </th>
          <th role="columnheader" class="number optional">
            p99
          </th>
          <th role="columnheader" class="number">
            Backlog
          </th>
        </tr>
      </thead>
      <tbody role="rowgroup">
        {rows.map(({ service: { name, kind, public: isPublic }, state, traffic }) => (
          <tr key={name} role="row">
            <td role="cell" class="wide">
              <a class="name" href={linkTo(["services", name], rangeToQuery(range))}>
                <UserText>{name}</UserText>
              </a>{" "}
              <small>
                {[kind === "service" ? "" : kind, isPublic ? "" : "private"].filter(Boolean).join(", ")}
              </small>
            </td>
            <td role="cell" class="state">
              {state && <Badge {...state} />}
            </td>
            {history !== undefined && traffic !== undefined && (
              <Figures intervals={history} traffic={traffic} />
            )}
          </tr>
        ))}
      </tbody>
    </table>
  );
}

function Figures({
  intervals,
  traffic,
}: {
  readonly intervals: Intervals;
  readonly traffic: TrafficMetrics;
}): JSX.Element {
  const { outcomes, failures, failed, completed, failureRate, duration, lastBacklog, received } = traffic;
  // Calls that are received but never complete are also activity.
  const activity = outcomes.map((count = 0, index) => Math.max(count, received[index] ?? 0));
  const { p50, p99 } = duration?.overall ?? {};
  return (
    <>
      <td role="cell" class="activity">
        <Sparkline
          counts={estimatedCounts(intervals, activity)}
          failures={estimatedCounts(intervals, failures)}
          permanent={estimatedCounts(intervals, failed)}
        />
      </td>
      <td role="cell" class="number completed">
        {compactNumber(sumValues(completed))}
      </td>
      <td role="cell" class="number" data-label="Failure rate">
        <span class={failureRateColor(failureRate)}>
          {failureRate === undefined ? "–" : compactPercent(failureRate)}
        </span>
      </td>
      <td role="cell" class="number optional">
        {p50 === undefined ? "–" : formatElapsed(p50)}
      </td>
      <td role="cell" class="number optional">
        {p99 === undefined ? "–" : formatElapsed(p99)}
      </td>
      <td
        role="cell"
        class={lastBacklog === 0 ? "number backlog none" : "number backlog"}
        data-label="Backlog"
      >
        {compactNumber(lastBacklog)}
      </td>
    </>
  );
}

export function NoServices(): JSX.Element {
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

/** The service details page. Shows its status, incidents, metrics and releases, and each handler with a form to call it. */
import {
  countNoun,
  formatDuration,
  formatHandlerDurations,
  formatStoppedTrigger,
  escapeLine,
  UNLIMITED,
  type HandlerInfo,
  type ServiceInfo,
  type MetricsResponse,
  type MetricSeries,
} from "@holdfast/protocol";
import {
  DetailList,
  navigate,
  hrefTo,
  SafeText,
  Section,
  parseTimeRange,
  TimeRangePicker,
  type DetailRow,
  type UiRoute,
  ChartGroup,
  formatElapsed,
  formatTime,
  type ChartSpec,
  type TimeRange,
} from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { ConsolePage, loadingPage } from "../components/page-layout.tsx";
import { MetricsErrorMessage } from "../history/metrics-error.tsx";
import { ChartZoomRangeBar, CallTrafficCharts, type ChartMetricsTarget } from "../history/traffic-charts.tsx";
import { intervalMeans } from "../history/traffic-metrics.ts";
import { releaseMarkers, useMetrics } from "../history/use-metrics.ts";
import { IncidentRows } from "../incidents/incident-rows.tsx";
import { useIncidents } from "../incidents/use-incidents.ts";
import { PauseServiceButton, RollbackButton } from "../remediation/remediation-buttons.tsx";
import { useSession } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";
import { CallHandlerForm } from "./call-form.tsx";
import { ReleaseList } from "./release-list.tsx";
import { RetirementButton } from "./retirement.tsx";
import { useServiceStatuses } from "./service-status.ts";

const EVERY_MS = 5_000;

const CRUMBS = [{ name: "Services", href: hrefTo(["services"]) }];

type ServicePageProps = { readonly name: string; readonly query: UiRoute["query"] };

export function ServicePage({ name, query }: ServicePageProps): JSX.Element {
  const { admin } = useSession();
  const response = useFetch(() => admin.services.get(name), [name], EVERY_MS);
  const { value: report } = useIncidents();
  const stateOf = useServiceStatuses(report?.open, name);
  const { value } = response;
  if (value === undefined)
    return loadingPage(response, {
      title: name,
      heading: <SafeText>{name}</SafeText>,
      crumbs: CRUMBS,
      failed: "Could not load the service",
    });
  const { kind, handlers, documentation, stoppedTriggers = [] } = value;
  const isRetired = value.retiredAt !== undefined;
  const incidents = report?.open.filter(({ service }) => service === name) ?? [];
  return (
    <ConsolePage
      title={name}
      crumbs={CRUMBS}
      heading={<SafeText>{name}</SafeText>}
      state={isRetired ? { word: "Retired", mark: "stopped" } : stateOf(value)}
      summary={describeService(value)}
      actions={
        <>
          <a class="button" href={hrefTo(["invocations"], { service: name })}>
            View invocations
          </a>
          {kind !== "service" && (
            <a class="button" href={hrefTo(["objects"], { service: name })}>
              View keys
            </a>
          )}
          <PauseServiceButton handler={name}>Pause service…</PauseServiceButton>
          {!isRetired && value.deployments.length > 1 && (
            <RollbackButton service={name}>Roll back…</RollbackButton>
          )}
          <RetirementButton service={name} isRetired={isRetired} onDone={response.refetch} />
        </>
      }
      commands={{
        cli: ["services", "describe", name],
        path: `/services/${encodeURIComponent(name)}`,
        sql: `SELECT * FROM sys_service WHERE name = '${name}'`,
      }}
    >
      {documentation !== undefined && <p class="lead">{escapeLine(documentation)}</p>}
      {stoppedTriggers.map(formatStoppedTrigger).map((text) => (
        <p key={text}>{escapeLine(text)}</p>
      ))}
      <IncidentRows label="Open incidents" incidents={incidents} />
      <Metrics service={value} query={query} />
      <ReleaseList service={name} />
      <Section title="Handlers" note={handlers.length}>
        <ul class="lines handlers">
          {handlers.map((handler) => (
            <Handler key={handler.name} service={value} handler={handler} />
          ))}
        </ul>
      </Section>
    </ConsolePage>
  );
}

function describeService({ kind, revision, handlers, public: isPublic }: ServiceInfo): string {
  return `${isPublic ? "Public" : "Private"} ${kind} with ${countNoun(handlers.length, "handler")}, revision ${revision}`;
}

type MetricsProps = { readonly service: ServiceInfo; readonly query: UiRoute["query"] };

/** Shows the charts of the service, or of the handler that the URL names. */
function Metrics({ service: { name, handlers }, query }: MetricsProps): JSX.Element {
  const range = parseTimeRange(query, "24h");
  const handler = handlers.find((each) => each.name === query["handler"])?.name;
  const subject = handler === undefined ? { service: name } : { service: name, handler };
  const choice = handlers.length > 1 && (
    <select
      aria-label="Handler in the charts"
      value={handler ?? ""}
      onChange={({ currentTarget }) =>
        navigate(["services", name], { ...query, handler: currentTarget.value || undefined })
      }
    >
      <option value="">All handlers</option>
      {handlers.map((each) => (
        <option key={each.name}>{each.name}</option>
      ))}
    </select>
  );
  return (
    <>
      <Section
        title="Metrics"
        actions={
          <>
            {choice}
            <TimeRangePicker range={range} />
          </>
        }
      >
        <ChartZoomRangeBar subject={subject} range={range} />
        <CallTrafficCharts subject={subject} range={range} />
      </Section>
      <StepCharts
        subject={subject}
        range={range}
        namesHandler={handler === undefined && handlers.length > 1}
      />
    </>
  );
}

type HandlerProps = { readonly service: ServiceInfo; readonly handler: HandlerInfo };

const KINDS: Readonly<Record<HandlerInfo["kind"], string>> = {
  plain: "",
  exclusive: "exclusive (one at a time per key)",
  shared: "shared (runs concurrently)",
  run: "runs once per key",
};

function Handler({ service, handler }: HandlerProps): JSX.Element {
  const [isOpen, setIsOpen] = useState(service.handlers.length === 1);
  const { name, kind, documentation } = handler;
  const notes = [KINDS[kind], handler.public ? "" : "private", documentation ?? ""]
    .filter(Boolean)
    .join(", ");
  return (
    <li>
      <details open={isOpen} onToggle={({ currentTarget: { open } }) => setIsOpen(open)}>
        <summary>
          <SafeText>{name}</SafeText>
          {notes !== "" && <span>{escapeLine(notes)}</span>}
        </summary>
        {isOpen && (
          <div class="inside">
            <DetailList rows={optionRows(handler)} />
            {service.handlers.length > 1 && (
              <div class="actions">
                <PauseServiceButton handler={`${service.name}/${name}`}>Pause handler…</PauseServiceButton>
              </div>
            )}
            <CallHandlerForm service={service} handler={handler} />
          </div>
        )}
      </details>
    </li>
  );
}

function optionRows(handler: HandlerInfo): readonly DetailRow[] {
  const { initialIntervalMs, factor, maxIntervalMs, maxAttempts, onMaxAttempts } = handler.retryPolicy;
  const cap = maxIntervalMs < UNLIMITED ? ` up to ${formatDuration(maxIntervalMs)}` : "";
  const growth = factor === 1 ? "" : `, ×${factor}${cap}`;
  const { on, batch } = handler;
  return [
    ["Events", on?.join(", ")],
    ["Cancelled by", handler.cancelOn?.join(", ")],
    ["Batches", batch && `up to ${countNoun(batch.size, "event")} within ${formatDuration(batch.withinMs)}`],
    ["Timeout", handler.timeoutMs === undefined ? undefined : formatDuration(handler.timeoutMs)],
    ["Failure handler", handler.onFailure],
    ["Retry interval", `${formatDuration(initialIntervalMs)}${growth}`],
    [
      "Retry limit",
      maxAttempts < UNLIMITED ? `${onMaxAttempts} after ${countNoun(maxAttempts, "attempt")}` : "unlimited",
    ],
    ...[...formatHandlerDurations(handler).values()].map(({ label, text }): DetailRow => [label, text]),
  ];
}

const STEP_CHARTS_PER_PAGE = 4;

type StepChartsProps = {
  readonly subject: ChartMetricsTarget;
  readonly range: TimeRange;
  readonly namesHandler: boolean;
};

/** The mean duration of each step of a service or a handler. Steps that became slower with a release come first. */
function StepCharts({ subject, range, namesHandler }: StepChartsProps): JSX.Element {
  const { value: history, error } = useMetrics(range, { ...subject, kinds: ["step"] });
  const [count, setCount] = useState(STEP_CHARTS_PER_PAGE);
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
          {count} of {steps.length} steps{" "}
          <button onClick={() => setCount(count + STEP_CHARTS_PER_PAGE)}>Show more</button>
        </p>
      )}
    </Section>
  );
}

function stepChart(history: MetricsResponse, series: MetricSeries, namesHandler: boolean): ChartSpec {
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

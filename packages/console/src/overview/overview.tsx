/** The overview: the charts of the whole server, the open incidents, the in-flight invocations and the services. */
import { type IncidentReport, OPEN_STATUSES, type WaitReason } from "@holdfast/protocol";
import {
  errorText,
  hrefTo,
  Section,
  StatusIcon,
  parseTimeRange,
  TimeRangePicker,
  type UiRoute,
  Badge,
  formatCount,
} from "@holdfast/ui";
import type { JSX } from "preact";

import { waitReasonBadge } from "../components/invocation-badges.ts";
import { ConsolePage } from "../components/page-layout.tsx";
import { ErrorAlert } from "../components/use-async-action.tsx";
import { ChartZoomRangeBar, CallTrafficCharts } from "../history/traffic-charts.tsx";
import { MessageWithLocalTimes } from "../incidents/incident-labels.tsx";
import { IncidentRows } from "../incidents/incident-rows.tsx";
import { useIncidents } from "../incidents/use-incidents.ts";
import { ServicesEmptyState, ServiceListPanel } from "../services/service-table.tsx";
import { useSession } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";

const SERVICES_EVERY_MS = 5_000;
const INCIDENTS_SHOWN = 6;
const SERVICES_SHOWN = 8;

export function ConsoleOverviewPage({ query }: { readonly query: UiRoute["query"] }): JSX.Element {
  const { admin } = useSession();
  const { value: report, error } = useIncidents();
  const { value: services } = useFetch(() => admin.services.list(), [], SERVICES_EVERY_MS);
  const range = parseTimeRange(query, "1h");
  return (
    <ConsolePage
      title="Overview"
      summary={
        error !== undefined ? (
          `Could not load incidents. ${errorText(error)}`
        ) : (
          <MessageWithLocalTimes>{report?.headline ?? "Loading…"}</MessageWithLocalTimes>
        )
      }
      actions={<TimeRangePicker range={range} />}
      commands={{ cli: ["incidents"], path: "/incidents" }}
    >
      {services?.length === 0 && <ServicesEmptyState />}
      <ChartZoomRangeBar subject={{}} range={range} />
      <CallTrafficCharts subject={{}} range={range} />
      {report !== undefined && (
        <div class="columns">
          <Incidents report={report} />
          <InFlightCounts incidents={report.open.map(({ id }) => id).join()} />
        </div>
      )}
      {report !== undefined && services !== undefined && services.length > 0 && (
        <Section
          title="Services"
          note={services.length}
          actions={<a href={hrefTo(["services"])}>View all services</a>}
        >
          <ServiceListPanel
            services={services}
            incidents={report.open}
            range={range}
            limit={SERVICES_SHOWN}
          />
        </Section>
      )}
    </ConsolePage>
  );
}

function Incidents({ report: { open, healed } }: { readonly report: IncidentReport }): JSX.Element {
  const minor = open.filter(({ severity }) => severity === "note").length;
  const visible = [...open, ...healed].slice(0, INCIDENTS_SHOWN);
  return (
    <Section
      title="Incidents"
      note={`${open.length} open${minor === 0 ? "" : ` (${minor} low priority)`}`}
      actions={<a href={hrefTo(["incidents"])}>View all incidents</a>}
    >
      {visible.length > 0 ? (
        <IncidentRows label="Incidents" incidents={visible} />
      ) : (
        <p class="card all-clear">
          <StatusIcon mark="done" /> No incidents. Failing, blocked or slow calls appear here with suggested
          fixes.
        </p>
      )}
    </Section>
  );
}

/** The refresh interval for the counts. Counting requires a checkpoint, which a busy server writes at this interval anyway. */
const COUNTS_EVERY_MS = 10_000;

/** The pages that explain a wait reason in more detail. */
const DETAILS: Readonly<Partial<Record<WaitReason, readonly [section: string, link: string]>>> = {
  retry: ["failures", "Causes"],
  decision: ["decisions", "Resolve"],
  key: ["objects", "Lock holders"],
  limit: ["limits", "Rules"],
};

/**
 * @param incidents Identifies the open incidents. The invocations are counted again when it changes, so that the counts do
 * not contradict the incidents.
 */
function InFlightCounts({ incidents }: { readonly incidents: string }): JSX.Element {
  const { admin } = useSession();
  const { value, error } = useFetch(
    () => admin.invocations.count("reason", { status: OPEN_STATUSES }),
    [incidents],
    COUNTS_EVERY_MS,
  );
  return (
    <Section title="In flight" note={value && formatCount(value.total)}>
      {error !== undefined && <ErrorAlert text={errorText(error)} />}
      {value?.total === 0 && (
        <p class="card all-clear">
          <span>
            No invocations are in flight. <a href={hrefTo(["invocations"])}>View completed invocations</a>
          </span>
        </p>
      )}
      <ul class="lines in-flight">
        {value?.items.map(({ reason = "running", count }) => {
          const [section, link] = DETAILS[reason] ?? [];
          return (
            <li key={reason}>
              <a class="name" href={hrefTo(["invocations"], { reason })}>
                <b class="number">{formatCount(count)}</b> <Badge {...waitReasonBadge(reason)} />
              </a>
              {section !== undefined && <a href={hrefTo([section])}>{link}</a>}
            </li>
          );
        })}
      </ul>
    </Section>
  );
}

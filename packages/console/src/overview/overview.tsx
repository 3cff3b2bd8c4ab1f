/** The overview: the charts of the whole server, the open incidents, the in-flight invocations and the services. */
import type { IncidentReport } from "@holdfast/protocol";
import {
  errorText,
  linkTo,
  Section,
  StatusIcon,
  parseTimeRange,
  TimeRangePicker,
  type Route,
} from "@holdfast/ui";
import type { JSX } from "preact";

import { Page } from "../components/page.tsx";
import { ZoomedRangeBar, TrafficCharts } from "../history/traffic-charts.tsx";
import { LocalTimeText } from "../incidents/incident-labels.tsx";
import { IncidentRows } from "../incidents/incident-rows.tsx";
import { useIncidents } from "../incidents/use-incidents.ts";
import { NoServices, ServiceTable } from "../services/service-table.tsx";
import { useSession } from "../session/session.ts";
import { useFetch } from "../session/use-fetch.ts";
import { InFlightCounts } from "./in-flight-counts.tsx";

const SERVICES_EVERY_MS = 5_000;
const INCIDENTS_SHOWN = 6;
const SERVICES_SHOWN = 8;

export function Overview({ query }: { readonly query: Route["query"] }): JSX.Element {
  const { admin } = useSession();
  const { value: report, error } = useIncidents();
  const { value: services } = useFetch(() => admin.services.list(), [], SERVICES_EVERY_MS);
  const range = parseTimeRange(query, "1h");
  return (
    <Page
      title="Overview"
      summary={
        error !== undefined ? (
          `Could not load incidents. ${errorText(error)}`
        ) : (
          <LocalTimeText>{report?.headline ?? "Loading…"}</LocalTimeText>
        )
      }
      actions={<TimeRangePicker range={range} />}
      commands={{ cli: ["incidents"], path: "/incidents" }}
    >
      {services?.length === 0 && <NoServices />}
      <ZoomedRangeBar subject={{}} range={range} />
      <TrafficCharts subject={{}} range={range} />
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
          actions={<a href={linkTo(["services"])}>View all services</a>}
        >
          <ServiceTable services={services} incidents={report.open} range={range} limit={SERVICES_SHOWN} />
        </Section>
      )}
    </Page>
  );
}

function Incidents({ report: { open, healed } }: { readonly report: IncidentReport }): JSX.Element {
  const minor = open.filter(({ severity }) => severity === "note").length;
  const visible = [...open, ...healed].slice(0, INCIDENTS_SHOWN);
  return (
    <Section
      title="Incidents"
      note={`${open.length - minor} open${minor === 0 ? "" : `, ${minor} low priority`}`}
      actions={<a href={linkTo(["incidents"])}>View all incidents</a>}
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

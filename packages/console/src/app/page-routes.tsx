/** The pages of the console. Each page has a directory and an entry in this file. */
import type { PageRoute } from "@holdfast/ui";

import { AuditLogPage } from "../audit/audit-page.tsx";
import { CompareInvocationsPage } from "../compare/compare-invocations-page.tsx";
import { EventsPage } from "../data/events-page.tsx";
import { StateListsPage } from "../data/state-lists-page.tsx";
import { StreamPage } from "../data/stream-page.tsx";
import { StreamsPage } from "../data/streams-page.tsx";
import { PendingPromisesPage } from "../decisions/pending-promises-page.tsx";
import { FailuresPage } from "../failures/failures-page.tsx";
import { HealthPage } from "../health/health-page.tsx";
import { IncidentPage } from "../incidents/incident-page.tsx";
import { IncidentsPage } from "../incidents/incidents-page.tsx";
import { InvocationList } from "../invocations/invocation-list.tsx";
import { InvocationPage } from "../invocations/invocation-page.tsx";
import { BulkJobPage } from "../jobs/job-page.tsx";
import { JobsPage } from "../jobs/jobs-page.tsx";
import { LimitsPage } from "../limits/limits-page.tsx";
import { ObjectPage } from "../objects/object-page.tsx";
import { ObjectsPage } from "../objects/objects-page.tsx";
import { ConsoleOverviewPage } from "../overview/overview.tsx";
import { SchedulePage } from "../schedules/schedule-page.tsx";
import { SchedulesPage } from "../schedules/schedules-page.tsx";
import { ServicePage } from "../services/service-page.tsx";
import { ServicesPage } from "../services/services-page.tsx";
import { SqlPage } from "../sql/sql-page.tsx";

/** All pages, in navigation order. */
export const CONSOLE_PAGES: readonly PageRoute[] = [
  {
    name: "Overview",
    icon: "dashboard",
    group: "Monitor",
    section: "",
    show: (query) => <ConsoleOverviewPage query={query} />,
  },
  {
    name: "Incidents",
    icon: "siren",
    group: "Monitor",
    section: "incidents",
    depth: 1,
    show: (query, id) =>
      id === undefined ? <IncidentsPage query={query} /> : <IncidentPage id={id} query={query} />,
  },
  {
    name: "Invocations",
    icon: "activity",
    group: "Monitor",
    section: "invocations",
    depth: 3,
    show: (query, id, view, other) => {
      if (id !== undefined && view === "compare")
        return <CompareInvocationsPage id={id} other={other} showsAll={query["all"] !== undefined} />;
      if (view !== undefined) return undefined;
      return id === undefined ? <InvocationList query={query} /> : <InvocationPage id={id} query={query} />;
    },
  },
  {
    name: "Failures",
    icon: "cross",
    group: "Monitor",
    section: "failures",
    show: (query) => <FailuresPage query={query} />,
  },
  {
    name: "Promises",
    icon: "approval",
    group: "Monitor",
    section: "decisions",
    show: () => <PendingPromisesPage />,
  },
  {
    name: "Services",
    icon: "boxes",
    group: "Application",
    section: "services",
    depth: 1,
    show: (query, name) =>
      name === undefined ? <ServicesPage query={query} /> : <ServicePage name={name} query={query} />,
  },
  {
    name: "Objects",
    icon: "box",
    group: "Application",
    section: "objects",
    depth: 2,
    show: (query, service, name) => {
      if (service === undefined) return <ObjectsPage query={query} />;
      return name === undefined ? undefined : (
        <ObjectPage service={service} name={name} scope={query["scope"]} query={query} />
      );
    },
  },
  {
    name: "Schedules",
    icon: "calendar",
    group: "Application",
    section: "schedules",
    depth: 1,
    show: (query, name) =>
      name === undefined ? <SchedulesPage query={query} /> : <SchedulePage name={name} />,
  },
  {
    name: "Limits",
    icon: "gauge",
    group: "Application",
    section: "limits",
    show: () => <LimitsPage />,
  },
  {
    name: "Events",
    icon: "bell",
    group: "Data",
    section: "events",
    show: (query) => <EventsPage query={query} />,
  },
  {
    name: "Streams",
    icon: "logs",
    group: "Data",
    section: "streams",
    depth: 1,
    show: (query, name) =>
      name === undefined ? (
        <StreamsPage query={query} />
      ) : (
        <StreamPage key={`${query["scope"]}/${name}`} name={name} query={query} />
      ),
  },
  {
    name: "Lists",
    icon: "queue",
    group: "Data",
    section: "lists",
    show: (query) => <StateListsPage query={query} />,
  },
  {
    name: "SQL",
    icon: "database",
    group: "Server",
    section: "sql",
    show: (query) => <SqlPage query={query} />,
  },
  {
    name: "Bulk actions",
    icon: "checklist",
    group: "Server",
    section: "jobs",
    depth: 1,
    show: (_query, id) => (id === undefined ? <JobsPage /> : <BulkJobPage id={id} />),
  },
  {
    name: "Audit log",
    icon: "audit",
    group: "Server",
    section: "audit",
    show: (query) => <AuditLogPage query={query} />,
  },
  {
    name: "Health",
    icon: "heart",
    group: "Server",
    section: "health",
    show: (query) => <HealthPage query={query} />,
  },
];

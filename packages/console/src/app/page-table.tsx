/** The pages of the console. Each page has a directory and an entry in this file. */
import type { NavigationEntry, Route } from "@holdfast/ui";
import type { JSX } from "preact";

import { AuditPage } from "../audit/audit-page.tsx";
import { ComparePage } from "../compare/compare-page.tsx";
import { EventsPage } from "../data/events-page.tsx";
import { ListsPage } from "../data/lists-page.tsx";
import { StreamsPage } from "../data/streams-page.tsx";
import { DecisionsPage } from "../decisions/decisions-page.tsx";
import { FailuresPage } from "../failures/failures-page.tsx";
import { HealthPage } from "../health/health-page.tsx";
import { IncidentPage } from "../incidents/incident-page.tsx";
import { IncidentsPage } from "../incidents/incidents-page.tsx";
import { InvocationList } from "../invocations/invocation-list.tsx";
import { InvocationPage } from "../invocations/invocation-page.tsx";
import { JobPage } from "../jobs/job-page.tsx";
import { JobsPage } from "../jobs/jobs-page.tsx";
import { LimitsPage } from "../limits/limits-page.tsx";
import { ObjectPage } from "../objects/object-page.tsx";
import { ObjectsPage } from "../objects/objects-page.tsx";
import { Overview } from "../overview/overview.tsx";
import { SchedulePage } from "../schedules/schedule-page.tsx";
import { SchedulesPage } from "../schedules/schedules-page.tsx";
import { ServicePage } from "../services/service-page.tsx";
import { ServicesPage } from "../services/services-page.tsx";
import { SqlPage } from "../sql/sql-page.tsx";

type PageInfo = NavigationEntry & {
  /** Renders the page, or returns undefined if there is no such page. `rest` holds the URL segments after the section. */
  readonly show: (rest: readonly string[], query: Route["query"]) => JSX.Element | undefined;
};

/** All pages, in navigation order. */
export const PAGES: readonly PageInfo[] = [
  {
    name: "Overview",
    icon: "dashboard",
    group: "Monitor",
    section: "",
    show: (_rest, query) => <Overview query={query} />,
  },
  {
    name: "Incidents",
    icon: "siren",
    group: "Monitor",
    section: "incidents",
    show: ([id, ...rest], query) => {
      if (rest.length > 0) return undefined;
      return id === undefined ? <IncidentsPage /> : <IncidentPage id={id} query={query} />;
    },
  },
  {
    name: "Invocations",
    icon: "activity",
    group: "Monitor",
    section: "invocations",
    show: ([id, view, other, ...rest], query) => {
      if (id !== undefined && view === "compare" && rest.length === 0)
        return <ComparePage id={id} other={other} isWhole={query["all"] !== undefined} />;
      if (view !== undefined) return undefined;
      return id === undefined ? <InvocationList query={query} /> : <InvocationPage id={id} query={query} />;
    },
  },
  {
    name: "Failures",
    icon: "cross",
    group: "Monitor",
    section: "failures",
    show: ({ length }, query) => (length === 0 ? <FailuresPage query={query} /> : undefined),
  },
  {
    name: "Promises",
    icon: "approval",
    group: "Monitor",
    section: "decisions",
    show: ({ length }) => (length === 0 ? <DecisionsPage /> : undefined),
  },
  {
    name: "Services",
    icon: "boxes",
    group: "Application",
    section: "services",
    show: ([name, ...rest], query) => {
      if (rest.length > 0) return undefined;
      return name === undefined ? <ServicesPage query={query} /> : <ServicePage name={name} query={query} />;
    },
  },
  {
    name: "Objects",
    icon: "box",
    group: "Application",
    section: "objects",
    show: ([service, name, ...rest], query) => {
      if (rest.length > 0) return undefined;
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
    show: ([name, ...rest], query) => {
      if (rest.length > 0) return undefined;
      return name === undefined ? <SchedulesPage query={query} /> : <SchedulePage name={name} />;
    },
  },
  {
    name: "Limits",
    icon: "gauge",
    group: "Application",
    section: "limits",
    show: ({ length }) => (length === 0 ? <LimitsPage /> : undefined),
  },
  {
    name: "Events",
    icon: "bell",
    group: "Data",
    section: "events",
    show: ({ length }, query) => (length === 0 ? <EventsPage query={query} /> : undefined),
  },
  {
    name: "Streams",
    icon: "logs",
    group: "Data",
    section: "streams",
    show: ({ length }, query) => (length === 0 ? <StreamsPage query={query} /> : undefined),
  },
  {
    name: "Lists",
    icon: "queue",
    group: "Data",
    section: "lists",
    show: ({ length }, query) => (length === 0 ? <ListsPage query={query} /> : undefined),
  },
  {
    name: "SQL",
    icon: "database",
    group: "Server",
    section: "sql",
    show: ({ length }, query) => (length === 0 ? <SqlPage query={query} /> : undefined),
  },
  {
    name: "Bulk actions",
    icon: "checklist",
    group: "Server",
    section: "jobs",
    show: ([id, ...rest]) => {
      if (rest.length > 0) return undefined;
      return id === undefined ? <JobsPage /> : <JobPage id={id} />;
    },
  },
  {
    name: "Audit log",
    icon: "audit",
    group: "Server",
    section: "audit",
    show: ({ length }, query) => (length === 0 ? <AuditPage query={query} /> : undefined),
  },
  {
    name: "Health",
    icon: "heart",
    group: "Server",
    section: "health",
    show: ({ length }, query) => (length === 0 ? <HealthPage query={query} /> : undefined),
  },
];

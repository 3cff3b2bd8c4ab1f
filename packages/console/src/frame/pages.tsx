/** The pages of the console. Each page has a directory and an entry in this file. */
import type { Place } from "@holdfast/ui";
import type { JSX } from "preact";

import { AuditPage } from "../audit/audit-page.tsx";
import { ComparePage } from "../compare/compare-page.tsx";
import { DecisionsPage } from "../decisions/decisions-page.tsx";
import { FailuresPage } from "../failures/failures-page.tsx";
import { HealthPage } from "../health/health-page.tsx";
import { InvocationList } from "../invocations/invocation-list.tsx";
import { InvocationPage } from "../invocations/invocation-page.tsx";
import { JobPage } from "../jobs/job-page.tsx";
import { JobsPage } from "../jobs/jobs-page.tsx";
import { LimitsPage } from "../limits/limits-page.tsx";
import { ObjectPage } from "../objects/object-page.tsx";
import { ObjectsPage } from "../objects/objects-page.tsx";
import { IncidentPage } from "../overview/incident-page.tsx";
import { Overview } from "../overview/overview.tsx";
import { SchedulePage } from "../schedules/schedule-page.tsx";
import { SchedulesPage } from "../schedules/schedules-page.tsx";
import { ServicePage } from "../services/service-page.tsx";
import { ServicesPage } from "../services/services-page.tsx";
import { SqlPage } from "../sql/sql-page.tsx";

type PageInfo = {
  /** The label in the navigation. Absent if the page is reached only through links. */
  readonly name?: string;
  /** The first segment of the page's URLs, or "" for the home page. */
  readonly section: string;
  /** Renders the page, or returns undefined if there is no such page. `rest` holds the URL segments after the section. */
  readonly show: (rest: readonly string[], query: Place["query"]) => JSX.Element | undefined;
};

/** All pages, in navigation order. */
export const PAGES: readonly PageInfo[] = [
  { name: "Overview", section: "", show: () => <Overview /> },
  {
    section: "incidents",
    show: ([id, ...rest]) =>
      rest.length > 0 ? undefined : id === undefined ? <Overview /> : <IncidentPage id={id} />,
  },
  {
    name: "Invocations",
    section: "invocations",
    show: ([id, view, other, ...rest], query) => {
      if (id !== undefined && view === "compare" && rest.length === 0)
        return <ComparePage id={id} other={other} isWhole={query["all"] !== undefined} />;
      if (view !== undefined) return undefined;
      return id === undefined ? <InvocationList query={query} /> : <InvocationPage id={id} />;
    },
  },
  {
    name: "Decisions",
    section: "decisions",
    show: ({ length }) => (length === 0 ? <DecisionsPage /> : undefined),
  },
  {
    name: "Failures",
    section: "failures",
    show: ({ length }, query) => (length === 0 ? <FailuresPage query={query} /> : undefined),
  },
  {
    name: "Objects",
    section: "objects",
    show: ([service, name, ...rest], query) => {
      if (rest.length > 0) return undefined;
      if (service === undefined) return <ObjectsPage query={query} />;
      return name === undefined ? undefined : (
        <ObjectPage service={service} name={name} scope={query["scope"]} />
      );
    },
  },
  {
    name: "Services",
    section: "services",
    show: ([name, ...rest]) => {
      if (rest.length > 0) return undefined;
      return name === undefined ? <ServicesPage /> : <ServicePage name={name} />;
    },
  },
  {
    name: "Schedules",
    section: "schedules",
    show: ([name, ...rest], query) => {
      if (rest.length > 0) return undefined;
      return name === undefined ? <SchedulesPage query={query} /> : <SchedulePage name={name} />;
    },
  },
  {
    name: "Limits",
    section: "limits",
    show: ({ length }) => (length === 0 ? <LimitsPage /> : undefined),
  },
  {
    name: "SQL",
    section: "sql",
    show: ({ length }, query) => (length === 0 ? <SqlPage query={query} /> : undefined),
  },
  {
    name: "Health",
    section: "health",
    show: ({ length }) => (length === 0 ? <HealthPage /> : undefined),
  },
  {
    name: "Jobs",
    section: "jobs",
    show: ([id, ...rest]) => {
      if (rest.length > 0) return undefined;
      return id === undefined ? <JobsPage /> : <JobPage id={id} />;
    },
  },
  {
    name: "Audit log",
    section: "audit",
    show: ({ length }, query) => (length === 0 ? <AuditPage query={query} /> : undefined),
  },
];

export const NAVIGATION: ReadonlyArray<{ readonly name: string; readonly section: string }> = PAGES.flatMap(
  ({ name, section }) => (name === undefined ? [] : [{ name, section }]),
);

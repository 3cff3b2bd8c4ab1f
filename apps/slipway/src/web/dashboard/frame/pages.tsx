/** The pages of the dashboard. */
import type { Place } from "@holdfast/ui";
import type { JSX } from "preact";

import { PRODUCTION } from "../../../model/production.ts";
import { AuditPage } from "../audit/audit-page.tsx";
import { DeploymentPage } from "../deployments/deployment-page.tsx";
import { DeploymentsPage } from "../deployments/deployments-page.tsx";
import { EnvironmentPage } from "../environments/environment-page.tsx";
import { MachinePage } from "../machine/machine-page.tsx";
import { ProjectsPage } from "../projects/projects-page.tsx";
import { TokensPage } from "../tokens/tokens-page.tsx";

type PageInfo = {
  /** The label in the navigation. */
  readonly name: string;
  /** The first segment of the page's paths. */
  readonly section: string;
  /** Returns undefined if there is no such page. `rest` holds the path segments after the section. */
  readonly show: (rest: readonly string[], query: Place["query"]) => JSX.Element | undefined;
};

/** The pages, in navigation order. */
export const PAGES: readonly PageInfo[] = [
  {
    name: "Projects",
    section: "projects",
    show: ([project, environment = PRODUCTION, tab, ...rest]) => {
      if (rest.length > 0) return undefined;
      if (project === undefined) return <ProjectsPage />;
      return <EnvironmentPage project={project} environment={environment} tab={tab} />;
    },
  },
  {
    name: "Deployments",
    section: "deployments",
    show: ([id, ...rest], query) => {
      if (rest.length > 0) return undefined;
      return id === undefined ? <DeploymentsPage query={query} /> : <DeploymentPage id={id} query={query} />;
    },
  },
  {
    name: "Machine",
    section: "machine",
    show: ({ length }) => (length === 0 ? <MachinePage /> : undefined),
  },
  {
    name: "Audit log",
    section: "audit",
    show: ({ length }, query) => (length === 0 ? <AuditPage query={query} /> : undefined),
  },
  {
    name: "Tokens",
    section: "tokens",
    show: ({ length }) => (length === 0 ? <TokensPage /> : undefined),
  },
];

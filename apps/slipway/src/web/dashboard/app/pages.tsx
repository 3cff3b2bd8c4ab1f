/** The pages of the dashboard. */
import type { NavigationEntry, Route } from "@holdfast/ui";
import type { JSX } from "preact";

import { PRODUCTION } from "../../../model/environment-names.ts";
import { AuditPage } from "../audit/audit-page.tsx";
import { DeploymentPage } from "../deployments/deployment-page.tsx";
import { DeploymentsPage } from "../deployments/deployments-page.tsx";
import { EnvironmentPage, ENVIRONMENT_TABS } from "../environments/environment-page.tsx";
import { MachinePage } from "../machine/machine-page.tsx";
import { ProjectsPage } from "../projects/projects-page.tsx";
import { TokensPage } from "../tokens/tokens-page.tsx";

type PageInfo = NavigationEntry & {
  /** Returns undefined if there is no such page. `rest` holds the path segments after the section. */
  readonly show: (rest: readonly string[], query: Route["query"]) => JSX.Element | undefined;
};

/** The group of the pages that require the admin role. */
export const ADMIN_PAGE_GROUP = "Administration";

/** The pages, in navigation order. */
export const PAGES: readonly PageInfo[] = [
  {
    name: "Projects",
    icon: "layers",
    group: "Applications",
    section: "projects",
    show: ([project, environment = PRODUCTION, tab = "", ...rest], query) => {
      if (rest.length > 0 || !ENVIRONMENT_TABS.has(tab)) return undefined;
      if (project === undefined) return <ProjectsPage />;
      return <EnvironmentPage project={project} environment={environment} tab={tab} query={query} />;
    },
  },
  {
    name: "Deployments",
    icon: "rocket",
    group: "Applications",
    section: "deployments",
    show: ([id, ...rest], query) => {
      if (rest.length > 0) return undefined;
      return id === undefined ? <DeploymentsPage query={query} /> : <DeploymentPage id={id} query={query} />;
    },
  },
  {
    name: "Regions",
    icon: "globe",
    group: "Applications",
    section: "machine",
    show: ({ length }) => (length === 0 ? <MachinePage /> : undefined),
  },
  {
    name: "Audit log",
    icon: "audit",
    group: ADMIN_PAGE_GROUP,
    section: "audit",
    show: ({ length }, query) => (length === 0 ? <AuditPage query={query} /> : undefined),
  },
  {
    name: "Tokens",
    icon: "key",
    group: ADMIN_PAGE_GROUP,
    section: "tokens",
    show: ({ length }) => (length === 0 ? <TokensPage /> : undefined),
  },
];

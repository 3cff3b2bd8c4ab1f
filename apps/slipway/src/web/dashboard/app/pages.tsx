/** The pages of the dashboard. */
import type { PageEntry } from "@holdfast/ui";

import { PRODUCTION } from "../../../model/environment-names.ts";
import { AuditPage } from "../audit/audit-page.tsx";
import { DeploymentPage } from "../deployments/deployment-page.tsx";
import { DeploymentsPage } from "../deployments/deployments-page.tsx";
import { EnvironmentPage, ENVIRONMENT_TABS } from "../environments/environment-page.tsx";
import { MachinePage } from "../machine/machine-page.tsx";
import { ProjectsPage } from "../projects/projects-page.tsx";
import { TokensPage } from "../tokens/tokens-page.tsx";

/** The group of the pages that require the admin role. */
export const ADMIN_PAGE_GROUP = "Administration";

/** The pages, in navigation order. */
export const PAGES: readonly PageEntry[] = [
  {
    name: "Projects",
    icon: "layers",
    group: "Applications",
    section: "projects",
    depth: 3,
    show: (query, project, environment = PRODUCTION, tab = "") => {
      if (!ENVIRONMENT_TABS.has(tab)) return undefined;
      if (project === undefined) return <ProjectsPage />;
      return <EnvironmentPage project={project} environment={environment} tab={tab} query={query} />;
    },
  },
  {
    name: "Deployments",
    icon: "rocket",
    group: "Applications",
    section: "deployments",
    depth: 1,
    show: (query, id) =>
      id === undefined ? <DeploymentsPage query={query} /> : <DeploymentPage id={id} query={query} />,
  },
  {
    name: "Regions",
    icon: "globe",
    group: "Applications",
    section: "machine",
    show: () => <MachinePage />,
  },
  {
    name: "Audit log",
    icon: "audit",
    group: ADMIN_PAGE_GROUP,
    section: "audit",
    show: (query) => <AuditPage query={query} />,
  },
  {
    name: "Tokens",
    icon: "key",
    group: ADMIN_PAGE_GROUP,
    section: "tokens",
    show: () => <TokensPage />,
  },
];

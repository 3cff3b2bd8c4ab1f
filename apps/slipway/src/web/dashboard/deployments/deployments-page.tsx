/** Lists the deployments of all projects, newest first. The filter is stored in the URL. */
import { EmptyState, errorText, navigate, hrefTo, Tabs, type UiRoute } from "@holdfast/ui";
import type { JSX } from "preact";

import { DEPLOYING_STATUSES, type DeploymentStatus } from "../../../model/deployment-status.ts";
import { DashboardPage } from "../components/page.tsx";
import { useQuery } from "../session/session.ts";
import { DeploymentList } from "./deployment-list.tsx";

const PAGE_LENGTH = 50;
const FILTERS: ReadonlyArray<readonly [name: string, key: string, statuses: readonly DeploymentStatus[]]> = [
  ["All", "", []],
  ["In flight", "open", DEPLOYING_STATUSES],
  ["Running", "ready", ["ready"]],
  ["Failed", "failed", ["failed"]],
];

export function DeploymentsPage({ query }: { readonly query: UiRoute["query"] }): JSX.Element {
  const { state = "", project, before } = query;
  const statuses = FILTERS.find(([, key]) => key === state)?.[2] ?? [];
  const status = statuses.length === 0 ? undefined : statuses;
  const { value: projects } = useQuery("projects", (api) => api.projects());
  const filter = {
    ...(status === undefined ? {} : { status }),
    ...(project === undefined ? {} : { project }),
    ...(before === undefined ? {} : { before: Number(before) }),
    limit: PAGE_LENGTH,
  };
  const { value: deployments, error } = useQuery(`deployments ${JSON.stringify(filter)}`, (api) =>
    api.deployments(filter),
  );
  const tabs = FILTERS.map(([name, key]) => ({
    name,
    href: hrefTo(["deployments"], { project, state: key === "" ? undefined : key }),
    isCurrent: key === state,
  }));
  const last = deployments?.at(-1);
  return (
    <DashboardPage
      title="Deployments"
      summary="The deployments of all projects, newest first."
      cli={["list", ...(project === undefined ? [] : [project])]}
    >
      <Tabs label="Status" tabs={tabs}>
        <select
          aria-label="Project"
          value={project ?? ""}
          onChange={({ currentTarget: { value } }) =>
            navigate(["deployments"], { state: query["state"], project: value === "" ? undefined : value })
          }
        >
          <option value="">All projects</option>
          {projects?.map(({ id, name }) => (
            <option key={id} value={name}>
              {name}
            </option>
          ))}
        </select>
      </Tabs>
      {error !== undefined && <p class="problem">{errorText(error)}</p>}
      {deployments !== undefined && <DeploymentList deployments={deployments} showsProject />}
      {deployments?.length === 0 &&
        (state === "" ? (
          <EmptyState icon="rocket" title="No deployments" command="slipway deploy">
            Run this command in the directory of an application.
          </EmptyState>
        ) : (
          <EmptyState icon="search" title="No deployments have this status">
            <a href={hrefTo(["deployments"], { project })}>View all deployments</a>
          </EmptyState>
        ))}
      <p class="pages">
        {before !== undefined && (
          <a href={hrefTo(["deployments"], { ...query, before: undefined })}>Newest</a>
        )}
        {deployments?.length === PAGE_LENGTH && last !== undefined && (
          <a href={hrefTo(["deployments"], { ...query, before: String(last.createdAt) })}>Older</a>
        )}
      </p>
    </DashboardPage>
  );
}

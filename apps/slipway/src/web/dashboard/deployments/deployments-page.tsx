/** Lists the deployments of all projects, newest first. The filter is stored in the URL. */
import { errorText, goTo, linkTo, type Place } from "@holdfast/ui";
import type { JSX } from "preact";

import { UNDER_WAY, type DeploymentStatus } from "../../../model/deployment-status.ts";
import { Page } from "../frame/page.tsx";
import { useAnswer } from "../frame/session.ts";
import { DeploymentList } from "./deployment-list.tsx";

const PAGE_LENGTH = 50;
const FILTERS: ReadonlyArray<readonly [name: string, key: string, statuses: readonly DeploymentStatus[]]> = [
  ["All", "", []],
  ["In flight", "open", UNDER_WAY],
  ["Running", "ready", ["ready"]],
  ["Failed", "failed", ["failed"]],
];

export function DeploymentsPage({ query }: { readonly query: Place["query"] }): JSX.Element {
  const { state = "", project, before } = query;
  const statuses = FILTERS.find(([, key]) => key === state)?.[2] ?? [];
  const status = statuses.length === 0 ? undefined : statuses;
  const { value: projects } = useAnswer("projects", (api) => api.projects());
  const filter = {
    ...(status === undefined ? {} : { status }),
    ...(project === undefined ? {} : { project }),
    ...(before === undefined ? {} : { before: Number(before) }),
    limit: PAGE_LENGTH,
  };
  const { value: deployments, error } = useAnswer(`deployments ${JSON.stringify(filter)}`, (api) =>
    api.deployments(filter),
  );
  const last = deployments?.at(-1);
  return (
    <Page title="Deployments" heading="Deployments">
      <div class="views">
        <ul>
          {FILTERS.map(([name, key]) => (
            <li key={key}>
              <a
                href={linkTo(["deployments"], { project, state: key === "" ? undefined : key })}
                aria-current={key === state ? "page" : undefined}
              >
                {name}
              </a>
            </li>
          ))}
        </ul>
        <select
          aria-label="Project"
          value={project ?? ""}
          onChange={({ currentTarget: { value } }) =>
            goTo(["deployments"], { state: query["state"], project: value === "" ? undefined : value })
          }
        >
          <option value="">All projects</option>
          {projects?.map(({ id, name }) => (
            <option key={id} value={name}>
              {name}
            </option>
          ))}
        </select>
      </div>
      {error !== undefined && <p class="problem">{errorText(error)}</p>}
      {deployments !== undefined && <DeploymentList deployments={deployments} isOfMany />}
      {deployments?.length === 0 && <p class="empty">No deployments.</p>}
      <p class="pages">
        {before !== undefined && (
          <a href={linkTo(["deployments"], { ...query, before: undefined })}>Newest</a>
        )}
        {deployments?.length === PAGE_LENGTH && last !== undefined && (
          <a href={linkTo(["deployments"], { ...query, before: String(last.createdAt) })}>Older</a>
        )}
      </p>
    </Page>
  );
}

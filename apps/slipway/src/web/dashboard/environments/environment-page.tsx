/** The page of one environment: its address, live version, available actions and settings. */
import { errorText, linkTo, Name, StateMark } from "@holdfast/ui";
import type { JSX } from "preact";

import { PRODUCTION } from "../../../model/production.ts";
import type { EnvironmentView, ProjectView } from "../../../operations/views.ts";
import { DeleteProject } from "../deletion/delete-project.tsx";
import { DeletionNotice } from "../deletion/deletion-notice.tsx";
import { DeploymentList } from "../deployments/deployment-list.tsx";
import { Page } from "../frame/page.tsx";
import { useAnswer, useDeployments } from "../frame/session.ts";
import { DELETED, lifeOf } from "../parts/environment-state.ts";
import { HostLink } from "../parts/host-link.tsx";
import { PlaceName } from "../parts/place-name.tsx";
import { Domains } from "./domains.tsx";
import { EnvironmentActions } from "./environment-actions.tsx";
import { Held } from "./held.tsx";
import { History } from "./history.tsx";
import { Requests } from "./requests.tsx";
import { Variables } from "./variables.tsx";

const TABS: ReadonlyArray<readonly [name: string, key: string]> = [
  ["Deployments", ""],
  ["Variables", "variables"],
  ["Domains", "domains"],
  ["History", "switches"],
];

type EnvironmentPageProps = {
  readonly project: string;
  readonly environment: string;
  readonly tab: string | undefined;
};

export function EnvironmentPage({ project, environment, tab = "" }: EnvironmentPageProps): JSX.Element {
  const { value: projects, error } = useAnswer("projects", (api) => api.projects());
  const found = projects?.find(({ name }) => name === project);
  const place = found?.environments.find(({ name }) => name === environment);
  if (found === undefined || place === undefined) {
    const isMissing = projects !== undefined;
    return (
      <Page
        title={project}
        heading={
          isMissing ? `${found === undefined ? "Project" : "Environment"} not found` : <Name>{project}</Name>
        }
      >
        <p class="lead">
          {error !== undefined && errorText(error)}
          {isMissing && <a href={linkTo(["projects"])}>View all projects</a>}
        </p>
      </Page>
    );
  }
  return (
    <Page
      title={environment === PRODUCTION ? project : `${project} ${environment}`}
      heading={<Heading project={found} environment={place} />}
    >
      <p class="lead">
        {place.hosts.map((host) => (
          <span key={host} class="address">
            <HostLink host={host} />
          </span>
        ))}
      </p>
      {found.deletion === undefined && <Trouble environment={place} />}
      <DeletionNotice project={found} />
      <Requests environment={place} />
      <Held project={project} environment={place} />
      {found.deletion === undefined && <EnvironmentActions project={project} environment={place} />}
      <Environments project={found} shown={environment} />
      <div class="views">
        <ul>
          {TABS.map(([name, key]) => (
            <li key={key}>
              <a
                href={linkTo(["projects", project, environment, ...(key === "" ? [] : [key])])}
                aria-current={key === tab ? "page" : undefined}
              >
                {name}
              </a>
            </li>
          ))}
        </ul>
      </div>
      {tab === "" && <Newest project={project} environment={environment} />}
      {tab === "variables" && <Variables project={project} environment={environment} />}
      {tab === "domains" && <Domains project={project} environment={environment} />}
      {tab === "switches" && <History project={project} environment={environment} />}
      {found.deletion === undefined && <DeleteProject project={found} />}
    </Page>
  );
}

/** Explains why the environment is not serving, with a link to the details. */
function Trouble({ environment }: { readonly environment: EnvironmentView }): JSX.Element | null {
  const { live, instances, isStopped, awaited } = environment;
  if (awaited !== undefined) {
    return (
      <p>
        Requests are waiting for <a href={linkTo(["deployments", awaited])}>the next deployment</a>. If it
        takes too long, you can cancel it from its page.
      </p>
    );
  }
  if (live === undefined || isStopped || instances.trouble === undefined) return null;
  return (
    <p>
      Reason: <Name>{instances.trouble.reason}</Name>. <a href={linkTo(["deployments", live])}>View logs</a>
    </p>
  );
}

type HeadingProps = { readonly project: ProjectView; readonly environment: EnvironmentView };

function Heading({ project, environment }: HeadingProps): JSX.Element {
  const { name, live } = environment;
  const { mark, tone, words } = project.deletion === undefined ? lifeOf(environment) : DELETED;
  return (
    <>
      {live !== undefined && <StateMark mark={mark} tone={tone} />}{" "}
      <PlaceName project={project.name} environment={name} /> {words}
    </>
  );
}

type EnvironmentsProps = { readonly project: ProjectView; readonly shown: string };

/** Shows navigation links to a project's production and preview environments. */
function Environments({ project: { name, environments }, shown }: EnvironmentsProps): JSX.Element | null {
  if (environments.length < 2) return null;
  return (
    <p class="environments">
      {environments.map((environment) => (
        <a
          key={environment.id}
          href={linkTo(["projects", name, environment.name])}
          aria-current={environment.name === shown ? "page" : undefined}
        >
          <Name>{environment.name}</Name>
        </a>
      ))}
    </p>
  );
}

function Newest({
  project,
  environment,
}: {
  readonly project: string;
  readonly environment: string;
}): JSX.Element {
  const { value: deployments, error } = useDeployments(project, environment);
  if (error !== undefined) return <p class="problem">{errorText(error)}</p>;
  return (
    <>
      {deployments !== undefined && <DeploymentList deployments={deployments} />}
      {deployments?.length === 0 && <p class="empty">No deployments yet.</p>}
    </>
  );
}

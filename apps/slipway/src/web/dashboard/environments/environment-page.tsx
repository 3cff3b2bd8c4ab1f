/** The page of one environment of a project. Its tabs show the overview, the deployments, the logs and the settings. */
import { EmptyState, errorText, Icon, linkTo, Name, Section, Tabs, type Place, type Tab } from "@holdfast/ui";
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";

import { ALL_INSTANCES } from "../../../model/log-sources.ts";
import { PRODUCTION } from "../../../model/production.ts";
import type { EnvironmentView, ProjectView } from "../../../operations/views.ts";
import { EnvironmentCanary } from "../canary/canary-rollout.tsx";
import { DeleteProject } from "../deletion/delete-project.tsx";
import { DeletionNotice } from "../deletion/deletion-notice.tsx";
import { Page } from "../frame/page.tsx";
import { ForRole } from "../frame/role.tsx";
import { useAnswer } from "../frame/session.ts";
import { logCommand, logSelectionOf } from "../logs/log-query.ts";
import { DELETED, lifeOf } from "../parts/environment-state.ts";
import { PlaceName } from "../parts/place-name.tsx";
import { useErrorAlarms } from "../projects/use-needs.ts";
import { TrafficCharts } from "../traffic/traffic-charts.tsx";
import { Domains } from "./domains.tsx";
import { EnvironmentActions, EnvironmentProgress } from "./environment-actions.tsx";
import { FailedSwitches } from "./failed-switches.tsx";
import { Held } from "./held.tsx";
import { History } from "./history.tsx";
import { LiveLogs } from "./live-logs.tsx";
import { LiveVersion, NothingLive } from "./live-version.tsx";
import { Plan } from "./plan.tsx";
import { RecentDeployments } from "./recent-deployments.tsx";
import { Requests } from "./requests.tsx";
import { Variables } from "./variables.tsx";

/** The name of each tab, by the last segment of its path. */
export const TABS: ReadonlyMap<string, string> = new Map([
  ["", "Overview"],
  ["deployments", "Deployments"],
  ["logs", "Logs"],
  ["variables", "Variables"],
  ["domains", "Domains"],
  ["switches", "History"],
  ["settings", "Settings"],
]);
const CRUMBS = [{ name: "Projects", href: linkTo(["projects"]) }];
const RECENT_DEPLOYMENTS = 5;

type EnvironmentPageProps = {
  readonly project: string;
  readonly environment: string;
  readonly tab: string;
  readonly query: Place["query"];
};

export function EnvironmentPage({ project, environment, tab, query }: EnvironmentPageProps): JSX.Element {
  const { value: projects, error } = useAnswer("projects", (api) => api.projects());
  const found = projects?.find(({ name }) => name === project);
  const place = found?.environments.find(({ name }) => name === environment);
  const [logged, setLogged] = useState<string>();
  useEffect(() => setLogged((last) => last ?? place?.live), [place?.live]);
  const page = {
    title: environment === PRODUCTION ? project : `${project} ${environment}`,
    heading: <PlaceName project={project} environment={environment} />,
    crumbs: CRUMBS,
  };
  if (found === undefined || place === undefined) {
    return (
      <Page {...page} summary={error === undefined ? undefined : errorText(error)}>
        {projects !== undefined && <NotFound what={found === undefined ? "Project" : "Environment"} />}
      </Page>
    );
  }
  const life = found.deletion === undefined ? lifeOf(place) : DELETED;
  const log = logged === undefined ? undefined : logSelectionOf(logged, query, ALL_INSTANCES);
  return (
    <Page
      {...page}
      state={life}
      summary={<Summary project={project} environment={place} words={life.words} />}
      actions={
        <>
          <EnvironmentChoice project={found} shown={environment} tab={tab} />
          {found.deletion === undefined && (
            <ForRole needs="deploy">
              <EnvironmentActions project={project} environment={place} />
            </ForRole>
          )}
        </>
      }
      cli={tab === "logs" && log !== undefined ? logCommand(log) : commandOf(project, environment, tab)}
    >
      <EnvironmentProgress project={project} environment={environment} />
      {found.deletion === undefined && <Trouble project={project} environment={place} />}
      {environment === PRODUCTION && !place.isStopped && found.deletion === undefined && (
        <ServerErrors project={project} />
      )}
      <DeletionNotice project={found} />
      <Plan environment={place} />
      <Requests environment={place} />
      <FailedSwitches environment={place} />
      <Held project={project} environment={place} />
      <Tabs label="Views" tabs={tabsOf(found, environment, tab)} />
      {tab === "" && <Overview project={project} environment={place} query={query} />}
      {tab === "deployments" && (
        <RecentDeployments project={project} environment={place} before={query["before"]} />
      )}
      {tab === "logs" &&
        (place.live === undefined ? (
          <NothingLive environment={place} />
        ) : (
          <LiveLogs
            shown={logged ?? place.live}
            live={place.live}
            query={query}
            onShowLive={() => setLogged(place.live)}
          />
        ))}
      {tab === "variables" && <Variables project={project} environment={environment} />}
      {tab === "domains" && <Domains project={project} environment={environment} />}
      {tab === "switches" && <History project={project} environment={environment} />}
      {tab === "settings" && hasSettings(found, environment) && <DeleteProject project={found} />}
    </Page>
  );
}

type SummaryProps = {
  readonly project: string;
  readonly environment: EnvironmentView;
  readonly words: string;
};

function Summary({ project, environment, words }: SummaryProps): JSX.Element {
  return (
    <>
      <PlaceName project={project} environment={environment.name} /> {words}
      {healthText(environment)}.
    </>
  );
}

/** The settings apply to the whole project, so a preview shows them only if the project has no production environment. */
function hasSettings({ deletion, environments }: ProjectView, environment: string): boolean {
  return (
    deletion === undefined &&
    (environment === PRODUCTION || environments.every(({ name }) => name !== PRODUCTION))
  );
}

function tabsOf(project: ProjectView, environment: string, current: string): readonly Tab[] {
  return [...TABS]
    .filter(([key]) => key !== "settings" || hasSettings(project, environment))
    .map(([key, name]) => ({
      name,
      href: linkTo(["projects", project.name, environment, ...(key === "" ? [] : [key])]),
      isCurrent: key === current,
    }));
}

function healthText({ instances: { all, healthy } }: EnvironmentView): string {
  return all === 0 ? "" : `, with ${healthy} of ${all} web ${all === 1 ? "instance" : "instances"} healthy`;
}

function commandOf(project: string, environment: string, tab: string): readonly string[] {
  const inEnvironment = environment === PRODUCTION ? [] : ["--env", environment];
  if (tab === "deployments") return ["list", project, ...inEnvironment];
  if (tab === "variables") return ["env", "list", "--project", project, ...inEnvironment];
  return ["status", project, ...inEnvironment];
}

type PlaceProps = { readonly project: string; readonly environment: EnvironmentView };

function Overview({
  project,
  environment,
  query,
}: PlaceProps & { readonly query: Place["query"] }): JSX.Element {
  const { name, latest } = environment;
  return (
    <>
      <EnvironmentCanary project={project} environment={environment} />
      <LiveVersion environment={environment} />
      <TrafficCharts project={project} environment={name} query={query} />
      {latest !== undefined && (
        <Section
          title="Recent deployments"
          actions={<a href={linkTo(["projects", project, name, "deployments"])}>View all deployments</a>}
        >
          <RecentDeployments project={project} environment={environment} limit={RECENT_DEPLOYMENTS} />
        </Section>
      )}
    </>
  );
}

/** Explains why the environment is not serving, with a link to the details. */
function Trouble({ project, environment }: PlaceProps): JSX.Element | null {
  const { name, live, instances, isStopped, awaited, startFailure } = environment;
  if (awaited !== undefined) {
    return (
      <p class="notice retry">
        Requests are waiting for <a href={linkTo(["deployments", awaited])}>the next deployment</a>. If it
        takes too long, you can cancel it from its page.
      </p>
    );
  }
  const reason = instances.trouble === undefined ? startFailure : `${instances.trouble.reason}.`;
  if (live === undefined || isStopped || reason === undefined) return null;
  return (
    <p class="notice stop">
      Reason: <Name>{reason}</Name> <a href={linkTo(["projects", project, name, "logs"])}>View logs</a>
    </p>
  );
}

type EnvironmentChoiceProps = { readonly project: ProjectView; readonly shown: string; readonly tab: string };

/** Switches between a project's production and preview environments. */
function EnvironmentChoice({
  project: { name, environments },
  shown,
  tab,
}: EnvironmentChoiceProps): JSX.Element | null {
  if (environments.length < 2) return null;
  return (
    <details class="menu">
      <summary class="button" aria-label={`Environment: ${shown}`}>
        <Icon name="branch" /> <Name>{shown}</Name> <Icon name="expanded" />
      </summary>
      <ul>
        {environments.map((environment) => (
          <li key={environment.id}>
            <a
              href={linkTo(["projects", name, environment.name, tab === "settings" ? "" : tab])}
              aria-current={environment.name === shown ? "true" : undefined}
            >
              <Name>{environment.name}</Name>
            </a>
          </li>
        ))}
      </ul>
    </details>
  );
}

function NotFound({ what }: { readonly what: string }): JSX.Element {
  return (
    <EmptyState icon="search" title={`${what} not found`}>
      It may have been deleted. <a href={linkTo(["projects"])}>View all projects</a>
    </EmptyState>
  );
}

function ServerErrors({ project }: { readonly project: string }): JSX.Element | null {
  const alarm = useErrorAlarms()(project);
  return alarm === undefined ? null : (
    <p class="notice stop">
      {alarm.word} <a href={linkTo(["projects", project, PRODUCTION, "logs"])}>View logs</a>
    </p>
  );
}

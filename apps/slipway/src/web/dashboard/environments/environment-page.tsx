/** The page of one environment of a project. Its tabs show the overview, the deployments, the logs and the settings. */
import {
  EmptyState,
  errorText,
  Icon,
  linkTo,
  Section,
  Tabs,
  UserText,
  type Route,
  type Tab,
} from "@holdfast/ui";
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";

import { PRODUCTION } from "../../../model/environment-names.ts";
import { ALL_INSTANCES_LOG } from "../../../model/log-sources.ts";
import type { EnvironmentView, ProjectView } from "../../../operations/views.ts";
import { planRows } from "../../../text/plan-report.ts";
import { EnvironmentActions, EnvironmentProgress } from "../actions/environment-actions.tsx";
import { EnvironmentCanary } from "../canary/canary-rollout.tsx";
import { DELETED_STATUS, environmentStatus } from "../components/environment-badge.ts";
import { EnvironmentLabel } from "../components/environment-label.tsx";
import { Page } from "../components/page.tsx";
import { DeleteProject, DeletionNotice } from "../deletion/delete-project.tsx";
import { logCommand, parseLogSelection, selectLog, LogViewer } from "../logs/log-view.tsx";
import { useErrorAlarms } from "../projects/use-urgent-problems.ts";
import {
  RequireRole,
  useQuery,
  useDeployment,
  type EnvironmentViewProps,
  type EnvironmentKey,
} from "../session/session.ts";
import { TrafficCharts } from "../traffic/traffic-charts.tsx";
import { DomainSettings } from "./domains.tsx";
import { LiveVersion, NoLiveDeployment } from "./live-version.tsx";
import { RecentDeployments } from "./recent-deployments.tsx";
import { SwitchHistory, HoldNotice, FailedSwitches, PendingSwitches } from "./switch-notices.tsx";
import { VariableSettings } from "./variables.tsx";

/** The name of each tab, by the last segment of its path. */
export const ENVIRONMENT_TABS: ReadonlyMap<string, string> = new Map([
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

type EnvironmentPageProps = EnvironmentKey & {
  readonly tab: string;
  readonly query: Route["query"];
};

export function EnvironmentPage({ project, environment, tab, query }: EnvironmentPageProps): JSX.Element {
  const { value: projects, error } = useQuery("projects", (api) => api.projects());
  const found = projects?.find(({ name }) => name === project);
  const target = found?.environments.find(({ name }) => name === environment);
  const [logged, setLogged] = useState<string>();
  useEffect(() => setLogged((last) => last ?? target?.live), [target?.live]);
  const page = {
    title: environment === PRODUCTION ? project : `${project} ${environment}`,
    heading: <EnvironmentLabel project={project} environment={environment} />,
    crumbs: CRUMBS,
  };
  if (found === undefined || target === undefined) {
    return (
      <Page {...page} summary={error === undefined ? undefined : errorText(error)}>
        {projects !== undefined && <NotFound what={found === undefined ? "Project" : "Environment"} />}
      </Page>
    );
  }
  const status = found.deletion === undefined ? environmentStatus(target) : DELETED_STATUS;
  const log = logged === undefined ? undefined : parseLogSelection(logged, query, ALL_INSTANCES_LOG);
  return (
    <Page
      {...page}
      state={status}
      summary={[page.heading, ` ${status.phrase}${healthText(target)}.`]}
      actions={
        <>
          <EnvironmentChoice project={found} shown={environment} tab={tab} />
          {found.deletion === undefined && (
            <RequireRole needs="deploy">
              <EnvironmentActions project={project} environment={target} />
            </RequireRole>
          )}
        </>
      }
      cli={tab === "logs" && log !== undefined ? logCommand(log) : cliCommand(project, environment, tab)}
    >
      <EnvironmentProgress project={project} environment={environment} />
      {found.deletion === undefined && <ProblemNotice project={project} environment={target} />}
      {environment === PRODUCTION && !target.isStopped && found.deletion === undefined && (
        <ServerErrors project={project} />
      )}
      <DeletionNotice project={found} />
      <PlanSummary environment={target} />
      <PendingSwitches environment={target} />
      <FailedSwitches environment={target} />
      <HoldNotice project={project} environment={target} />
      <Tabs label="Views" tabs={listTabs(found, environment, tab)} />
      {tab === "" && <Overview project={project} environment={target} query={query} />}
      {tab === "deployments" && (
        <RecentDeployments project={project} environment={target} before={query["before"]} />
      )}
      {tab === "logs" &&
        (target.live === undefined ? (
          <NoLiveDeployment environment={target} />
        ) : (
          <LiveLogs
            shown={logged ?? target.live}
            live={target.live}
            query={query}
            onShowLive={() => setLogged(target.live)}
          />
        ))}
      {tab === "variables" && <VariableSettings project={project} environment={environment} />}
      {tab === "domains" && <DomainSettings project={project} environment={environment} />}
      {tab === "switches" && <SwitchHistory project={project} environment={environment} />}
      {tab === "settings" && hasSettings(found, environment) && <DeleteProject project={found} />}
    </Page>
  );
}

/** The settings apply to the whole project, so a preview shows them only if the project has no production environment. */
function hasSettings({ deletion, environments }: ProjectView, environment: string): boolean {
  return (
    deletion === undefined &&
    (environment === PRODUCTION || environments.every(({ name }) => name !== PRODUCTION))
  );
}

function listTabs(project: ProjectView, environment: string, current: string): readonly Tab[] {
  return [...ENVIRONMENT_TABS]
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

function cliCommand(project: string, environment: string, tab: string): readonly string[] {
  const inEnvironment = environment === PRODUCTION ? [] : ["--env", environment];
  if (tab === "deployments") return ["list", project, ...inEnvironment];
  if (tab === "variables") return ["env", "list", "--project", project, ...inEnvironment];
  return ["status", project, ...inEnvironment];
}

function Overview({
  project,
  environment,
  query,
}: EnvironmentViewProps & { readonly query: Route["query"] }): JSX.Element {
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
function ProblemNotice({ project, environment }: EnvironmentViewProps): JSX.Element | null {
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
      Reason: <UserText>{reason}</UserText>{" "}
      <a href={linkTo(["projects", project, name, "logs"])}>View logs</a>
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
        <Icon name="branch" /> <UserText>{shown}</UserText> <Icon name="expanded" />
      </summary>
      <ul>
        {environments.map((environment) => (
          <li key={environment.id}>
            <a
              href={linkTo(["projects", name, environment.name, tab === "settings" ? "" : tab])}
              aria-current={environment.name === shown ? "true" : undefined}
            >
              <UserText>{environment.name}</UserText>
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

// The environment's plan while requests are in flight: what is live, what will be live and what is abandoned.

function PlanSummary({ environment }: { readonly environment: EnvironmentView }): JSX.Element | null {
  const rows = planRows(environment.plan);
  if (rows.length === 0) return null;
  return (
    <section class="notice" aria-label="Plan">
      {rows.map(([label, text]) => (
        <p key={`${label} ${text}`}>
          <span class="soft">{label}:</span> <UserText>{text}</UserText>
        </p>
      ))}
    </section>
  );
}

type LiveLogsProps = {
  /** The ID of the deployment whose logs are shown. It was live when the user opened the tab. */
  readonly shown: string;
  readonly live: string;
  readonly query: Route["query"];
  readonly onShowLive: () => void;
};

/** Shows the logs of an environment's version. A switch of the traffic does not replace the lines that the user is reading. */
function LiveLogs({ shown, live, query, onShowLive }: LiveLogsProps): JSX.Element {
  const { value: deployment } = useDeployment(shown);
  return (
    <div class="live-logs">
      {shown !== live && (
        <div class="notice retry with-action" role="status">
          <p>
            These are the logs of{" "}
            <a href={linkTo(["deployments", shown])}>
              {deployment === undefined ? shown : `#${deployment.number}`}
            </a>
            , which is no longer live.
          </p>
          <button onClick={onShowLive}>Show the live version</button>
        </div>
      )}
      <LogViewer {...parseLogSelection(shown, query, ALL_INSTANCES_LOG)} onChange={selectLog} />
    </div>
  );
}

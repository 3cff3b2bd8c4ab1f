/** The page of one environment of a project. Its tabs show the overview, the deployments, the logs and the settings. */
import {
  EmptyState,
  errorText,
  Icon,
  hrefTo,
  Section,
  Tabs,
  SafeText,
  type UiRoute,
  type Tab,
} from "@holdfast/ui";
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";

import { PRODUCTION } from "../../../model/environment-names.ts";
import { ALL_LOGS_SOURCE } from "../../../model/log-sources.ts";
import type { EnvironmentView, ProjectView } from "../../../operations/views.ts";
import { EnvironmentActionButtons, EnvironmentActionStatus } from "../actions/environment-actions.tsx";
import { OutdatedVariablesNotice } from "../artifacts/apply-variables.tsx";
import { DeployArtifactButton, DeployArtifactStatus } from "../artifacts/deploy-artifact.tsx";
import { EnvironmentCanaryPanel } from "../canary/canary-rollout.tsx";
import { DELETED_ENVIRONMENT_BADGE, environmentBadge } from "../components/environment-badge.ts";
import { EnvironmentLabel } from "../components/environment-label.tsx";
import { PullRequestNotice } from "../components/git-host-link.tsx";
import { DashboardPage } from "../components/page.tsx";
import { DeleteProjectPanel, DeletionNotice } from "../deletion/delete-project.tsx";
import { logsCliArgs, parseLogViewerQuery, setLogQuery, LogViewer } from "../logs/log-view.tsx";
import { useServerErrorBadges } from "../projects/use-urgent-problems.ts";
import { RepositoryNotices } from "../repository/repository-notices.tsx";
import { RepositoryPanel } from "../repository/repository-panel.tsx";
import { ScheduledCommandList, ScheduleFailureNotices } from "../schedules/scheduled-commands.tsx";
import {
  RequireRole,
  useQuery,
  useDeployment,
  type EnvironmentViewProps,
  type EnvironmentKey,
} from "../session/session.ts";
import { EnvironmentTrafficCharts } from "../traffic/traffic-charts.tsx";
import { DomainSettingsPanel } from "./domains.tsx";
import { LinkList } from "./link-list.tsx";
import { LiveVersionPanel, NoLiveDeploymentNotice } from "./live-version.tsx";
import { PlanSummary } from "./plan-summary.tsx";
import { RecentDeployments } from "./recent-deployments.tsx";
import {
  TrafficSwitchList,
  RollbackHoldNotice,
  FailedSwitchList,
  PendingSwitchList,
} from "./traffic-switch-notices.tsx";
import { EnvVarSettingsPanel } from "./variables.tsx";

/** The name of each tab, by the last segment of its path. */
export const ENVIRONMENT_TABS: ReadonlyMap<string, string> = new Map([
  ["", "Overview"],
  ["deployments", "Deployments"],
  ["logs", "Logs"],
  ["schedules", "Schedules"],
  ["variables", "Variables"],
  ["domains", "Domains"],
  ["switches", "History"],
  ["settings", "Settings"],
]);
const CRUMBS = [{ name: "Projects", href: hrefTo(["projects"]) }];
const RECENT_DEPLOYMENTS = 5;

type EnvironmentPageProps = EnvironmentKey & {
  readonly tab: string;
  readonly query: UiRoute["query"];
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
      <DashboardPage {...page} summary={error === undefined ? undefined : errorText(error)}>
        {projects !== undefined && <NotFound what={found === undefined ? "Project" : "Environment"} />}
      </DashboardPage>
    );
  }
  const status = found.deletion === undefined ? environmentBadge(target) : DELETED_ENVIRONMENT_BADGE;
  const log = logged === undefined ? undefined : parseLogViewerQuery(logged, query, ALL_LOGS_SOURCE);
  return (
    <DashboardPage
      {...page}
      state={status}
      summary={[page.heading, ` ${status.phrase}${healthText(target)}.`]}
      actions={
        <>
          <EnvironmentChoice project={found} shown={environment} tab={tab} />
          {found.deletion === undefined && <Actions project={project} environment={target} />}
        </>
      }
      cli={tab === "logs" && log !== undefined ? logsCliArgs(log) : cliCommand(project, environment, tab)}
    >
      <Notices project={found} environment={target} />
      <Tabs label="Views" tabs={listTabs(found, environment, tab)} />
      {tab === "" && <Overview project={project} environment={target} query={query} />}
      {tab === "deployments" && (
        <RecentDeployments project={project} environment={target} before={query["before"]} />
      )}
      {tab === "logs" &&
        (target.live === undefined ? (
          <NoLiveDeploymentNotice project={project} environment={target} />
        ) : (
          <LiveLogs
            shown={logged ?? target.live}
            live={target.live}
            query={query}
            onShowLive={() => setLogged(target.live)}
          />
        ))}
      {tab === "schedules" && (
        <ScheduledCommandList project={project} environment={target} log={query["log"]} />
      )}
      {tab === "variables" && <EnvVarSettingsPanel project={project} environment={environment} />}
      {tab === "domains" && <DomainSettingsPanel project={project} environment={environment} />}
      {tab === "switches" && <TrafficSwitchList project={project} environment={environment} />}
      {tab === "settings" && hasSettings(found, environment) && (
        <>
          <RepositoryPanel project={found} />
          <DeleteProjectPanel project={found} />
        </>
      )}
    </DashboardPage>
  );
}

type NoticesProps = { readonly project: ProjectView; readonly environment: EnvironmentView };

/** The notices that appear above every tab. */
function Notices({ project, environment }: NoticesProps): JSX.Element {
  const { name } = project;
  const isActive = project.deletion === undefined;
  return (
    <>
      <EnvironmentActionStatus project={name} environment={environment.name} />
      <DeployArtifactStatus project={name} environment={environment.name} />
      <PullRequestNotice pull={environment.pullRequest} />
      {isActive && <ProblemNotice project={name} environment={environment} />}
      {isActive && environment.name === PRODUCTION && !environment.isStopped && (
        <ServerErrors project={name} />
      )}
      {isActive && <RepositoryNotices project={project} />}
      <ScheduleFailureNotices project={name} environment={environment} />
      <DeletionNotice project={project} />
      <PlanSummary plan={environment.plan} />
      <PendingSwitchList environment={environment} />
      <FailedSwitchList environment={environment} />
      <RollbackHoldNotice project={name} environment={environment} />
      {isActive && <OutdatedVariablesNotice project={name} environment={environment} />}
    </>
  );
}

function Actions({ project, environment }: EnvironmentViewProps): JSX.Element {
  const { name, live, liveNumber = 0 } = environment;
  return (
    <RequireRole needs="deploy">
      {name !== PRODUCTION && live !== undefined && (
        <DeployArtifactButton origin={{ project, environment: name, id: live, number: liveNumber }} />
      )}
      <EnvironmentActionButtons project={project} environment={environment} />
    </RequireRole>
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
      href: hrefTo(["projects", project.name, environment, ...(key === "" ? [] : [key])]),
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
}: EnvironmentViewProps & { readonly query: UiRoute["query"] }): JSX.Element {
  const { name, latest } = environment;
  return (
    <>
      <EnvironmentCanaryPanel project={project} environment={environment} />
      <LiveVersionPanel project={project} environment={environment} />
      <LinkList environment={environment} />
      <EnvironmentTrafficCharts project={project} environment={name} query={query} />
      {latest !== undefined && (
        <Section
          title="Recent deployments"
          actions={<a href={hrefTo(["projects", project, name, "deployments"])}>View all deployments</a>}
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
        Requests are waiting for <a href={hrefTo(["deployments", awaited])}>the next deployment</a>. If it
        takes too long, you can cancel it from its page.
      </p>
    );
  }
  const reason = instances.trouble === undefined ? startFailure : `${instances.trouble.reason}.`;
  if (live === undefined || isStopped || reason === undefined) return null;
  return (
    <p class="notice stop">
      Reason: <SafeText>{reason}</SafeText>{" "}
      <a href={hrefTo(["projects", project, name, "logs"])}>View logs</a>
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
        <Icon name="branch" /> <SafeText>{shown}</SafeText> <Icon name="expanded" />
      </summary>
      <ul>
        {environments.map((environment) => (
          <li key={environment.id}>
            <a
              href={hrefTo(["projects", name, environment.name, tab === "settings" ? "" : tab])}
              aria-current={environment.name === shown ? "true" : undefined}
            >
              <SafeText>{environment.name}</SafeText>
              {environment.pullRequest && (
                <span class="more">
                  <SafeText>{environment.pullRequest.title}</SafeText>
                </span>
              )}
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
      It may have been deleted. <a href={hrefTo(["projects"])}>View all projects</a>
    </EmptyState>
  );
}

function ServerErrors({ project }: { readonly project: string }): JSX.Element | null {
  const alarm = useServerErrorBadges()(project);
  return alarm === undefined ? null : (
    <p class="notice stop">
      {alarm.word} <a href={hrefTo(["projects", project, PRODUCTION, "logs"])}>View logs</a>
    </p>
  );
}

type LiveLogsProps = {
  /** The ID of the deployment whose logs are shown. It was live when the user opened the tab. */
  readonly shown: string;
  readonly live: string;
  readonly query: UiRoute["query"];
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
            <a href={hrefTo(["deployments", shown])}>
              {deployment === undefined ? shown : `#${deployment.number}`}
            </a>
            , which is no longer live.
          </p>
          <button onClick={onShowLive}>Show the live version</button>
        </div>
      )}
      <LogViewer {...parseLogViewerQuery(shown, query, ALL_LOGS_SOURCE)} onChange={setLogQuery} />
    </div>
  );
}

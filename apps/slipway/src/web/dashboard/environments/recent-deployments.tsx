/** The deployments of an environment, newest first. Each earlier version has a button that rolls back to it. */
import { EmptyState, errorText, hrefTo } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import type { DeploymentView } from "../../../operations/views.ts";
import { TrafficSwitchDialog } from "../actions/traffic-switch-dialog.tsx";
import { isActionPending } from "../components/action-status.tsx";
import { DeploymentList } from "../deployments/deployment-list.tsx";
import {
  RequireRole,
  useQuery,
  useEnvironmentAction,
  useRollbackTargets,
  type EnvironmentViewProps,
} from "../session/session.ts";

const PAGE_LENGTH = 50;

type RecentDeploymentsProps = EnvironmentViewProps & {
  /** If set, the list shows only this many deployments and has no further pages. */
  readonly limit?: number;
  /** The pagination cursor from the URL. */
  readonly before?: string | undefined;
};

export function RecentDeployments({
  project,
  environment,
  limit,
  before,
}: RecentDeploymentsProps): JSX.Element {
  const { name, liveNumber = 0 } = environment;
  const filter = {
    project,
    environment: name,
    limit: limit ?? PAGE_LENGTH,
    ...(before !== undefined && { before: Number(before) }),
  };
  const { value: deployments, error } = useQuery(`deployments ${JSON.stringify(filter)}`, (api) =>
    api.deployments(filter),
  );
  const { value: targets = [] } = useRollbackTargets(project, name);
  const { tracked } = useEnvironmentAction(project, name);
  const [backTo, setBackTo] = useState<DeploymentView>();
  // The server lists a limited number of targets, but every older version that can start is a target too.
  const isTarget = ({ id, number, canRollBackTo }: DeploymentView): boolean =>
    canRollBackTo && (number < liveNumber || targets.some((target) => target.id === id));
  const actionOf = (deployment: DeploymentView): JSX.Element | undefined =>
    isTarget(deployment) ? (
      <RequireRole needs="deploy">
        <button
          aria-label={`Roll back to #${deployment.number}`}
          disabled={isActionPending(tracked)}
          onClick={() => setBackTo(deployment)}
        >
          Roll back
        </button>
      </RequireRole>
    ) : undefined;
  const path = ["projects", project, name, "deployments"];
  const last = deployments?.[PAGE_LENGTH - 1];
  return (
    <>
      {error !== undefined && <p class="problem">{errorText(error)}</p>}
      <DeploymentList deployments={deployments ?? []} actionOf={actionOf} />
      {limit === undefined && (
        <p class="pages">
          {before !== undefined && <a href={hrefTo(path)}>Newest</a>}
          {last !== undefined && last.number > 1 && (
            <a href={hrefTo(path, { before: String(last.createdAt) })}>Older</a>
          )}
        </p>
      )}
      {deployments?.length === 0 && before === undefined && (
        <EmptyState icon="rocket" title="No deployments yet" command="slipway deploy">
          Run this command in the application's directory.
        </EmptyState>
      )}
      {backTo !== undefined && (
        <TrafficSwitchDialog
          project={project}
          environment={environment}
          kind="rollback"
          to={backTo}
          onEnd={() => setBackTo(undefined)}
        />
      )}
    </>
  );
}

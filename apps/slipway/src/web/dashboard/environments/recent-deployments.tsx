/** The newest deployments of an environment. Each earlier version has a button that rolls back to it. */
import { EmptyState, errorText } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import type { DeploymentView } from "../../../operations/views.ts";
import { DeploymentList } from "../deployments/deployment-list.tsx";
import { ForRole } from "../frame/role.tsx";
import { useEnvironmentDeed, useDeployments } from "../frame/session.ts";
import { isBusy } from "../parts/doing.tsx";
import { useEarlierVersions } from "./earlier-versions.ts";
import { SwitchQuestion } from "./switch-question.tsx";

type RecentDeploymentsProps = {
  readonly project: string;
  readonly environment: string;
  readonly limit?: number;
};

export function RecentDeployments({ project, environment, limit }: RecentDeploymentsProps): JSX.Element {
  const { value: deployments, error } = useDeployments(project, environment);
  const earlier = useEarlierVersions(project, environment);
  const { deed } = useEnvironmentDeed(project, environment);
  const [backTo, setBackTo] = useState<string>();
  const actionOf = ({ id, number }: DeploymentView): JSX.Element | undefined =>
    earlier.some((version) => version.id === id) ? (
      <ForRole needs="deploy">
        <button aria-label={`Roll back to #${number}`} disabled={isBusy(deed)} onClick={() => setBackTo(id)}>
          Roll back
        </button>
      </ForRole>
    ) : undefined;
  return (
    <>
      {error !== undefined && <p class="problem">{errorText(error)}</p>}
      <DeploymentList deployments={deployments?.slice(0, limit) ?? []} actionOf={actionOf} />
      {deployments?.length === 0 && (
        <EmptyState icon="rocket" title="No deployments yet" command="slipway deploy">
          Run this command in the application's directory.
        </EmptyState>
      )}
      {backTo !== undefined && (
        <SwitchQuestion
          project={project}
          environment={environment}
          backTo={backTo}
          onEnd={() => setBackTo(undefined)}
        />
      )}
    </>
  );
}

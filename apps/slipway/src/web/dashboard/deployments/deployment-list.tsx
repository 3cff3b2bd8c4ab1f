/** A list of deployments, newest first. */
import { Badge, hrefTo, SafeText } from "@holdfast/ui";
import type { JSX } from "preact";

import { deploymentAuthor } from "../../../model/deployment-author.ts";
import type { DeploymentView } from "../../../operations/views.ts";
import { DeploySourceLabel } from "../components/deploy-source-label.tsx";
import {
  DEPLOYMENT_HELD_TEXT,
  isDeploymentHeld,
  isDeploying,
  deploymentBadge,
} from "../components/deployment-badge.ts";
import { DeploymentNumberLabel } from "../components/environment-label.tsx";
import { RollbackNotice } from "../components/rollback-notice.tsx";
import { DateTimeLabel, ElapsedTime } from "../components/time-labels.tsx";

type DeploymentListProps = {
  readonly deployments: readonly DeploymentView[];
  readonly showsProject?: boolean;
  readonly actionOf?: (deployment: DeploymentView) => JSX.Element | undefined;
};

export function DeploymentList({
  deployments,
  showsProject = false,
  actionOf,
}: DeploymentListProps): JSX.Element {
  return (
    <ul class="lines deployments">
      {deployments.map((deployment) => {
        const { id, number, createdAt, endedAt, source, status, failure } = deployment;
        return (
          <li key={id}>
            <a class="name" href={hrefTo(["deployments", id])}>
              {showsProject ? <DeploymentNumberLabel deployment={deployment} /> : `#${number}`}
            </a>
            <Badge {...deploymentBadge(deployment)} />
            <span class="origin">
              <DeploySourceLabel source={source} />
              {status === "failed" && failure !== undefined && <span class="stop">{failure.meaning}</span>}
              {isDeploymentHeld(deployment) && <span class="rolled-back retry">{DEPLOYMENT_HELD_TEXT}</span>}
              {!showsProject && <RollbackNotice deployment={deployment} class="retry" />}
            </span>
            <span class="took" title="Duration">
              {(endedAt !== undefined || isDeploying(deployment)) && (
                <ElapsedTime from={createdAt} to={endedAt} />
              )}
            </span>
            <span class="who">
              <DateTimeLabel time={createdAt} /> by <SafeText>{deploymentAuthor(deployment)}</SafeText>
            </span>
            {actionOf?.(deployment)}
          </li>
        );
      })}
    </ul>
  );
}

/** A list of deployments, newest first. */
import { Badge, linkTo, UserText } from "@holdfast/ui";
import type { JSX } from "preact";

import type { DeploymentView } from "../../../operations/views.ts";
import {
  HELD_REASON,
  isDeploymentHeld,
  isDeploying,
  deploymentBadge,
} from "../components/deployment-badge.ts";
import { DeploymentName } from "../components/environment-label.tsx";
import { RollbackNotice } from "../components/rollback-notice.tsx";
import { DeploySourceLabel } from "../components/source-text.tsx";
import { Timestamp, Duration } from "../components/times.tsx";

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
        const { id, number, actor, createdAt, endedAt, source, status, failure } = deployment;
        return (
          <li key={id}>
            <a class="name" href={linkTo(["deployments", id])}>
              {showsProject ? <DeploymentName deployment={deployment} /> : `#${number}`}
            </a>
            <Badge {...deploymentBadge(deployment)} />
            <span class="origin">
              <DeploySourceLabel source={source} />
              {status === "failed" && failure !== undefined && <span class="stop">{failure.meaning}</span>}
              {isDeploymentHeld(deployment) && <span class="rolled-back retry">{HELD_REASON}</span>}
              {!showsProject && <RollbackNotice deployment={deployment} class="retry" />}
            </span>
            <span class="took" title="Duration">
              {(endedAt !== undefined || isDeploying(deployment)) && (
                <Duration from={createdAt} to={endedAt} />
              )}
            </span>
            <span class="who">
              <Timestamp time={createdAt} /> by <UserText>{actor}</UserText>
            </span>
            {actionOf?.(deployment)}
          </li>
        );
      })}
    </ul>
  );
}

/** A list of deployments, newest first. */
import { Badge, linkTo, UserText } from "@holdfast/ui";
import type { JSX } from "preact";

import type { DeploymentView } from "../../../operations/views.ts";
import { DeploymentName } from "../components/deployment-name.tsx";
import { HELD_REASON, isHeld, isDeploying, deploymentState } from "../components/deployment-state.ts";
import { RollbackNotice } from "../components/rollback-notice.tsx";
import { SourceText } from "../components/source-text.tsx";
import { Timestamp, Duration } from "../components/times.tsx";

type DeploymentListProps = {
  readonly deployments: readonly DeploymentView[];
  /** If true, each row shows its project. */
  readonly showsProject?: boolean;
  /** Returns the button at the end of a row. */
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
            <Badge {...deploymentState(deployment)} />
            <span class="origin">
              <SourceText source={source} />
              {status === "failed" && failure !== undefined && <span class="stop">{failure.meaning}</span>}
              {isHeld(deployment) && <span class="rolled-back retry">{HELD_REASON}</span>}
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

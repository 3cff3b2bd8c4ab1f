/** A list of deployments, newest first. */
import { linkTo, Name, StateMark } from "@holdfast/ui";
import type { JSX } from "preact";

import type { DeploymentView } from "../../../operations/views.ts";
import { DeploymentName } from "../parts/deployment-name.tsx";
import { stateOf } from "../parts/deployment-state.ts";
import { SourceText } from "../parts/source-text.tsx";
import { At, Took } from "../parts/times.tsx";

type DeploymentListProps = {
  readonly deployments: readonly DeploymentView[];
  /** If true, each row shows its project. */
  readonly isOfMany?: boolean;
};

export function DeploymentList({ deployments, isOfMany = false }: DeploymentListProps): JSX.Element {
  return (
    <ul class="lines deployments">
      {deployments.map((deployment) => (
        <Row key={deployment.id} deployment={deployment} isOfMany={isOfMany} />
      ))}
    </ul>
  );
}

type RowProps = { readonly deployment: DeploymentView; readonly isOfMany: boolean };

function Row({ deployment, isOfMany }: RowProps): JSX.Element {
  const { id, number, actor, createdAt, endedAt, source, failure } = deployment;
  const { mark, tone, word } = stateOf(deployment);
  return (
    <li>
      <a class="name" href={linkTo(["deployments", id])}>
        {isOfMany ? <DeploymentName deployment={deployment} /> : `#${number}`}
      </a>
      <span class="state">
        <StateMark mark={mark} tone={tone} /> {word}
        {endedAt === undefined && (
          <>
            , <Took from={createdAt} />
          </>
        )}
      </span>
      <span class="more">
        <SourceText source={source} />
        {deployment.status === "failed" && failure !== undefined && <b> {failure.meaning}</b>}
      </span>
      <span class="who">
        <Name>{actor}</Name>, <At time={createdAt} />
      </span>
    </li>
  );
}

import { UserText } from "@holdfast/ui";
import type { JSX } from "preact";

import { PRODUCTION } from "../../../model/environment-names.ts";
import type { DeploymentView } from "../../../operations/views.ts";
import type { EnvironmentKey } from "../session/session.ts";

/** Renders "shop" for production, or "shop / next" for a preview. */
export function EnvironmentLabel({ project, environment }: EnvironmentKey): JSX.Element {
  return (
    <>
      <UserText>{project}</UserText>
      {environment !== PRODUCTION && (
        <>
          {" "}
          <span class="soft">
            / <UserText>{environment}</UserText>
          </span>
        </>
      )}
    </>
  );
}

type DeploymentNameProps = {
  readonly deployment: Pick<DeploymentView, "project" | "environment" | "number">;
};

/** Renders "shop #2". Numbers are per environment, so a preview's deployment also shows the preview's name. */
export function DeploymentName({ deployment }: DeploymentNameProps): JSX.Element {
  const { project, environment, number } = deployment;
  return (
    <>
      <EnvironmentLabel project={project} environment={environment} /> #{number}
    </>
  );
}

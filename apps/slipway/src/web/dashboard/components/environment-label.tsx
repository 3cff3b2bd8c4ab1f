import { SafeText } from "@holdfast/ui";
import type { JSX } from "preact";

import { PRODUCTION } from "../../../model/environment-names.ts";
import type { DeploymentView } from "../../../operations/views.ts";
import type { EnvironmentKey } from "../session/session.ts";

/** Renders "shop" for production, or "shop / next" for a preview. */
export function EnvironmentLabel({ project, environment }: EnvironmentKey): JSX.Element {
  return (
    <>
      <SafeText>{project}</SafeText>
      {environment !== PRODUCTION && (
        <>
          {" "}
          <span class="soft">
            / <SafeText>{environment}</SafeText>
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
export function DeploymentNumberLabel({ deployment }: DeploymentNameProps): JSX.Element {
  const { project, environment, number } = deployment;
  return (
    <>
      <EnvironmentLabel project={project} environment={environment} /> #{number}
    </>
  );
}

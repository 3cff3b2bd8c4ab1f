import type { JSX } from "preact";

import type { DeploymentView } from "../../../operations/views.ts";
import { EnvironmentLabel } from "./environment-label.tsx";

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

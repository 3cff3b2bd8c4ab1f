import type { JSX } from "preact";

import type { DeploymentView } from "../../../operations/views.ts";
import { PlaceName } from "./place-name.tsx";

type DeploymentNameProps = {
  readonly deployment: Pick<DeploymentView, "project" | "environment" | "number">;
};

/** "shop #2". Each environment counts for itself, so that of a preview has its name, too. */
export function DeploymentName({ deployment }: DeploymentNameProps): JSX.Element {
  const { project, environment, number } = deployment;
  return (
    <>
      <PlaceName project={project} environment={environment} /> #{number}
    </>
  );
}

import { UserText } from "@holdfast/ui";
import type { JSX } from "preact";

import { PRODUCTION } from "../../../model/environment-names.ts";
import type { DeploymentView } from "../../../operations/views.ts";

type LabelProps = Pick<DeploymentView, "project" | "environment">;

/** Renders "shop" for production, or "shop / next" for a preview. */
export function EnvironmentLabel({ project, environment }: LabelProps): JSX.Element {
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

import { Name } from "@holdfast/ui";
import type { JSX } from "preact";

import { PRODUCTION } from "../../../model/production.ts";
import type { DeploymentView } from "../../../operations/views.ts";

type PlaceNameProps = Pick<DeploymentView, "project" | "environment">;

/** Renders "shop" for production, or "shop / next" for a preview. */
export function PlaceName({ project, environment }: PlaceNameProps): JSX.Element {
  return (
    <>
      <Name>{project}</Name>
      {environment !== PRODUCTION && (
        <>
          {" "}
          <span class="soft">
            / <Name>{environment}</Name>
          </span>
        </>
      )}
    </>
  );
}

/** The page shown before the first deployment. */
import { EmptyState } from "@holdfast/ui";
import type { JSX } from "preact";

import { Page } from "../frame/page.tsx";
import { ForRole } from "../frame/role.tsx";
import { useAnswer } from "../frame/session.ts";
import { DeployFolder } from "./deploy-folder.tsx";

export function FirstSteps(): JSX.Element {
  const { value: machine } = useAnswer("machine", (api) => api.machine());
  return (
    <Page title="Projects">
      <EmptyState
        icon="rocket"
        title="Deploy your first application"
        command={`${machine?.program ?? "slipway"} deploy path/to/your/application`}
      >
        Slipway detects how to build Node, Python and Go applications and static sites. The application must
        listen on the port in the <code>PORT</code> environment variable. Open another terminal in the
        directory where you started Slipway, and run:
      </EmptyState>
      <ForRole needs="admin">
        <DeployFolder />
      </ForRole>
    </Page>
  );
}

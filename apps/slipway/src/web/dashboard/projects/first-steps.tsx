/** The page shown before the first deployment. */
import { EmptyState } from "@holdfast/ui";
import type { JSX } from "preact";

import { Page } from "../frame/page.tsx";
import { RequireRole } from "../frame/role.tsx";
import { useQuery } from "../frame/session.ts";
import { DeployFolderForm } from "./deploy-folder.tsx";

export function GettingStarted(): JSX.Element {
  const { value: machine } = useQuery("machine", (api) => api.machine());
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
      <RequireRole needs="admin">
        <DeployFolderForm />
      </RequireRole>
    </Page>
  );
}

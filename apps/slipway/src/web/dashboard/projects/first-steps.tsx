/** The page shown before the first deployment. */
import type { JSX } from "preact";

import { Page } from "../frame/page.tsx";
import { useAnswer } from "../frame/session.ts";
import { DeployFolder } from "./deploy-folder.tsx";

export function FirstSteps(): JSX.Element {
  const { value: machine } = useAnswer("machine", (api) => api.machine());
  return (
    <Page title="Projects" heading="Deploy your first application">
      <p class="lead">Open another terminal in the directory where you started Slipway, and run:</p>
      <pre tabIndex={0} aria-label="Command" dir="ltr">
        {machine?.program ?? "slipway"} deploy path/to/your/application
      </pre>
      <p class="lead">
        Slipway automatically detects how to build Node, Python and Go applications and static sites. The
        application must listen on the port in the <code>PORT</code> environment variable. It appears here as
        soon as the deployment starts.
      </p>
      <DeployFolder />
    </Page>
  );
}

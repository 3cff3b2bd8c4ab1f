/** The page shown before the first deployment. */
import type { JSX } from "preact";

import { Page } from "../frame/page.tsx";
import { useAnswer } from "../frame/session.ts";
import { DeployFolder } from "./deploy-folder.tsx";

export function FirstSteps(): JSX.Element {
  const { value: machine } = useAnswer("machine", (api) => api.machine());
  return (
    <Page title="Projects" heading="Deploy your first application">
      <p class="lead">In another terminal, in the folder in which you started Slipway:</p>
      <pre tabIndex={0} aria-label="Command" dir="ltr">
        {machine?.program ?? "slipway"} deploy path/to/your/application
      </pre>
      <p class="lead">
        Slipway finds out by itself how Node, Python, Go and plain sites are built. The application has to
        listen on the port in the environment variable <code>PORT</code>. It appears here as soon as it is on
        its way.
      </p>
      <DeployFolder />
    </Page>
  );
}

/** A form that deploys a directory on the machine that runs Slipway. */
import { fieldOf, Form } from "@holdfast/ui";
import type { JSX } from "preact";

import { performDeployment } from "../environments/actions.ts";
import { useDeed } from "../frame/session.ts";
import { Doing, isBusy } from "../parts/doing.tsx";

export function DeployFolder(): JSX.Element {
  const { deed, perform } = useDeed("folder");
  const deploy = (event: SubmitEvent): void => {
    const directory = fieldOf(event, "directory");
    performDeployment(perform, `Deploying ${directory}`, {
      send: (api) => api.deploy({ directory }),
      isOwn: ({ source }) => source.kind === "directory",
    });
  };
  return (
    <Form class="card deploy-folder" onSubmit={deploy}>
      <label for="directory">Deploy a directory on the Slipway server</label>
      <input
        id="directory"
        name="directory"
        required
        placeholder="/home/me/my-app"
        autocomplete="off"
        autocapitalize="off"
        spellcheck={false}
        dir="ltr"
      />
      <button disabled={isBusy(deed)}>Deploy</button>
      <Doing deed={deed} />
    </Form>
  );
}

/** A form that deploys a directory on the machine that runs Slipway. */
import { fieldValue, Form, TextInput } from "@holdfast/ui";
import type { JSX } from "preact";

import { performDeployment } from "../actions/actions.ts";
import { ActionStatus, isActionPending } from "../components/action-status.tsx";
import { useAction } from "../session/session.ts";

export function DeployFolderForm(): JSX.Element {
  const { tracked, perform } = useAction("folder");
  const deploy = (event: SubmitEvent): void => {
    const directory = fieldValue(event, "directory");
    performDeployment(perform, `Deploying ${directory}`, {
      send: (api) => api.deploy({ directory }),
      isOwn: ({ source }) => source.kind === "directory",
    });
  };
  return (
    <Form class="card deploy-folder" onSubmit={deploy}>
      <label for="directory">Deploy a directory on the Slipway server</label>
      <TextInput
        id="directory"
        name="directory"
        required
        placeholder="/home/me/my-app"
        autocapitalize="off"
        dir="ltr"
      />
      <button disabled={isActionPending(tracked)}>Deploy</button>
      <ActionStatus tracked={tracked} />
    </Form>
  );
}

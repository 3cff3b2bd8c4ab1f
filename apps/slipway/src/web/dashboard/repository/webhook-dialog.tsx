/** Shows the values that the user enters in the provider's webhook settings. The secret is never cached. */
import { CopyableCommand, Dialog, DismissButton, SafeText } from "@holdfast/ui";
import type { JSX } from "preact";

import type { GitConnectResult } from "../../../model/git-connection.ts";
import { GitHostLink } from "../components/git-host-link.tsx";
import { GIT_PROVIDER_LABELS } from "./connection-fields.tsx";

const LOCAL_HOSTS = new Set(["localhost", "127.0.0.1", "[::1]"]);

type WebhookDialogProps = { readonly result: GitConnectResult; readonly onEnd: () => void };

export function WebhookDialog({ result, onEnd }: WebhookDialogProps): JSX.Element {
  const { project, git, webhook, hasBuildJobs, isWebhookReplaced, variablesNote } = result;
  return (
    <Dialog class="connection" aria-label="Repository connected" onClose={onEnd}>
      <h2>Repository connected</h2>
      <p>
        <b>
          <SafeText>{project}</SafeText>
        </b>{" "}
        follows the branch{" "}
        <code>
          <SafeText>{git.branch}</SafeText>
        </code>{" "}
        of <GitHostLink url={git.url} />.
      </p>
      {variablesNote !== undefined && (
        <p>
          <SafeText>{variablesNote}</SafeText>
        </p>
      )}
      <p>
        Slipway polls the repository. To deploy without that delay, use this webhook in{" "}
        {GIT_PROVIDER_LABELS[git.provider]} for{" "}
        {git.provider === "gitlab"
          ? "push, merge request and pipeline events"
          : "push and pull request events, with the content type application/json"}
        .
      </p>
      {isWebhookReplaced && (
        <p class="notice retry">
          The webhook's URL and secret have changed. The earlier webhook no longer deploys this project.
        </p>
      )}
      <CopyableValue label="Webhook URL" value={webhook.url} />
      {LOCAL_HOSTS.has(new URL(webhook.url).hostname) && (
        <small>
          Other machines cannot reach this URL. To change it, set the connection's <b>Slipway URL</b>.
        </small>
      )}
      <CopyableValue label="Webhook secret" value={webhook.secret} />
      {git.provider === "gitlab" && (
        <small>
          Enter it as the <b>Secret token</b>. Slipway does not check the <b>Signing token</b>.
        </small>
      )}
      {git.previews === "off" && !hasBuildJobs && (
        <p class="notice retry">
          Pull requests get no previews. This server has no build Jobs, so previews require{" "}
          <b>Allow unisolated builds</b> in the project's settings.
        </p>
      )}
      <div class="actions">
        <DismissButton>Done</DismissButton>
      </div>
    </Dialog>
  );
}

function CopyableValue({ label, value }: { readonly label: string; readonly value: string }): JSX.Element {
  return (
    <div class="field" role="group" aria-label={label}>
      {label}
      <CopyableCommand command={value} />
    </div>
  );
}

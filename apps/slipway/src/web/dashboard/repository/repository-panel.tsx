/** The connected repository in a project's settings. */
import { DetailList, SafeText, useConfirmation, type DetailRow } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import type { GitConnectionView, GitDisconnectResult } from "../../../model/git-connection.ts";
import type { ProjectView } from "../../../operations/views.ts";
import { ActionStatusLine } from "../components/action-status.tsx";
import { GitHostLink } from "../components/git-host-link.tsx";
import { RequireRole, useUiAction } from "../session/session.ts";
import { PauseButton } from "./automatic-deployments.tsx";
import { ConnectionDialog, type ConnectionTask } from "./connection-dialog.tsx";
import { GIT_PROVIDER_LABELS, PREVIEW_MODE_LABELS } from "./connection-fields.tsx";

export function RepositoryPanel({ project }: { readonly project: ProjectView }): JSX.Element {
  const { name, git } = project;
  const { tracked, perform } = useUiAction(`repository ${name}`);
  const [task, setTask] = useState<ConnectionTask>();
  const [disconnected, setDisconnected] = useState<GitDisconnectResult>();
  const { ask, dialog } = useConfirmation();
  const disconnect = (url: string): void =>
    ask({
      title: `Disconnect ${name} from ${url}?`,
      text: "Pushes and pull requests no longer deploy. The live version and the previews keep running, and closing a pull request no longer deletes its preview.",
      yes: "Disconnect",
      onYes: () =>
        perform(
          "Disconnecting the repository",
          async (api) => setDisconnected(await api.disconnectGit(name)),
          {
            check: async (api) =>
              (await api.projects()).every((each) => each.name !== name || each.git === undefined),
          },
        ),
    });
  return (
    <section class="card repository" aria-label="Repository">
      <h2>Repository</h2>
      <p class="lead">
        {git === undefined
          ? "Connect a repository on GitHub, GitLab or Gitea to deploy its pushes and preview its pull requests."
          : `Pushes to the production branch deploy automatically${git.pause ? " once you resume" : ""}.`}{" "}
        Changes to the connection require the admin role.
      </p>
      {git && <DetailList class="versions" rows={listDetails(git)} />}
      {git === undefined && disconnected && <DisconnectedNotice result={disconnected} />}
      <RequireRole needs="admin">
        <div class="actions">
          <button onClick={() => setTask(git ? "edit" : "connect")}>
            {git ? "Edit or connect again…" : "Connect repository…"}
          </button>
          {git && (
            <>
              <button onClick={() => setTask("token")}>Replace token…</button>
              <button class="final" onClick={() => disconnect(git.url)}>
                Disconnect…
              </button>
            </>
          )}
        </div>
      </RequireRole>
      {git && git.pause === undefined && <PauseButton project={name} git={git} />}
      <ActionStatusLine tracked={task === undefined ? tracked : undefined} />
      {task && <ConnectionDialog task={task} project={project} onEnd={() => setTask(undefined)} />}
      {dialog}
    </section>
  );
}

function listDetails(git: GitConnectionView): readonly DetailRow[] {
  return [
    [GIT_PROVIDER_LABELS[git.provider], <GitHostLink url={git.url} />],
    ["Branch", <SafeText>{git.branch}</SafeText>],
    ["Folder", git.folder && <SafeText>{git.folder}</SafeText>],
    ["Watched paths", <SafeText>{git.watch.join(", ") || "The whole repository"}</SafeText>],
    ["Previews", PREVIEW_MODE_LABELS[git.previews]],
    ["Webhook URL", <SafeText>{git.webhookUrl}</SafeText>],
  ];
}

function DisconnectedNotice({ result }: { readonly result: GitDisconnectResult }): JSX.Element {
  const { url, isShared, isPaused, previews } = result;
  const cleanup = isShared
    ? "Other projects still use its token and webhook."
    : "Once no commit status is pending there, remove the webhook and revoke the token.";
  return (
    <p class="notice ok" role="status">
      Disconnected from <GitHostLink url={url} />.{" "}
      {isPaused
        ? "Automation is paused, so the waiting commit statuses were dropped. If this server is a copy, the original still needs the token and the webhook."
        : cleanup}
      {previews.length > 0 && ` These previews remain: ${previews.join(", ")}.`}
    </p>
  );
}

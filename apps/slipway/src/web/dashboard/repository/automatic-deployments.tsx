/** Shows, pauses and resumes a project's automatic deployments. */
import { ConfirmDialog, hrefTo, SafeText, useConfirmation } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import { branchLagText } from "../../../model/branch-lag.ts";
import type { GitConnectionView } from "../../../model/git-connection.ts";
import type { SlipwayClient } from "../../api/client.ts";
import { ActionStatusLine, isActionPending } from "../components/action-status.tsx";
import { DateTimeLabel } from "../components/time-labels.tsx";
import { RequireRole, useUiAction } from "../session/session.ts";

type ConnectedProjectProps = { readonly project: string; readonly git: GitConnectionView };

export function AutomaticDeploymentNotice({ project, git }: ConnectedProjectProps): JSX.Element | null {
  const { pause, behind, branch } = git;
  if (pause === undefined && behind === undefined) return null;
  const offersPause = behind?.reason === "rolled_back";
  return (
    <div class="notice retry automatic-deployments" role="note">
      {behind && (
        <p>
          <SafeText>{branchLagText(behind, branch)}</SafeText>{" "}
          {offersPause &&
            pause === undefined &&
            "The next commit that deploys will replace the live version. "}
          {behind.deployment !== undefined && (
            <a href={hrefTo(["deployments", behind.deployment])}>View its deployment</a>
          )}
        </p>
      )}
      {pause && (
        <p>
          Automatic deployments were paused by <SafeText>{pause.actor}</SafeText>,{" "}
          <DateTimeLabel time={pause.at} />
          {pause.reason === undefined ? "." : <SafeText>{`: ${pause.reason}`}</SafeText>}
        </p>
      )}
      {(pause !== undefined || offersPause) && <PauseButton project={project} git={git} />}
    </div>
  );
}

export function PauseButton({ project, git: { pause, behind } }: ConnectedProjectProps): JSX.Element {
  const { tracked, perform } = useUiAction(`automatic deployments ${project}`);
  const { ask, dialog } = useConfirmation();
  const [isPausing, setPausing] = useState(false);
  const isPaused = async (api: SlipwayClient): Promise<boolean> =>
    (await api.projects()).some(({ name, git }) => name === project && git?.pause !== undefined);
  const sendPause = (reason: string | undefined): void =>
    perform(
      "Pausing automatic deployments",
      (api) => api.pauseGit(project, reason === undefined ? {} : { reason }),
      { check: isPaused },
    );
  const askToResume = (): void =>
    ask({
      title: `Resume the automatic deployments of ${project}?`,
      text:
        behind?.reason === "paused"
          ? "The branch's newest commit deploys now, and replaces the live version."
          : "The next new commit deploys, and replaces the live version.",
      yes: "Resume",
      onYes: () =>
        perform("Resuming automatic deployments", (api) => api.resumeGit(project), {
          check: async (api) => !(await isPaused(api)),
        }),
    });
  return (
    <RequireRole needs="deploy">
      <div class="actions">
        <button disabled={isActionPending(tracked)} onClick={pause ? askToResume : () => setPausing(true)}>
          {pause ? "Resume" : "Pause"} automatic deployments…
        </button>
        <ActionStatusLine tracked={tracked} />
      </div>
      {isPausing && (
        <ConfirmDialog
          title={`Pause the automatic deployments of ${project}?`}
          yes="Pause"
          takesReason
          onYes={sendPause}
          onEnd={() => setPausing(false)}
        >
          <p>
            New commits no longer deploy to production. Deployments in flight, previews and manual deployments
            continue.
          </p>
        </ConfirmDialog>
      )}
      {dialog}
    </RequireRole>
  );
}

type RollbackPauseProps = {
  readonly git: GitConnectionView;
  readonly isChecked: boolean;
  readonly onChange: (isChecked: boolean) => void;
};

export function RollbackPauseChoice({ git, isChecked, onChange }: RollbackPauseProps): JSX.Element {
  if (git.pause !== undefined)
    return <p>Automatic deployments are paused, so no new commit replaces this version.</p>;
  return (
    <div class="notice retry automatic-deployments">
      <p>
        The next commit that deploys from <SafeText>{git.branch}</SafeText> will replace this version, unless
        you pause.
      </p>
      <label>
        <input type="checkbox" checked={isChecked} onChange={() => onChange(!isChecked)} /> Pause automatic
        deployments
      </label>
    </div>
  );
}

/** Schedules a project's deletion. The dialog lists what will be deleted, and asks the user to type the project's name. */
import { ConfirmDialog, TextInput, SafeText, hrefTo, StatusIcon, LabelLink } from "@holdfast/ui";
import type { JSX } from "preact";
import { useState } from "preact/hooks";

import type { ProjectView } from "../../../operations/views.ts";
import { ActionStatusLine, isActionPending } from "../components/action-status.tsx";
import { HostList } from "../components/hosts.tsx";
import { DateTimeLabel, RelativeTimeLabel } from "../components/time-labels.tsx";
import { RequireRole, useUiAction, useQuery } from "../session/session.ts";

export function DeleteProjectPanel({
  project: { name, environments, revision },
}: {
  readonly project: ProjectView;
}): JSX.Element {
  const { tracked, perform } = useUiAction(`project ${name}`);
  /** The revision at which the user opened the dialog. */
  const [seen, setSeen] = useState<string>();
  const [typed, setTyped] = useState("");
  const hosts = environments.flatMap((environment) => environment.hosts);
  const previews = environments.length - 1;
  return (
    <section class="card delete">
      <Explanation />
      <RequireRole needs="admin">
        <button class="final" disabled={isActionPending(tracked)} onClick={() => setSeen(revision)}>
          {isActionPending(tracked) ? `${tracked?.label}…` : "Delete project…"}
        </button>
      </RequireRole>
      {!isActionPending(tracked) && <ActionStatusLine tracked={tracked} />}
      {seen !== undefined && (
        <ConfirmDialog
          title={`Delete ${name}?`}
          yes="Delete"
          isFinal
          isPossible={typed.trim() === name}
          takesReason
          onYes={(reason) =>
            perform(
              `Deleting ${name}`,
              (api) => api.deleteProject(name, { ifRevision: seen, ...(reason !== undefined && { reason }) }),
              {
                check: async (api) =>
                  (await api.projects()).every((each) => each.name !== name || each.deletion !== undefined),
              },
            )
          }
          onEnd={() => {
            setSeen(undefined);
            setTyped("");
          }}
        >
          <p>These addresses go offline immediately:</p>
          <HostList hosts={hosts} />
          <p>
            In three days, the project's deployments
            {previews > 0 && `, ${previews === 1 ? "preview" : `${previews} previews`}`}, variables, logs and
            files are permanently deleted. You can restore the project until then.
          </p>
          <label class="why-field">
            Type{" "}
            <b>
              <SafeText>{name}</SafeText>
            </b>{" "}
            to confirm
            <TextInput
              required
              autocapitalize="off"
              value={typed}
              onInput={({ currentTarget }) => setTyped(currentTarget.value)}
            />
          </label>
        </ConfirmDialog>
      )}
    </section>
  );
}

function Explanation(): JSX.Element {
  return (
    <>
      <h2>Delete this project</h2>
      <p class="lead">
        The project and its previews go offline immediately. You can restore the project for three days. Both
        actions require the admin role.
      </p>
    </>
  );
}

type DeletionNoticeProps = { readonly project: Pick<ProjectView, "name" | "deletion"> };

export function DeletionNotice({ project: { name, deletion } }: DeletionNoticeProps): JSX.Element | null {
  const { tracked, perform } = useUiAction(`project ${name}`);
  if (deletion === undefined) return null;
  const { dueAt, actor, reason } = deletion;
  const isRestoring = isActionPending(tracked);
  return (
    <section class="notice stop" aria-label={`Deletion of ${name}`}>
      <p>
        <StatusIcon mark="wait" /> <LabelLink href={hrefTo(["projects", name])} text={name} /> is offline and
        will be permanently deleted in <RelativeTimeLabel time={dueAt} />, <DateTimeLabel time={dueAt} />.
        <small>
          Deleted by <SafeText>{actor}</SafeText>
          {reason !== undefined && (
            <>
              : <SafeText>{reason}</SafeText>
            </>
          )}
        </small>
      </p>
      <RequireRole needs="admin">
        <button
          class="main"
          disabled={isRestoring}
          onClick={() =>
            perform(`Restoring ${name}`, (api) => api.restoreProject(name), {
              check: async (api) =>
                (await api.projects()).some((each) => each.name === name && each.deletion === undefined),
            })
          }
        >
          {isRestoring ? "Restoring…" : "Restore"}
        </button>
      </RequireRole>
      {!isActionPending(tracked) && <ActionStatusLine tracked={tracked} />}
    </section>
  );
}

/** Renders `DeletionNotice` on pages that have only the project's name. */
export function DeletionNoticeByName({ project }: { readonly project: string }): JSX.Element | null {
  const { value: projects } = useQuery("projects", (api) => api.projects());
  const found = projects?.find(({ name }) => name === project);
  return found === undefined ? null : <DeletionNotice project={found} />;
}

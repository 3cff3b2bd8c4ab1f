/** The notice for a project that is scheduled for deletion, with the due time and a button to restore it. */
import { linkTo, StatusIcon, TextLink, UserText } from "@holdfast/ui";
import type { JSX } from "preact";

import type { ProjectView } from "../../../operations/views.ts";
import { ActionStatus, isActionPending } from "../components/action-status.tsx";
import { Timestamp, RelativeTime } from "../components/times.tsx";
import { RequireRole } from "../session/role.tsx";
import { useQuery, useAction } from "../session/session.ts";

type DeletionNoticeProps = { readonly project: Pick<ProjectView, "name" | "deletion"> };

export function DeletionNotice({ project: { name, deletion } }: DeletionNoticeProps): JSX.Element | null {
  const { tracked, perform } = useAction(`project ${name}`);
  if (deletion === undefined) return null;
  const { dueAt, actor, reason } = deletion;
  const isRestoring = isActionPending(tracked);
  return (
    <section class="notice stop" aria-label={`Deletion of ${name}`}>
      <p>
        <StatusIcon mark="wait" /> <TextLink href={linkTo(["projects", name])} text={name} /> is offline and
        will be permanently deleted in <RelativeTime time={dueAt} />, <Timestamp time={dueAt} />.
        <small>
          Deleted by <UserText>{actor}</UserText>
          {reason !== undefined && (
            <>
              : <UserText>{reason}</UserText>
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
      {!isActionPending(tracked) && <ActionStatus tracked={tracked} />}
    </section>
  );
}

/** Renders `DeletionNotice` on pages that have only the project's name. */
export function DeletionNoticeByName({ project }: { readonly project: string }): JSX.Element | null {
  const { value: projects } = useQuery("projects", (api) => api.projects());
  const found = projects?.find(({ name }) => name === project);
  return found === undefined ? null : <DeletionNotice project={found} />;
}

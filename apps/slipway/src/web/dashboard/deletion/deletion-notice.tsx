/** The notice for a project that is scheduled for deletion, with the due time and a button to restore it. */
import { errorText, linkTo, Name, StateMark } from "@holdfast/ui";
import type { JSX } from "preact";

import type { ProjectView } from "../../../operations/views.ts";
import { ForRole } from "../frame/role.tsx";
import { useAnswer, useDeed } from "../frame/session.ts";
import { At, Since } from "../parts/times.tsx";

type DeletionNoticeProps = { readonly project: Pick<ProjectView, "name" | "deletion"> };

export function DeletionNotice({ project: { name, deletion } }: DeletionNoticeProps): JSX.Element | null {
  const { deed, perform } = useDeed(`project ${name}`);
  if (deletion === undefined) return null;
  const { dueAt, actor, reason } = deletion;
  const isRestoring = deed !== undefined && deed.problem === undefined;
  return (
    <section class="notice stop" aria-label={`Deletion of ${name}`}>
      <p>
        <StateMark mark="wait" />{" "}
        <a href={linkTo(["projects", name])}>
          <Name>{name}</Name>
        </a>{" "}
        is offline and will be permanently deleted in <Since time={dueAt} />, <At time={dueAt} />.
        <small>
          Deleted by <Name>{actor}</Name>
          {reason !== undefined && (
            <>
              : <Name>{reason}</Name>
            </>
          )}
        </small>
      </p>
      <ForRole needs="admin">
        <button
          class="main"
          disabled={isRestoring}
          onClick={() => perform(`Restoring ${name}`, (api) => api.restoreProject(name))}
        >
          {isRestoring ? "Restoring…" : "Restore"}
        </button>
      </ForRole>
      {deed?.problem !== undefined && (
        <p class="problem" role="alert">
          {errorText(deed.problem)}
        </p>
      )}
    </section>
  );
}

/** Renders `DeletionNotice` on pages that have only the project's name. */
export function DeletionOf({ project }: { readonly project: string }): JSX.Element | null {
  const { value: projects } = useAnswer("projects", (api) => api.projects());
  const found = projects?.find(({ name }) => name === project);
  return found === undefined ? null : <DeletionNotice project={found} />;
}

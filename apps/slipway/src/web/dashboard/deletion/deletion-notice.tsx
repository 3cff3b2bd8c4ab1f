/** The notice for a project that is scheduled for deletion, with the due time and a button to restore it. */
import { linkTo, Name, StateMark } from "@holdfast/ui";
import type { JSX } from "preact";

import type { ProjectView } from "../../../operations/views.ts";
import { ForRole } from "../frame/role.tsx";
import { useAnswer, useDeed } from "../frame/session.ts";
import { Doing, isBusy } from "../parts/doing.tsx";
import { At, Since } from "../parts/times.tsx";

type DeletionNoticeProps = { readonly project: Pick<ProjectView, "name" | "deletion"> };

export function DeletionNotice({ project: { name, deletion } }: DeletionNoticeProps): JSX.Element | null {
  const { deed, perform } = useDeed(`project ${name}`);
  if (deletion === undefined) return null;
  const { dueAt, actor, reason } = deletion;
  const isRestoring = isBusy(deed);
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
          onClick={() =>
            perform(`Restoring ${name}`, (api) => api.restoreProject(name), {
              check: async (api) =>
                (await api.projects()).some((each) => each.name === name && each.deletion === undefined),
            })
          }
        >
          {isRestoring ? "Restoring…" : "Restore"}
        </button>
      </ForRole>
      {!isBusy(deed) && <Doing deed={deed} />}
    </section>
  );
}

/** Renders `DeletionNotice` on pages that have only the project's name. */
export function DeletionOf({ project }: { readonly project: string }): JSX.Element | null {
  const { value: projects } = useAnswer("projects", (api) => api.projects());
  const found = projects?.find(({ name }) => name === project);
  return found === undefined ? null : <DeletionNotice project={found} />;
}

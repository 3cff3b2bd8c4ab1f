/** The notice after a rollback. It explains why deployments do not go live automatically, and offers to lift the hold. */
import { UserText, StatusIcon } from "@holdfast/ui";
import type { JSX } from "preact";

import type { EnvironmentView } from "../../../operations/views.ts";
import { LIFT_HOLD_LABEL, readEnvironment } from "../actions/actions.ts";
import { useGuardedAction } from "../actions/guarded-dialog.tsx";
import { isActionPending } from "../components/action-status.tsx";
import { Timestamp } from "../components/times.tsx";
import { RequireRole } from "../session/role.tsx";
import { useEnvironmentAction } from "../session/session.ts";

const STILL_HELD = "A deployment that is already Held goes live only if you promote it.";

type HoldNoticeProps = { readonly project: string; readonly environment: EnvironmentView };

export function HoldNotice({ project, environment }: HoldNoticeProps): JSX.Element {
  const { name, held } = environment;
  const { begin, dialog } = useGuardedAction(environment);
  const { tracked, perform } = useEnvironmentAction(project, name);
  const target = { project, environment: name };
  const lift = (): void =>
    begin({
      title: "Lift the hold?",
      yes: "Lift hold",
      description: STILL_HELD,
      impact: { deployments: "released" },
      run: (guard) =>
        perform(LIFT_HOLD_LABEL, (api) => api.unpin(target, guard), {
          check: async (api) => {
            const now = (await readEnvironment(api, target))?.held;
            // A new hold does not show whether the earlier hold was lifted.
            return now === undefined || (now.at !== held?.at && "unverified");
          },
          reportsSuccess: true,
          note: STILL_HELD,
        }),
    });
  return (
    <>
      {held !== undefined && <Notice held={held} isDisabled={isActionPending(tracked)} onLift={lift} />}
      {dialog}
    </>
  );
}

type NoticeProps = {
  readonly held: NonNullable<EnvironmentView["held"]>;
  readonly isDisabled: boolean;
  readonly onLift: () => void;
};

function Notice({ held: { upTo, actor, at, reason }, isDisabled, onLift }: NoticeProps): JSX.Element {
  return (
    <section class="notice retry with-action" aria-label="Rolled back">
      <p>
        <StatusIcon mark="pause" /> Rolled back by <UserText>{actor}</UserText>, <Timestamp time={at} />
        {reason !== undefined && (
          <>
            : <UserText>{reason}</UserText>
          </>
        )}
        . Deployments up to #{upTo} are on hold and will not go live automatically. Newer deployments are not
        affected.
      </p>
      <RequireRole needs="deploy">
        <button disabled={isDisabled} onClick={onLift}>
          Lift hold
        </button>
      </RequireRole>
    </section>
  );
}

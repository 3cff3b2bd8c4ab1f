/** The notice after a rollback. It explains why deployments do not go live automatically, and offers to lift the hold. */
import { Name, StateMark } from "@holdfast/ui";
import type { JSX } from "preact";

import type { EnvironmentView } from "../../../operations/views.ts";
import { ForRole } from "../frame/role.tsx";
import { useEnvironmentDeed } from "../frame/session.ts";
import { isBusy } from "../parts/doing.tsx";
import { At } from "../parts/times.tsx";
import { LIFTING_HOLD, readEnvironment } from "./actions.ts";
import { useGuard } from "./guard.tsx";

const STILL_HELD = "A deployment that is already Held goes live only if you promote it.";

type HeldProps = { readonly project: string; readonly environment: EnvironmentView };

export function Held({ project, environment }: HeldProps): JSX.Element {
  const { name, held } = environment;
  const { begin, dialog } = useGuard(environment);
  const { deed, perform } = useEnvironmentDeed(project, name);
  const place = { project, environment: name };
  const lift = (): void =>
    begin({
      title: "Lift the hold?",
      yes: "Lift hold",
      description: STILL_HELD,
      impact: { deployments: "released" },
      run: (guard) =>
        perform(LIFTING_HOLD, (api) => api.unpin(place, guard), {
          check: async (api) => {
            const now = (await readEnvironment(api, place))?.held;
            // A new hold does not show whether the earlier hold was lifted.
            return now === undefined || (now.at !== held?.at && "unverified");
          },
          reportsSuccess: true,
          note: STILL_HELD,
        }),
    });
  return (
    <>
      {held !== undefined && <Notice held={held} isOff={isBusy(deed)} onLift={lift} />}
      {dialog}
    </>
  );
}

type NoticeProps = {
  readonly held: NonNullable<EnvironmentView["held"]>;
  readonly isOff: boolean;
  readonly onLift: () => void;
};

function Notice({ held: { upTo, actor, at, reason }, isOff, onLift }: NoticeProps): JSX.Element {
  return (
    <section class="notice retry with-action" aria-label="Rolled back">
      <p>
        <StateMark mark="pause" /> Rolled back by <Name>{actor}</Name>, <At time={at} />
        {reason !== undefined && (
          <>
            : <Name>{reason}</Name>
          </>
        )}
        . Deployments up to #{upTo} are on hold and will not go live automatically. Newer deployments are not
        affected.
      </p>
      <ForRole needs="deploy">
        <button disabled={isOff} onClick={onLift}>
          Lift hold
        </button>
      </ForRole>
    </section>
  );
}

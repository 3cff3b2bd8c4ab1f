/** The notice after a rollback. It explains why deployments do not go live automatically, and offers to lift the hold. */
import { Name, StateMark } from "@holdfast/ui";
import type { JSX } from "preact";

import type { EnvironmentView } from "../../../operations/views.ts";
import { ForRole } from "../frame/role.tsx";
import { useEnvironmentDeed } from "../frame/session.ts";
import { isBusy } from "../parts/doing.tsx";
import { At } from "../parts/times.tsx";
import { readEnvironment } from "./actions.ts";

type HeldProps = { readonly project: string; readonly environment: EnvironmentView };

export function Held({ project, environment: { name, held } }: HeldProps): JSX.Element | null {
  const { deed, perform } = useEnvironmentDeed(project, name);
  if (held === undefined) return null;
  const place = { project, environment: name };
  const { upTo, actor, at, reason } = held;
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
        <button
          disabled={isBusy(deed)}
          onClick={() =>
            perform("Lifting the hold", (api) => api.unpin(place), {
              check: async (api) => (await readEnvironment(api, place))?.held === undefined,
            })
          }
        >
          Lift hold
        </button>
      </ForRole>
    </section>
  );
}

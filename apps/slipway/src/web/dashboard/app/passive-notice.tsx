/** Tells users that restored data has not been activated, and names the command. */
import { StatusIcon } from "@holdfast/ui";
import type { JSX } from "preact";
import { useEffect } from "preact/hooks";

import { DateTimeLabel } from "../components/time-labels.tsx";
import { useQuery, useSession } from "../session/session.ts";

/** An activation belongs to no project, so no event announces it. */
const POLL_MS = 2_000;

export function PassiveNotice(): JSX.Element | null {
  const { queries } = useSession();
  // No event makes a server passive, so only a reconnection needs a new response.
  const { value: machine } = useQuery(
    "passive",
    (api) => api.machine(),
    () => false,
  );
  const isPassive = machine?.passive !== undefined;
  useEffect(() => {
    if (!isPassive) return undefined;
    const timer = setInterval(() => queries.refresh("passive"), POLL_MS);
    return () => {
      clearInterval(timer);
      void queries.changed();
    };
  }, [queries, isPassive]);
  if (machine?.passive === undefined) return null;
  return (
    <div class="problems" role="status">
      <p class="notice retry">
        <StatusIcon mark="pause" />
        <span>
          Slipway is passive, because its data was restored from the backup of{" "}
          <DateTimeLabel time={machine.passive.backupAt} />. It runs nothing and rejects changes. Stop the
          original server, and then run <code>{machine.program} activate</code>.
        </span>
      </p>
    </div>
  );
}

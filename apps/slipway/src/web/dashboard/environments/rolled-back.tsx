import { Name } from "@holdfast/ui";
import type { JSX } from "preact";

import type { DeploymentView } from "../../../operations/views.ts";
import { useHistory } from "../frame/session.ts";
import { At } from "../parts/times.tsx";

type RolledBackProps = { readonly deployment: DeploymentView; readonly class: string };

/** Says when and why a rollback took the traffic away from a deployment, unless the deployment has been live since. */
export function RolledBack({
  deployment: { id, project, environment },
  class: look,
}: RolledBackProps): JSX.Element | null {
  const { value: history } = useHistory(project, environment);
  const last = history?.find(({ fromId, toId }) => fromId === id || toId === id);
  if (last?.kind !== "rollback" || last.toId === id) return null;
  return (
    <span class={`rolled-back ${look}`}>
      This version was rolled back at <At time={last.at} />
      {last.reason === null ? "." : <Name>{`: ${last.reason}`}</Name>}
    </span>
  );
}

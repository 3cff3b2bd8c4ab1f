import { SafeText } from "@holdfast/ui";
import type { JSX } from "preact";

import type { DeploymentView } from "../../../operations/views.ts";
import { useTrafficSwitchHistory } from "../session/session.ts";
import { DateTimeLabel } from "./time-labels.tsx";

type RollbackNoticeProps = { readonly deployment: DeploymentView; readonly class: string };

/** Says when and why a rollback took the traffic away from a deployment, unless the deployment has been live since. */
export function RollbackNotice({
  deployment: { id, project, environment },
  class: className,
}: RollbackNoticeProps): JSX.Element | null {
  const { value: history } = useTrafficSwitchHistory(project, environment);
  const last = history?.find(({ fromId, toId }) => fromId === id || toId === id);
  if (last?.kind !== "rollback" || last.toId === id) return null;
  return (
    <span class={`rolled-back ${className}`}>
      This version was rolled back at <DateTimeLabel time={last.at} />
      {last.reason === null ? "." : <SafeText>{`: ${last.reason}`}</SafeText>}
    </span>
  );
}

/** What may be done with a deployment, and why not. The API, the commands and the pages all ask here. */

import { UNDER_WAY, type DeploymentStatus } from "./deployment-status.ts";

export type DeploymentAction = "cancel" | "promote" | "rollback" | "stop" | "wake" | "redeploy";

export interface GateFacts {
  readonly status: DeploymentStatus;
  /** It was live at some time, or is. */
  readonly wasLive: boolean;
  readonly isLive: boolean;
  /** Its environment was rolled back, and keeps to what is live. */
  readonly isHeld: boolean;
  /** There is an earlier one that can be live again. */
  readonly hasEarlier: boolean;
  readonly isProjectDeleted: boolean;
  /** A rollback, promotion or restart to it is in flight. */
  readonly isRequested?: boolean;
}

/** Why the action is impossible. Undefined if it is possible. */
export function obstacle(action: DeploymentAction, facts: GateFacts): string | undefined {
  const { status, isLive } = facts;
  if (facts.isProjectDeleted) return "its project is to be deleted: restore the project first";
  switch (action) {
    case "cancel":
      if (facts.isRequested === true || UNDER_WAY.includes(status)) return undefined;
      return `it is ${status}: there is nothing to cancel`;
    case "promote":
      if (isLive) return facts.isHeld ? undefined : "it is live already";
      return canStart(facts) ? undefined : notStartable(status);
    case "rollback":
      if (!isLive) return "it is not live";
      return facts.hasEarlier ? undefined : "no earlier deployment can be live again";
    case "stop":
      return status === "ready" ? undefined : `it is ${status}: it does not run`;
    case "wake":
      if (status === "ready") return "it runs already";
      // Beside the live version it would write into the same files.
      if (!isLive) return "it is not live: promote it, which starts it";
      return canStart(facts) ? undefined : notStartable(status);
    case "redeploy":
      return status === "awaiting_upload" ? "its source has not arrived" : undefined;
  }
}

export const DEPLOYMENT_ACTIONS: readonly DeploymentAction[] = [
  "cancel",
  "promote",
  "rollback",
  "stop",
  "wake",
  "redeploy",
];

export function possibleActions(facts: GateFacts): readonly DeploymentAction[] {
  return DEPLOYMENT_ACTIONS.filter((action) => obstacle(action, facts) === undefined);
}

/** Also while somebody starts it again: who asks for the same then gets the same. */
function canStart({ status, wasLive, isRequested = false }: GateFacts): boolean {
  return (
    status === "ready" || status === "stopped" || ((wasLive || isRequested) && UNDER_WAY.includes(status))
  );
}

function notStartable(status: DeploymentStatus): string {
  return UNDER_WAY.includes(status) ? `it is still ${status}` : `it has ${status}: deploy it again instead`;
}

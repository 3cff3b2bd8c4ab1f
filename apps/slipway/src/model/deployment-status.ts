/** The statuses of a deployment and the allowed transitions. Only `database/status-transition.ts` changes a status. */

export type DeploymentStatus =
  /** The source has not arrived yet. */
  | "awaiting_upload"
  /** The deployment is waiting for a build slot. */
  | "queued"
  | "building"
  /** The instances are starting. */
  | "deploying"
  /** The deployment is healthy and gets one test request before it goes live. A canary rollout also has this status. */
  | "verifying"
  /** The deployment is running. It receives traffic if it is its environment's live deployment. */
  | "ready"
  /** The deployment is not running, and can be restarted from its stored artifact. */
  | "stopped"
  | "failed"
  | "cancelled"
  /** A newer deployment replaced this one before it went live. */
  | "superseded";

const NEXT: Readonly<Record<DeploymentStatus, readonly DeploymentStatus[]>> = {
  awaiting_upload: ["queued", "superseded", "cancelled", "failed"],
  // A transition directly to "stopped" means that the deployment was built but does not go live, because its environment was
  // rolled back in the meantime.
  queued: ["building", "deploying", "stopped", "superseded", "cancelled", "failed"],
  building: ["deploying", "stopped", "superseded", "cancelled", "failed"],
  // Back to "stopped": a previously live deployment could not be restarted.
  // Back to "building": the deployment has yielded to a later request, and starts again if that request fails.
  deploying: ["verifying", "building", "stopped", "superseded", "cancelled", "failed"],
  verifying: ["ready", "building", "stopped", "superseded", "cancelled", "failed"],
  ready: ["stopped"],
  stopped: ["deploying"],
  failed: [],
  cancelled: [],
  superseded: [],
};

export const DEPLOYMENT_STATUSES = Object.keys(NEXT) as readonly DeploymentStatus[];

/**
 * The statuses in which the deployment's instances should run. The regions' desired state is derived solely from these
 * statuses.
 */
export const MUST_RUN_STATUSES: readonly DeploymentStatus[] = ["deploying", "verifying", "ready"];

/** The statuses in which a workflow is rolling out the deployment for the first time. */
export const DEPLOYING_STATUSES: readonly DeploymentStatus[] = [
  "awaiting_upload",
  "queued",
  "building",
  "deploying",
  "verifying",
];

export function canChangeDeployStatus(from: DeploymentStatus, to: DeploymentStatus): boolean {
  return NEXT[from].includes(to);
}

export function isFinalDeployStatus(status: DeploymentStatus): boolean {
  return NEXT[status].length === 0;
}

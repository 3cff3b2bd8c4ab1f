/** The statuses of a deployment, and which of them may follow each other. Nothing else changes a status: `database/transition.ts`. */

export type DeploymentStatus =
  /** Its source is still to come. */
  | "awaiting_upload"
  /** Waits for its turn to be built. */
  | "queued"
  | "building"
  /** Its instances are starting. */
  | "deploying"
  /** It is healthy, and visited once before anybody else sees it. */
  | "verifying"
  /** It runs. Visitors come to it if it is its environment's live one. */
  | "ready"
  /** It does not run, and can be started again from its stored artifact. */
  | "stopped"
  | "failed"
  | "cancelled"
  /** A newer deployment has taken its place before it was live. */
  | "superseded";

const NEXT: Readonly<Record<DeploymentStatus, readonly DeploymentStatus[]>> = {
  awaiting_upload: ["queued", "superseded", "cancelled", "failed"],
  // Straight to stopped: built, and held because its environment was rolled back meanwhile.
  queued: ["building", "deploying", "stopped", "superseded", "cancelled", "failed"],
  building: ["deploying", "stopped", "superseded", "cancelled", "failed"],
  // What was live before goes back to where it came from when it cannot be started again.
  // Back to building: it has yielded to a later request, and starts again if that one fails.
  deploying: ["verifying", "building", "stopped", "superseded", "cancelled", "failed"],
  verifying: ["ready", "building", "stopped", "superseded", "cancelled", "failed"],
  ready: ["stopped"],
  stopped: ["deploying"],
  failed: [],
  cancelled: [],
  superseded: [],
};

export const STATUSES = Object.keys(NEXT) as readonly DeploymentStatus[];

/** In these, the deployment's instances are wanted. The regions' desired state follows from them alone. */
export const RUNNING: readonly DeploymentStatus[] = ["deploying", "verifying", "ready"];

/** In these, a workflow brings the deployment on its way for the first time. */
export const UNDER_WAY: readonly DeploymentStatus[] = [
  "awaiting_upload",
  "queued",
  "building",
  "deploying",
  "verifying",
];

export function mayFollow(from: DeploymentStatus, to: DeploymentStatus): boolean {
  return NEXT[from].includes(to);
}

/** No status follows on it. */
export function isFinal(status: DeploymentStatus): boolean {
  return NEXT[status].length === 0;
}

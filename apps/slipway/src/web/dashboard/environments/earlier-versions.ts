/** Versions that an environment can be rolled back to, newest first. */
import type { DeploymentView } from "../../../operations/views.ts";

export function earlierVersions(deployments: readonly DeploymentView[] = []): readonly DeploymentView[] {
  const live = deployments.find(({ isLive }) => isLive);
  if (live === undefined) return [];
  return deployments.filter(
    ({ liveAt, status, number }) =>
      liveAt !== undefined && number < live.number && (status === "ready" || status === "stopped"),
  );
}

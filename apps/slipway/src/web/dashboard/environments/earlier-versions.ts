/**
 * Returns the versions that an environment can be rolled back to. The list starts with the versions that repeated rollbacks
 * would reach, in that order, and continues with the other older versions.
 */
import { wayBack } from "../../../model/activation.ts";
import type { DeploymentView } from "../../../operations/views.ts";
import { useDeployments, useHistory } from "../frame/session.ts";

export function useEarlierVersions(project: string, environment: string): readonly DeploymentView[] {
  const { value: deployments = [] } = useDeployments(project, environment);
  const { value: history } = useHistory(project, environment);
  const live = deployments.find(({ isLive }) => isLive);
  if (live === undefined || history === undefined) return [];
  const startable = deployments.filter(({ canRollBackTo }) => canRollBackTo);
  const way = wayBack(
    history,
    startable.map(({ id }) => id),
  );
  return [
    ...way.flatMap((wanted) => startable.filter(({ id }) => id === wanted)),
    ...startable.filter(({ id, number }) => number < live.number && !way.includes(id)),
  ];
}

import { errorReason } from "../../../model/error-reason.ts";
import type { ClusterApi } from "../cluster-api.ts";
import { resourcePath } from "../resource-kinds.ts";
import { podAdminPath, isPodReady, replicaSelector } from "./admin-protocol.ts";
import { routesConfigMapName } from "./routes-document.ts";

/** Checks that a region has ready edge replicas, and that each one responds through the API server. Throws otherwise. */
export async function checkEdgeReplicas(api: ClusterApi, namespace: string, region: string): Promise<string> {
  const selector = replicaSelector(region);
  const { items } = await api.list(resourcePath(namespace, "Pod"), selector);
  const pods = items.filter(({ metadata }) => metadata.deletionTimestamp === undefined);
  if (pods.length === 0)
    throw new Error(`In ${namespace}, no pod has the labels ${selector}. Install the edge replicas`);
  const ready = pods.filter(isPodReady);
  if (ready.length === 0)
    throw new Error(
      `In ${namespace}, no edge replica is ready. The replicas need the ConfigMap ${routesConfigMapName(region)}, which Slipway creates when it starts. If the ConfigMap exists, run: kubectl -n ${namespace} logs -l ${selector}`,
    );
  for (const pod of ready)
    await api.call(`${podAdminPath(namespace, pod)}/live`).catch((error: unknown) => {
      throw new Error(
        `The edge replica ${pod.metadata.name} does not respond through the API server (${errorReason(error)}). Allow connections from the API server to the replica's admin port`,
      );
    });
  const warning = ready.length === 1 ? ". Warning: a single ready replica is a single point of failure" : "";
  return `${ready.length} of ${pods.length} edge replicas are ready${warning}`;
}

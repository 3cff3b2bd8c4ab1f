import { errorSummary } from "../../model/error-messages.ts";
import { K8sApiClient } from "./cluster-api.ts";
import type { K8sClusterSettings } from "./cluster-settings.ts";
import { K8sConfigLoader } from "./connection-config.ts";
import { edgePodAdminPath, isPodReady, edgePodSelector } from "./edge/admin-protocol.ts";
import { routesConfigMapName } from "./edge/routes-document.ts";
import { REFERENCEABLE_K8S_KINDS, MANAGED_K8S_RESOURCES, k8sApiPath } from "./resource-kinds.ts";

type Permission = readonly [version: string, resource: string, verb: string];

/** The permissions that a region needs in its namespace. */
const RIGHTS: readonly Permission[] = [
  ...Object.values(MANAGED_K8S_RESOURCES).flatMap((kind) =>
    ["list", "watch", "create", "patch", "delete"].map((verb): Permission => [...kind, verb]),
  ),
  ...Object.values(REFERENCEABLE_K8S_KINDS).map((kind): Permission => [...kind, "get"]),
  ["v1", "pods/log", "get"],
  ["v1", "pods/attach", "get"],
  ["v1", "pods/attach", "create"],
];

/** The additional permissions of a region with edge replicas. */
const EDGE_RIGHTS: readonly Permission[] = Object.entries({
  configmaps: ["list", "watch", "create", "patch"],
  services: ["list", "watch", "create", "patch", "delete"],
  "pods/proxy": ["get", "create"],
}).flatMap(([resource, verbs]) => verbs.map((verb): Permission => ["v1", resource, verb]));

/**
 * Asks the API server whether Slipway has the permissions that it needs, without changing anything. Throws an error that
 * lists the missing ones. Also checks the region's edge replicas.
 */
export async function checkCluster(
  settings: K8sClusterSettings,
  environment: Readonly<Record<string, string | undefined>>,
): Promise<string> {
  const { namespace, edge } = settings;
  const warnings: string[] = [];
  const source = new K8sConfigLoader(settings, environment, (warning) => warnings.push(warning));
  const api = new K8sApiClient(source, new AbortController().signal);
  const { gitVersion } = await api.call<{ readonly gitVersion: string }>("/version");
  await requireK8sPermissions(api, namespace, edge === undefined ? RIGHTS : [...RIGHTS, ...EDGE_RIGHTS]);
  const replicas = edge === undefined ? "" : `. ${await checkEdgeReplicas(api, namespace, settings.name)}`;
  const summary = `Kubernetes ${gitVersion}, with all required permissions in ${namespace}${replicas}`;
  return [summary, ...warnings].join(". Warning: ");
}

/** Throws an error that lists the permissions that Slipway lacks in the namespace. */
export async function requireK8sPermissions(
  api: K8sApiClient,
  namespace: string,
  permissions: readonly Permission[],
): Promise<void> {
  const missing = new Map<string, readonly string[]>();
  for (const [version, name, verb] of permissions) {
    const [resource, subresource] = name.split("/");
    const resourceAttributes = {
      namespace,
      verb,
      group: version.replace(/\/?v\d+$/, ""),
      resource,
      subresource,
    };
    const { status } = await api.call<{ readonly status: { readonly allowed: boolean } }>(
      "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews",
      { method: "POST", body: { spec: { resourceAttributes } } },
    );
    if (!status.allowed) missing.set(name, [...(missing.get(name) ?? []), verb]);
  }
  if (missing.size === 0) return;
  const lacks = [...missing].map(([name, verbs]) => `${name} (${verbs.join(", ")})`);
  throw new Error(`In ${namespace}, Slipway lacks permissions for ${lacks.join(", ")}`);
}

/** Checks that a region has ready edge replicas, and that each one responds through the API server. Throws otherwise. */
async function checkEdgeReplicas(api: K8sApiClient, namespace: string, region: string): Promise<string> {
  const selector = edgePodSelector(region);
  const { items } = await api.list(k8sApiPath(namespace, "Pod"), selector);
  const pods = items.filter(({ metadata }) => metadata.deletionTimestamp === undefined);
  if (pods.length === 0)
    throw new Error(`In ${namespace}, no pod has the labels ${selector}. Install the edge replicas`);
  const ready = pods.filter(isPodReady);
  if (ready.length === 0)
    throw new Error(
      `In ${namespace}, no edge replica is ready. The replicas need the ConfigMap ${routesConfigMapName(region)}, which Slipway creates when it starts. If the ConfigMap exists, run: kubectl -n ${namespace} logs -l ${selector}`,
    );
  for (const pod of ready)
    await api.call(`${edgePodAdminPath(namespace, pod)}/live`).catch((error: unknown) => {
      throw new Error(
        `The edge replica ${pod.metadata.name} does not respond through the API server (${errorSummary(error)}). Allow connections from the API server to the replica's admin port`,
      );
    });
  const warning = ready.length === 1 ? ". Warning: a single ready replica is a single point of failure" : "";
  return `${ready.length} of ${pods.length} edge replicas are ready${warning}`;
}

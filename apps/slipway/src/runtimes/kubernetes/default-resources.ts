/** Resource requests for applications that specify none. Without requests, a pod is the first to be evicted or starved. */

import type { InstanceSpec, ResourceRequests } from "../../model/interfaces/region.ts";
import { objectAtPath, objectsInArray } from "../../model/patch/kubernetes-patch.ts";
import type { K8sObjectList } from "./cluster-api.ts";
import type { K8sNamespaceCache } from "./namespace-cache.ts";
import type { PodTemplate } from "./pod-patch.ts";
import { CONTAINER } from "./resource-kinds.ts";

/** Small enough that a node with one core and 4 GiB reaches its pod limit at about the same time. */
const REQUESTS: ResourceRequests = { cpu: "10m", memory: "32Mi" };
const LIST_MS = 5_000;

/**
 * Returns Slipway's default requests, but only if the namespace is known to have no LimitRange. They would override a
 * LimitRange's defaults, and could violate its minimum.
 */
export async function defaultK8sRequests(namespace: K8sNamespaceCache): Promise<ResourceRequests> {
  try {
    const call = { query: { limit: 1 }, signal: AbortSignal.timeout(LIST_MS) };
    const { items } = await namespace.api.call<K8sObjectList>(namespace.pathOf("LimitRange"), call);
    return items.length === 0 ? REQUESTS : {};
  } catch {
    // The permission is optional, and the later steps report an unreachable cluster.
    return {};
  }
}

/**
 * Adds the region's default for each resource that has no request and no limit. Kubernetes uses a limit as the request. An
 * application with an autoscaler gets no defaults, because the autoscaler would measure utilization against them.
 */
export function withDefaultRequests(
  template: PodTemplate,
  { cluster }: InstanceSpec,
  region: string,
): PodTemplate {
  const { defaultRequests = {}, patch = [] } = cluster ?? {};
  const isAutoscaled = patch.some(({ kind }) => kind === "HorizontalPodAutoscaler");
  if (!Object.hasOwn(defaultRequests, region) || isAutoscaled || "resources" in template.spec)
    return template;
  const containers = objectsInArray(template.spec["containers"]).map((container) => {
    const resources = objectAtPath(container, "resources");
    const [requests, limits] = [objectAtPath(resources, "requests"), objectAtPath(resources, "limits")];
    const added = Object.entries(defaultRequests[region] ?? {}).filter(
      ([name]) => !(name in requests) && !(name in limits),
    );
    if (container["name"] !== CONTAINER || added.length === 0) return container;
    return {
      ...container,
      resources: { ...resources, requests: { ...requests, ...Object.fromEntries(added) } },
    };
  });
  return { ...template, spec: { ...template.spec, containers } };
}

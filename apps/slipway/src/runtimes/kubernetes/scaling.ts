/** Applies a program's `WorkloadSize` to its objects. The digests stay the same, because a size is not part of a version. */

import { replicaCount, type WorkloadSize } from "./capacity.ts";
import type { DesiredObject } from "./desired-objects.ts";
import { getAnnotation, ANNOTATIONS, type ClusterObject } from "./resource-kinds.ts";

export function withReplicas(object: DesiredObject, { replicas, isReserved }: WorkloadSize): DesiredObject {
  const { kind, metadata, spec } = object;
  if (kind === "Deployment") return { ...object, spec: { ...spec, replicas } };
  if (kind !== "HorizontalPodAutoscaler" || !isReserved) return object;
  const annotations = { ...metadata.annotations, [ANNOTATIONS.reserved]: String(replicas) };
  return { ...object, metadata: { ...metadata, annotations }, spec: { ...spec, minReplicas: replicas } };
}

/**
 * Returns the merge patch that gives an existing object the size of `desired`, if it needs one. A server-side apply would
 * conflict with the autoscaler and with manual changes. The patch includes the resource version, so it fails if the object
 * has changed since.
 */
export function resizePatch(
  desired: DesiredObject,
  existing: ClusterObject,
  size: WorkloadSize,
): object | undefined {
  const metadata = { ...existing.metadata, managedFields: undefined };
  if (metadata.deletionTimestamp !== undefined) return undefined;
  if (desired.kind === "Deployment")
    return size.isScaledUp && (replicaCount(existing) ?? 0) < size.replicas
      ? { metadata, spec: { ...existing.spec, replicas: size.replicas } }
      : undefined;
  const reserved = getAnnotation(desired, "reserved") ?? null;
  if (reserved === (getAnnotation(existing, "reserved") ?? null)) return undefined;
  // An operator may have lowered the maximum.
  const minReplicas = Math.min(
    Number(desired.spec?.["minReplicas"] ?? 1),
    Number(existing.spec?.["maxReplicas"]),
  );
  return {
    metadata: { ...metadata, annotations: { ...metadata.annotations, [ANNOTATIONS.reserved]: reserved } },
    spec: { ...existing.spec, minReplicas },
  };
}

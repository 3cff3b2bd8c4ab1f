/** Applies a program's `Size` to its objects. The digests stay the same, because a size is not part of a version. */

import { replicasIn, type Size } from "./capacity.ts";
import { annotationOf, ANNOTATIONS, type ClusterObject } from "./kinds.ts";
import type { WantedObject } from "./objects.ts";

export function sized(object: WantedObject, { replicas, isReserved }: Size): WantedObject {
  const { kind, metadata, spec } = object;
  if (kind === "Deployment") return { ...object, spec: { ...spec, replicas } };
  if (kind !== "HorizontalPodAutoscaler" || !isReserved) return object;
  const annotations = { ...metadata.annotations, [ANNOTATIONS.reserved]: String(replicas) };
  return { ...object, metadata: { ...metadata, annotations }, spec: { ...spec, minReplicas: replicas } };
}

/**
 * Returns the merge patch that gives an existing object the size of `wanted`, if it needs one. A server-side apply would
 * conflict with the autoscaler and with manual changes. The patch includes the resource version, so it fails if the object
 * has changed since.
 */
export function resizing(wanted: WantedObject, there: ClusterObject, size: Size): object | undefined {
  const metadata = { ...there.metadata, managedFields: undefined };
  if (metadata.deletionTimestamp !== undefined) return undefined;
  if (wanted.kind === "Deployment")
    return size.isScaledUp && (replicasIn(there) ?? 0) < size.replicas
      ? { metadata, spec: { ...there.spec, replicas: size.replicas } }
      : undefined;
  const reserved = annotationOf(wanted, "reserved") ?? null;
  if (reserved === (annotationOf(there, "reserved") ?? null)) return undefined;
  // An operator may have lowered the maximum.
  const minReplicas = Math.min(
    Number(wanted.spec?.["minReplicas"] ?? 1),
    Number(there.spec?.["maxReplicas"]),
  );
  return {
    metadata: { ...metadata, annotations: { ...metadata.annotations, [ANNOTATIONS.reserved]: reserved } },
    spec: { ...there.spec, minReplicas },
  };
}

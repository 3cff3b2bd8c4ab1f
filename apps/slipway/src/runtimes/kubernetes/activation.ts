/**
 * Creates workloads in two steps. A request that creates an object cannot be conditional, so it may take effect long after
 * its sender has lost leadership. The object therefore runs nothing until a second, conditional request activates it.
 */

import { objectsInArray } from "../../model/patch/kubernetes-patch.ts";
import type { K8sApiClient } from "./cluster-api.ts";
import { K8S_ANNOTATIONS, k8sAnnotation, type JsonRecord, type K8sObject } from "./resource-kinds.ts";

const INACTIVE = K8S_ANNOTATIONS.inactive;
const INACTIVE_FIELDS: Readonly<Record<string, JsonRecord>> = {
  Deployment: { paused: true },
  Job: { suspend: true },
  Pod: { schedulingGates: [{ name: INACTIVE }] },
};

/** Returns the manifest in a form that starts no container. Kinds that run nothing are returned unchanged. */
export function asInactive<Manifest extends K8sObject & { readonly kind: string }>(
  manifest: Manifest,
): Manifest {
  const { kind, metadata, spec } = manifest;
  const fields = INACTIVE_FIELDS[kind];
  if (fields === undefined) return manifest;
  const annotations = { ...metadata.annotations, [INACTIVE]: "true" };
  return { ...manifest, metadata: { ...metadata, annotations }, spec: { ...spec, ...fields } };
}

/** Returns false for an object that an operator has paused or suspended. */
export function isInactive(object: K8sObject): boolean {
  return k8sAnnotation(object, "inactive") !== undefined;
}

/** Starts exactly this object, and never a later one with the same name. Idempotent. */
export async function activate(
  api: K8sApiClient,
  path: string,
  kind: string,
  object: K8sObject,
): Promise<void> {
  const schedulingGates = objectsInArray(object.spec?.["schedulingGates"]).filter(
    ({ name }) => name !== INACTIVE,
  );
  const spec = { Deployment: { paused: null }, Job: { suspend: false }, Pod: { schedulingGates } }[kind];
  const metadata = { uid: object.metadata.uid, annotations: { [INACTIVE]: null } };
  await api.call(path, { method: "PATCH", isMerge: true, body: { metadata, spec } });
}

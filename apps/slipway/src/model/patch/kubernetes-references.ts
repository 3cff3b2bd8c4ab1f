/** Finds the namespace objects that a patch refers to. Each needs a grant from the cluster's administrator. */

import { isRecordLike } from "../as-record.ts";
import { objectAtPath, objectsInArray } from "./kubernetes-patch.ts";
import { mapObjects } from "./manifest-to-patch.ts";

/** Replaces the name of an optional object that does not exist. Slipway never creates an object with this name. */
const ABSENT_NAME = "slipway-absent-optional-object";

export interface K8sObjectReference {
  readonly kind: "Secret" | "ConfigMap" | "ServiceAccount" | "PersistentVolumeClaim";
  readonly name: string;
  /** True if every reference to this Secret or ConfigMap has `optional: true`. */
  readonly isOptional?: boolean;
}

/** Fields that refer to such an object, each with the field that holds the name. */
const REFERRING: Readonly<Record<string, readonly [K8sObjectReference["kind"], string]>> = {
  secret: ["Secret", "secretName"],
  secretRef: ["Secret", "name"],
  secretKeyRef: ["Secret", "name"],
  imagePullSecrets: ["Secret", "name"],
  configMap: ["ConfigMap", "name"],
  configMapRef: ["ConfigMap", "name"],
  configMapKeyRef: ["ConfigMap", "name"],
  persistentVolumeClaim: ["PersistentVolumeClaim", "claimName"],
};

/** Returns the objects that the patch refers to. Also accepts documents that have failed validation. */
export function k8sPatchRefs(patch: readonly unknown[]): readonly K8sObjectReference[] {
  const found = patch.flatMap((document): readonly K8sObjectReference[] => {
    const pod = objectAtPath(document, "spec", "template", "spec");
    const { containers, initContainers, volumes, imagePullSecrets, serviceAccountName } = pod;
    // Without an account name, the token would belong to the namespace's default account.
    const hasToken =
      pod["automountServiceAccountToken"] === true || JSON.stringify(pod).includes('"serviceAccountToken":');
    const account = serviceAccountName ?? (hasToken ? "default" : undefined);
    const own =
      typeof account === "string" ? [{ kind: "ServiceAccount", name: account || "default" } as const] : [];
    const sources = [...objectsInArray(containers), ...objectsInArray(initContainers)].map(
      ({ env, envFrom }) => [env, envFrom],
    );
    return [...own, ...findReferences({ sources, volumes, imagePullSecrets })];
  });
  const unique = new Map<string, K8sObjectReference>();
  for (const each of found) {
    const key = `${each.kind} ${each.name}`;
    if (!unique.has(key) || each.isOptional !== true) unique.set(key, each);
  }
  return [...unique.values()];
}

/**
 * Rewrites references to `absent` objects so that they use a placeholder name. Without this, if another team later created
 * an object with the original name, the pod could read it without a grant. The kubelet treats the placeholder as a missing
 * optional object.
 */
export function maskMissingK8sRefs<Value>(value: Value, absent: readonly K8sObjectReference[]): Value {
  if (absent.length === 0) return value;
  return mapObjects(value, (fields, holder) => {
    const [kind, key = ""] = referenceKind(holder);
    const keys = [key, "name"].filter((each) =>
      absent.some((object) => object.kind === kind && object.name === fields[each]),
    );
    return { ...fields, ...Object.fromEntries(keys.map((each) => [each, ABSENT_NAME])) };
  }) as Value;
}

function referenceKind(field: string): readonly [K8sObjectReference["kind"]?, string?] {
  return Object.hasOwn(REFERRING, field) ? (REFERRING[field] ?? []) : [];
}

function findReferences(value: unknown, field = ""): readonly K8sObjectReference[] {
  if (Array.isArray(value)) return value.flatMap((item) => findReferences(item, field));
  if (!isRecordLike(value)) return [];
  const [kind, key = ""] = referenceKind(field);
  if (kind === undefined) return Object.entries(value).flatMap(([name, each]) => findReferences(each, name));
  const isOptional = value["optional"] === true && kind !== "PersistentVolumeClaim";
  // A volume names its Secret in `secretName`. A projected volume uses `name`.
  return [value[key], value["name"]]
    .filter((name) => typeof name === "string")
    .map((name) => ({ kind, name, isOptional }));
}

/** The objects of the namespace that a patch refers to. Each of them needs a grant from the cluster's administrator. */

import { fieldsAt, isFields, itemsOf } from "../cluster-patch.ts";

export interface Reference {
  readonly kind: "Secret" | "ConfigMap" | "ServiceAccount" | "PersistentVolumeClaim";
  readonly name: string;
}

/** Fields that refer to such an object, each with the field that holds the name. */
const REFERRING: Readonly<Record<string, readonly [Reference["kind"], string]>> = {
  secret: ["Secret", "secretName"],
  secretRef: ["Secret", "name"],
  secretKeyRef: ["Secret", "name"],
  imagePullSecrets: ["Secret", "name"],
  configMap: ["ConfigMap", "name"],
  configMapRef: ["ConfigMap", "name"],
  configMapKeyRef: ["ConfigMap", "name"],
  persistentVolumeClaim: ["PersistentVolumeClaim", "claimName"],
};

/** Also accepts documents that have failed validation. */
export function referencesOf(patch: readonly unknown[]): readonly Reference[] {
  const found = patch.flatMap((document): readonly Reference[] => {
    const pod = fieldsAt(document, "spec", "template", "spec");
    const { containers, initContainers, volumes, imagePullSecrets, serviceAccountName } = pod;
    // Without a name, a token would be that of the namespace's default account.
    const hasToken =
      pod["automountServiceAccountToken"] === true || JSON.stringify(pod).includes('"serviceAccountToken":');
    const account = serviceAccountName ?? (hasToken ? "default" : undefined);
    const own =
      typeof account === "string" ? [{ kind: "ServiceAccount", name: account || "default" } as const] : [];
    const sources = [...itemsOf(containers), ...itemsOf(initContainers)].map(({ env, envFrom }) => [
      env,
      envFrom,
    ]);
    return [...own, ...referencesIn({ sources, volumes, imagePullSecrets })];
  });
  return [...new Map(found.map((each) => [`${each.kind} ${each.name}`, each])).values()];
}

function referencesIn(value: unknown, field = ""): readonly Reference[] {
  if (Array.isArray(value)) return value.flatMap((item) => referencesIn(item, field));
  if (!isFields(value)) return [];
  const [kind, key = ""] = Object.hasOwn(REFERRING, field) ? (REFERRING[field] ?? []) : [];
  if (kind === undefined) return Object.entries(value).flatMap(([name, each]) => referencesIn(each, name));
  // A Secret is `secretName` in a volume, and `name` in a projected one.
  return [value[key], value["name"]]
    .filter((name) => typeof name === "string")
    .map((name) => ({ kind, name }));
}

/** Merges the patch of an application into what Slipway applies, and finds what it refers to. */

import type { PatchDocument } from "../../model/cluster-patch.ts";
import { isFields, type GrantedKind } from "./kinds.ts";

/** An object of the namespace that Slipway has not made. */
export interface Reference {
  readonly kind: GrantedKind;
  readonly name: string;
}

/** Fields that name such an object, with the field of its name. */
const REFERRING: Readonly<Record<string, readonly [GrantedKind, string]>> = {
  secret: ["Secret", "secretName"],
  secretRef: ["Secret", "name"],
  secretKeyRef: ["Secret", "name"],
  imagePullSecrets: ["Secret", "name"],
  configMap: ["ConfigMap", "name"],
  configMapRef: ["ConfigMap", "name"],
  configMapKeyRef: ["ConfigMap", "name"],
  persistentVolumeClaim: ["PersistentVolumeClaim", "claimName"],
};
/** Lists whose items are told apart by a field. Items of other lists are added. */
const KEYS: Readonly<Record<string, string>> = {
  containers: "name",
  initContainers: "name",
  env: "name",
  volumes: "name",
  volumeMounts: "mountPath",
  tolerations: "key",
};
const REPLACED = new Set(["command", "args", "metrics"]);
/** A probe has one way to ask, so the patch's takes the place of Slipway's. */
const PROBE = /Probe$/;

/** Objects are merged field by field, and null removes one. */
export function merge(base: unknown, patch: unknown, field = ""): unknown {
  if (patch === undefined) return base;
  if (REPLACED.has(field) || PROBE.test(field)) return patch;
  if (Array.isArray(base) && Array.isArray(patch)) return mergeLists(base, patch, KEYS[field]);
  if (!isFields(base) || !isFields(patch)) return patch;
  const names = [...new Set([...Object.keys(base), ...Object.keys(patch)])];
  return Object.fromEntries(
    names.filter((name) => patch[name] !== null).map((name) => [name, merge(base[name], patch[name], name)]),
  );
}

function mergeLists(base: readonly unknown[], patch: readonly unknown[], key: string | undefined): unknown[] {
  const idOf = (item: unknown): unknown => (key !== undefined && isFields(item) ? item[key] : undefined);
  const all = [...base];
  for (const item of patch) {
    const at = idOf(item) === undefined ? -1 : base.findIndex((each) => idOf(each) === idOf(item));
    if (at < 0) all.push(item);
    else all[at] = merge(all[at], item);
  }
  return all;
}

/**
 * The documents of a kind for a process, in their order. A Deployment without a name is for all processes; an autoscaler or a budget
 * without one is for the web process.
 */
export function documentsFor(
  patch: readonly PatchDocument[],
  kind: PatchDocument["kind"],
  process: string | undefined,
): readonly PatchDocument[] {
  const standard = kind === "Deployment" || kind === "Job" ? process : "web";
  return patch.filter((each) => each.kind === kind && (each.metadata?.name ?? standard) === process);
}

export function referencesOf(patch: readonly PatchDocument[]): readonly Reference[] {
  const found = patch.flatMap(({ spec }): readonly Reference[] => {
    const pod = spec?.template?.spec ?? {};
    // Without a name, a token would be that of the namespace's default account.
    const hasToken =
      pod.automountServiceAccountToken === true || JSON.stringify(pod).includes('"serviceAccountToken":');
    const account = pod.serviceAccountName ?? (hasToken ? "default" : undefined);
    const own =
      account === undefined ? [] : [{ kind: "ServiceAccount", name: account || "default" } as const];
    const { containers, initContainers, volumes, imagePullSecrets } = pod;
    const sources = [...(containers ?? []), ...(initContainers ?? [])].map(({ env, envFrom }) => [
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

/** `grant` is the annotation of an object: projects, environments as "shop/production", or "*", with commas between them. */
export function granteesOf(grant: string | undefined): readonly string[] {
  return grant?.match(/[^\s,]+/g) ?? [];
}

export function isGranted(grant: string | undefined, place: string): boolean {
  const [project] = place.split("/");
  return granteesOf(grant).some((each) => [place, project, "*"].includes(each));
}

/** Merges an application's patch into the objects that Slipway applies. */

import { isDeepStrictEqual } from "node:util";

import { isRecordLike } from "../../model/as-record.ts";
import { objectAtPath } from "../../model/patch/kubernetes-patch.ts";
import type { JsonRecord } from "./resource-kinds.ts";

export type PatchMerger = (base: unknown, patch: unknown, field?: string) => unknown;

/** The merge keys of each list, as Kubernetes defines them. Server-side apply rejects two items with the same key. */
const KEYS: ReadonlyMap<string, readonly string[]> = new Map([
  ["containers", ["name"]],
  ["initContainers", ["name"]],
  ["env", ["name"]],
  ["volumes", ["name"]],
  ["imagePullSecrets", ["name"]],
  ["claims", ["name"]],
  ["volumeMounts", ["mountPath"]],
  ["ports", ["containerPort", "protocol"]],
  ["hostAliases", ["ip"]],
  ["topologySpreadConstraints", ["topologyKey", "whenUnsatisfiable"]],
  ["resizePolicy", ["resourceName"]],
]);
const REPLACED = new Set(["command", "args", "metrics"]);
/** A probe has exactly one handler, so the patch's probe replaces Slipway's. */
const PROBE = /Probe$/;
/**
 * These fields hold exactly one of several alternatives, such as `value` or `valueFrom`. The patch's alternative replaces
 * the existing one.
 */
const ALTERNATIVES = new Set(["env", "valueFrom", "volumes", "postStart", "preStop"]);

/** Merges objects field by field. A null value removes the field. Items of a list that has no merge key are appended. */
export const mergeK8sPatch: PatchMerger = (base, patch, field = "") => {
  if (patch === undefined) return base;
  if (REPLACED.has(field) || PROBE.test(field)) return patch;
  if (Array.isArray(patch)) return mergeLists(Array.isArray(base) ? base : [], patch, field);
  if (!isRecordLike(patch)) return patch;
  const fields = isRecordLike(base) ? base : {};
  const names = [
    ...new Set([...(ALTERNATIVES.has(field) ? [] : Object.keys(fields)), ...Object.keys(patch)]),
  ];
  return Object.fromEntries(
    names
      .filter((name) => patch[name] !== null)
      .map((name) => [name, mergeK8sPatch(fields[name], patch[name], name)]),
  );
};

function mergeLists(base: readonly unknown[], patch: readonly unknown[], field: string): unknown[] {
  if (field === "tolerations") return mergeTolerations(base, patch);
  const keys = KEYS.get(field);
  const idOf = (item: unknown): string =>
    JSON.stringify(
      keys !== undefined && isRecordLike(item)
        ? keys.map((key) => item[key] ?? (key === "protocol" ? "TCP" : null))
        : item,
    );
  const all = new Map(base.map((item) => [idOf(item), item]));
  for (const item of patch) {
    const merged = mergeK8sPatch(all.get(idOf(item)), item, field);
    if (field === "env" && all.has(idOf(item)) && refersToLater([...all.values()], item))
      all.delete(idOf(item));
    all.set(idOf(item), merged);
  }
  return [...all.values()];
}

/**
 * Returns whether an `env` entry refers to a later entry. The kubelet expands `$(NAME)` only from earlier entries, so such
 * an entry must move to the end instead of keeping the position of the entry that it replaces.
 */
function refersToLater(env: readonly unknown[], entry: unknown): boolean {
  const { name, value } = objectAtPath(entry);
  const names = env.map((each) => objectAtPath(each)["name"]);
  const later = new Set(names.slice(names.indexOf(name) + 1));
  return (
    typeof value === "string" && [...value.matchAll(/\$\(([\w.-]+)\)/g)].some(([, each]) => later.has(each))
  );
}

/**
 * Merges tolerations. A toleration replaces an earlier one for the same taint. If the new one has no `tolerationSeconds`, it
 * applies indefinitely.
 */
function mergeTolerations(base: readonly unknown[], patch: readonly unknown[]): unknown[] {
  const overrides = (item: unknown, earlier: unknown): item is JsonRecord =>
    isRecordLike(item) &&
    isRecordLike(earlier) &&
    isDeepStrictEqual([item["key"], item["value"]], [earlier["key"], earlier["value"]]) &&
    (item["effect"] ?? earlier["effect"]) === earlier["effect"];
  const retained = base.filter((earlier) => !patch.some((item) => overrides(item, earlier)));
  const added = patch.map((item) => {
    const isTimed = isRecordLike(item) && item["tolerationSeconds"] !== undefined;
    return mergeK8sPatch(isTimed ? base.find((earlier) => overrides(item, earlier)) : undefined, item);
  });
  return [...retained, ...added];
}

const LEGACY_KEYS: ReadonlyMap<string, string> = new Map([
  ...["containers", "initContainers", "env", "volumes"].map((field) => [field, "name"] as const),
  ["volumeMounts", "mountPath"],
  ["tolerations", "key"],
]);

/**
 * The merge function for versions with `hasLegacyPatch`. Its results must never change, because a different pod template
 * would restart the pods of those versions.
 */
export const legacyMergePatch: PatchMerger = (base, patch, field = "") => {
  if (patch === undefined) return base;
  if (REPLACED.has(field) || PROBE.test(field)) return patch;
  if (Array.isArray(base) && Array.isArray(patch)) {
    const key = LEGACY_KEYS.get(field);
    const idOf = (item: unknown): unknown =>
      key !== undefined && isRecordLike(item) ? item[key] : undefined;
    const all = [...(base as readonly unknown[])];
    for (const item of patch) {
      const at = idOf(item) === undefined ? -1 : base.findIndex((each) => idOf(each) === idOf(item));
      if (at < 0) all.push(item);
      else all[at] = legacyMergePatch(all[at], item);
    }
    return all;
  }
  if (!isRecordLike(base) || !isRecordLike(patch)) return patch;
  const names = [...new Set([...Object.keys(base), ...Object.keys(patch)])];
  return Object.fromEntries(
    names
      .filter((name) => patch[name] !== null)
      .map((name) => [name, legacyMergePatch(base[name], patch[name], name)]),
  );
};

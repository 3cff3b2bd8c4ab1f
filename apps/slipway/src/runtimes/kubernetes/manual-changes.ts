/** Describes manual changes to Slipway's objects. The messages name fields but never include their values. */

import { isRecordLike } from "../../model/as-record.ts";
import { K8S_PATCH_FILE } from "../../model/patch/kubernetes-patch.ts";
import type { DesiredK8sObject } from "./desired-objects.ts";
import { type K8sObject, FIELD_MANAGER, k8sAnnotation, type JsonRecord } from "./resource-kinds.ts";

const LISTED_FIELDS_MAX = 4;
/** Field managers whose changes are not manual: Slipway and the Kubernetes controllers, including the autoscaler. */
const CONTROLLERS = new Set([FIELD_MANAGER, "kube-controller-manager", "k3s"]);

/** Describes the manual changes to an object. The cluster records who set each field, but not who removed one. */
export function findManualK8sChanges(desired: DesiredK8sObject, existing: K8sObject): readonly string[] {
  const { kind, metadata } = desired;
  const print = (action: string, fields: readonly string[]): readonly string[] => {
    if (fields.length === 0) return [];
    const displayed = [
      ...fields.slice(0, LISTED_FIELDS_MAX),
      ...(fields.length > LISTED_FIELDS_MAX ? ["…"] : []),
    ].join(", ");
    const home = kind === "Secret" ? "its variables" : `slipway.json and ${K8S_PATCH_FILE}`;
    const exception = fields.includes("spec.replicas") ? ", but it inherits the number of replicas" : "";
    return [
      `${action} ${displayed} of the ${kind} ${metadata.name}. The change lasts until this version stops. The next version uses only ${home}${exception}`,
    ];
  };
  const set = (existing.metadata.managedFields ?? []).flatMap(({ manager, subresource, fieldsV1 = {} }) =>
    CONTROLLERS.has(manager) || subresource === "status"
      ? []
      : print(
          `${manager} changed`,
          fieldPaths({ "f:spec": fieldsV1["f:spec"], "f:data": fieldsV1["f:data"] }, ""),
        ),
  );
  if (k8sAnnotation(desired, "digest") !== k8sAnnotation(existing, "digest")) return set;
  const removed = [
    ...missingFieldPaths(existing.spec, desired.spec, "spec"),
    ...missingFieldPaths(existing.data, desired.data, "data"),
  ];
  return [...set, ...print("a manual change removed", removed)];
}

/**
 * Returns the paths in `desired` that are missing from `existing`. Values are not compared, because the cluster normalizes many
 * of them. Empty values are skipped, because the cluster omits them.
 */
export function missingFieldPaths(existing: unknown, desired: unknown, path: string): readonly string[] {
  if (isEmpty(desired)) return [];
  if (existing === undefined) return [path];
  if (isRecordLike(desired) && isRecordLike(existing))
    return Object.entries(desired).flatMap(([name, value]) =>
      missingFieldPaths(existing[name], value, `${path}.${name}`),
    );
  if (!Array.isArray(desired) || !Array.isArray(existing)) return [];
  const nameOf = (item: unknown): unknown => (isRecordLike(item) ? item["name"] : undefined);
  const names = desired.map(nameOf);
  if (names.includes(undefined) || new Set(names).size < names.length)
    return existing.length < desired.length ? [`an item of ${path}`] : [];
  return desired.flatMap((item) =>
    missingFieldPaths(
      existing.find((each) => nameOf(each) === nameOf(item)),
      item,
      `${path}[${String(nameOf(item))}]`,
    ),
  );
}

function isEmpty(value: unknown): boolean {
  return !value || (typeof value === "object" && Object.values(value).every(isEmpty));
}

/** Converts `fieldsV1` to paths. In that format, "f:NAME" is a field, and "k:{…}" is the list item with the given key fields. */
function fieldPaths(fields: JsonRecord, above: string): readonly string[] {
  return Object.entries(fields).flatMap(([key, inner]) => {
    if (inner === undefined || key === ".") return [];
    const item = key.startsWith("k:")
      ? Object.values(JSON.parse(key.slice(2)) as object).join(" ")
      : undefined;
    const path = item === undefined ? `${above}${above && "."}${key.slice(2)}` : `${above}[${item}]`;
    const below =
      Object.hasOwn(inner as JsonRecord, ".") && item !== undefined
        ? []
        : fieldPaths(inner as JsonRecord, path);
    return below.length === 0 ? [path] : below;
  });
}

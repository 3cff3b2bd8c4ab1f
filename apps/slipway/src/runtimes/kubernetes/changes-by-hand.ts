/** Describes manual changes to Slipway's objects. The messages name fields but never include their values. */

import { PATCH_FILE } from "../../model/cluster-patch.ts";
import { annotationOf, FIELD_MANAGER, isFields, type ClusterObject, type Fields } from "./kinds.ts";
import type { WantedObject } from "./objects.ts";

const FIELDS_SHOWN = 4;
/** Field managers whose changes are not manual: Slipway and the Kubernetes controllers, including the autoscaler. */
const CONTROLLERS = new Set([FIELD_MANAGER, "kube-controller-manager", "k3s"]);

/** Describes the manual changes to an object. The cluster records who set each field, but not who removed one. */
export function changesByHand(wanted: WantedObject, there: ClusterObject): readonly string[] {
  const { kind, metadata } = wanted;
  const say = (deed: string, fields: readonly string[]): readonly string[] => {
    if (fields.length === 0) return [];
    const shown = [...fields.slice(0, FIELDS_SHOWN), ...(fields.length > FIELDS_SHOWN ? ["…"] : [])].join(
      ", ",
    );
    const home = kind === "Secret" ? "its variables" : `slipway.json and ${PATCH_FILE}`;
    const exception = fields.includes("spec.replicas") ? ", but it inherits the number of replicas" : "";
    return [
      `${deed} ${shown} of the ${kind} ${metadata.name}. The change lasts until this version stops. The next version uses only ${home}${exception}`,
    ];
  };
  const set = (there.metadata.managedFields ?? []).flatMap(({ manager, subresource, fieldsV1 = {} }) =>
    CONTROLLERS.has(manager) || subresource === "status"
      ? []
      : say(
          `${manager} changed`,
          pathsIn({ "f:spec": fieldsV1["f:spec"], "f:data": fieldsV1["f:data"] }, ""),
        ),
  );
  if (annotationOf(wanted, "digest") !== annotationOf(there, "digest")) return set;
  const removed = [
    ...missingIn(there.spec, wanted.spec, "spec"),
    ...missingIn(there.data, wanted.data, "data"),
  ];
  return [...set, ...say("a manual change removed", removed)];
}

/**
 * Returns the paths in `wanted` that are missing from `there`. Values are not compared, because the cluster normalizes many
 * of them. Empty values are skipped, because the cluster omits them.
 */
export function missingIn(there: unknown, wanted: unknown, path: string): readonly string[] {
  if (isEmpty(wanted)) return [];
  if (there === undefined) return [path];
  if (isFields(wanted) && isFields(there))
    return Object.entries(wanted).flatMap(([name, value]) =>
      missingIn(there[name], value, `${path}.${name}`),
    );
  if (!Array.isArray(wanted) || !Array.isArray(there)) return [];
  const nameOf = (item: unknown): unknown => (isFields(item) ? item["name"] : undefined);
  const names = wanted.map(nameOf);
  if (names.includes(undefined) || new Set(names).size < names.length)
    return there.length < wanted.length ? [`an item of ${path}`] : [];
  return wanted.flatMap((item) =>
    missingIn(
      there.find((each) => nameOf(each) === nameOf(item)),
      item,
      `${path}[${String(nameOf(item))}]`,
    ),
  );
}

function isEmpty(value: unknown): boolean {
  return !value || (typeof value === "object" && Object.values(value).every(isEmpty));
}

/** Converts `fieldsV1` to paths. In that format, "f:NAME" is a field, and "k:{…}" is the list item with the given key fields. */
function pathsIn(fields: Fields, above: string): readonly string[] {
  return Object.entries(fields).flatMap(([key, inner]) => {
    if (inner === undefined || key === ".") return [];
    const item = key.startsWith("k:")
      ? Object.values(JSON.parse(key.slice(2)) as object).join(" ")
      : undefined;
    const path = item === undefined ? `${above}${above && "."}${key.slice(2)}` : `${above}[${item}]`;
    const below =
      Object.hasOwn(inner as Fields, ".") && item !== undefined ? [] : pathsIn(inner as Fields, path);
    return below.length === 0 ? [path] : below;
  });
}

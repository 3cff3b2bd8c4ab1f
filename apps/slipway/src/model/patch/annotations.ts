/** Handles pod annotations that refer to the application's container by its original name. */

import { APP_CONTAINER, DEFAULT_CONTAINER, type JsonObject } from "../cluster-patch.ts";

/** Annotation keys that contain a container name, captured as the second group. */
const NAME_IN_KEY = [
  /^(ad\.datadoghq\.com\/)([^.]+)(\..+)$/,
  /^(co\.elastic\.(?:logs|metrics|monitor)\.)([^/]+)(\/.+)$/,
];
/** Annotations whose value is a comma-separated list of container names. */
const NAMES_IN_VALUE = [
  /^instrumentation\.opentelemetry\.io\/([\w-]+-)?container-names$/,
  /^vault\.hashicorp\.com\/agent-(inject-containers|copy-volume-mounts)$/,
];

/** Replaces the container name `name` with `APP_CONTAINER` in the annotations that have a known format. */
export function withAnnotationsRenamed(annotations: JsonObject, name: unknown): JsonObject {
  const renamed = (each: string): string => (each.trim() === name ? APP_CONTAINER : each);
  const entries = Object.entries(annotations).map(([key, value]) => {
    const [, before, middle, after] = NAME_IN_KEY.map((each) => each.exec(key)).find(Boolean) ?? [];
    if (middle !== undefined) return [`${before}${renamed(middle)}${after}`, value];
    const hasNames = key === DEFAULT_CONTAINER || NAMES_IN_VALUE.some((each) => each.test(key));
    return [key, hasNames && typeof value === "string" ? value.split(",").map(renamed).join(",") : value];
  });
  return Object.fromEntries(entries) as JsonObject;
}

/** The keys of the annotations that appear to contain the name. */
export function findAnnotations(annotations: JsonObject, name: string): readonly string[] {
  return Object.entries(annotations)
    .filter(([key, value]) => {
      const [prefix = "", rest = ""] = key.includes("/") ? key.split("/") : ["", key];
      const isInKey =
        prefix.endsWith(`.${name}`) || rest.split(".").some((part) => `-${part}`.endsWith(`-${name}`));
      const isInValue =
        /container/i.test(key) &&
        String(value)
          .split(/[^\w-]+/)
          .includes(name);
      return prefix !== "checksum" && (isInKey || isInValue);
    })
    .map(([key]) => key);
}

/** Finds settings in the objects that a patch refers to, which Slipway's own fields of a pod override. */

import { appContainersOf, fieldsAt, itemsOf } from "../../model/cluster-patch.ts";
import type { InstanceSpec } from "../../model/interfaces/region.ts";
import { referencesOf, type Reference } from "../../model/patch/references.ts";
import type { Namespace } from "./namespace.ts";

/** Slipway sets these in `env`, which takes precedence over `envFrom`. */
const OWN_VARIABLES = ["PORT", "REGION", "DEPLOYMENT"];
const SOURCES = [
  ["configMapRef", "ConfigMap"],
  ["secretRef", "Secret"],
] as const;

/** The caller has verified the grants. Each warning is a sentence without its final period. */
export async function overrideWarnings(
  namespace: Namespace,
  { cluster }: InstanceSpec,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const { patch = [] } = cluster ?? {};
  const read = ({ kind, name }: Reference): Promise<unknown> =>
    namespace.api.call(namespace.pathOf(kind, name), { signal });
  const warnings: string[] = [];
  for (const { env, envFrom } of appContainersOf(patch))
    for (const source of itemsOf(envFrom))
      for (const [field, kind] of SOURCES) {
        const { name } = fieldsAt(source, field);
        if (typeof name !== "string") continue;
        const prefix = typeof source["prefix"] === "string" ? source["prefix"] : "";
        const keys = Object.keys(fieldsAt(await read({ kind, name }), "data")).map((key) => prefix + key);
        const lost = OWN_VARIABLES.filter(
          (own) => keys.includes(own) && !itemsOf(env).some((each) => each["name"] === own),
        );
        if (lost.length > 0)
          warnings.push(
            `Slipway overrides ${lost.join(", ")} from the ${kind} ${name}. To keep a value, also set it under "env" in the patch`,
          );
      }
  const listed = new Set<unknown>(
    patch.flatMap(({ spec }) => spec?.template?.spec?.imagePullSecrets ?? []).map(({ name }) => name),
  );
  for (const account of referencesOf(patch).filter(({ kind }) => kind === "ServiceAccount")) {
    const names = itemsOf(fieldsAt(await read(account))["imagePullSecrets"]).map(({ name }) => String(name));
    const unlisted = names.filter((name) => !listed.has(name));
    if (unlisted.length > 0)
      warnings.push(
        `A pod that gets Slipway's pull secret does not get those of the ServiceAccount ${account.name}. If a container needs ${unlisted.join(", ")}, add it to "imagePullSecrets" in the patch`,
      );
  }
  return warnings;
}

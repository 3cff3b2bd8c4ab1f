/**
 * Finds settings that have no effect because Slipway's own pod fields override them. Checks the ConfigMaps, Secrets and
 * service accounts that a patch refers to.
 */

import type { InstanceSpec } from "../../model/interfaces/region.ts";
import {
  containerPatches,
  selectPatches,
  objectAtPath,
  objectsInArray,
  type JsonRecord,
} from "../../model/patch/kubernetes-patch.ts";
import { k8sPatchRefs, type K8sObjectReference } from "../../model/patch/kubernetes-references.ts";
import type { K8sPatchFindings } from "../../model/patch/manifest-to-patch.ts";
import { portsUsedByProbes } from "../../model/patch/port-ranking.ts";
import { ignoreK8sNotFound } from "./cluster-api.ts";
import { appPort } from "./desired-objects.ts";
import type { K8sNamespaceCache } from "./namespace-cache.ts";

/** Slipway sets these in `env`, which takes precedence over `envFrom`. */
const OWN_VARIABLES = ["PORT", "REGION", "DEPLOYMENT"];
const SOURCES = [
  ["configMapRef", "ConfigMap"],
  ["secretRef", "Secret"],
] as const;

/**
 * Returns problems and warnings about overridden settings, as messages without a final period. The caller must have verified
 * the grants. Optional objects may be absent.
 */
export async function checkPatchOverriddenSettings(
  namespace: K8sNamespaceCache,
  web: InstanceSpec,
  signal: AbortSignal,
): Promise<K8sPatchFindings> {
  const { patch = [] } = web.cluster ?? {};
  const read = ({ kind, name }: K8sObjectReference): Promise<unknown> =>
    namespace.api.call(namespace.pathOf(kind, name), { signal }).catch(ignoreK8sNotFound);
  const [problems, warnings]: [string[], string[]] = [[], []];
  const servers = containerPatches(selectPatches(patch, "Deployment", "web"));
  const portless = patch.filter(({ omitsPort }) => omitsPort).map(({ metadata }) => metadata?.name);
  const withoutPort = containerPatches(patch.filter(({ metadata }) => portless.includes(metadata?.name)));
  let sourcedPort: { readonly port: number; readonly source: string } | undefined;
  for (const app of containerPatches(patch))
    for (const source of objectsInArray(app.envFrom))
      for (const [field, kind] of SOURCES) {
        const { name } = objectAtPath(source, field);
        if (typeof name !== "string") continue;
        const prefix = typeof source["prefix"] === "string" ? source["prefix"] : "";
        const data = Object.entries(objectAtPath(await read({ kind, name }), "data"));
        const values = new Map(data.map(([key, value]) => [prefix + key, String(value)]));
        const port = Number(
          Buffer.from(values.get("PORT") ?? "", kind === "Secret" ? "base64" : "utf8").toString(),
        );
        const keepsPort = port === appPort(web) || withoutPort.includes(app);
        const lost = OWN_VARIABLES.filter(
          (own) => values.has(own) && !setsVariable(app, own) && !(own === "PORT" && keepsPort),
        );
        if (values.has("PORT") && servers.includes(app)) sourcedPort = { port, source: `${kind} ${name}` };
        if (lost.length > 0)
          warnings.push(
            `Slipway overrides ${lost.join(", ")} from the ${kind} ${name}. To keep a value, also set it under "env" in the patch`,
          );
      }
  if (sourcedPort !== undefined && probesWrongPort(sourcedPort.port, servers, web)) {
    // Report this only as a warning for a partial patch, because an earlier Slipway release accepted such patches.
    const isComplete = patch.some(({ sharedWith }) => sharedWith !== undefined);
    (isComplete ? problems : warnings).push(
      `A probe uses port ${sourcedPort.port}, the PORT in the ${sourcedPort.source}, but Slipway sets PORT to ${appPort(web)}. Set "port": ${sourcedPort.port} in slipway.json, or set PORT under "env" in the patch`,
    );
  }
  const listed = new Set<unknown>(
    patch.flatMap(({ spec }) => spec?.template?.spec?.imagePullSecrets ?? []).map(({ name }) => name),
  );
  for (const account of k8sPatchRefs(patch).filter(({ kind }) => kind === "ServiceAccount")) {
    const names = objectsInArray(objectAtPath(await read(account))["imagePullSecrets"]).map(({ name }) =>
      String(name),
    );
    const unlisted = names.filter((name) => !listed.has(name));
    if (unlisted.length > 0)
      warnings.push(
        `A pod that gets Slipway's pull secret does not get those of the ServiceAccount ${account.name}. If a container needs ${unlisted.join(", ")}, add it to "imagePullSecrets" in the patch`,
      );
  }
  return { problems, warnings };
}

function setsVariable({ env }: JsonRecord, variable: string): boolean {
  return objectsInArray(env).some(({ name }) => name === variable);
}

/** Returns true if a probe expects the application on `port`, but the application gets a different PORT. */
function probesWrongPort(port: number, servers: readonly JsonRecord[], web: InstanceSpec): boolean {
  if (port === appPort(web) || servers.some((app) => setsVariable(app, "PORT"))) return false;
  const names = servers
    .flatMap(({ ports }) => objectsInArray(ports))
    .filter(({ containerPort }) => containerPort === port)
    .map(({ name }) => name);
  return portsUsedByProbes(servers).some((each) => each === port || names.includes(each));
}

/** The content of a region's routes ConfigMap. Slipway writes it, and the edge replicas watch it. */

import { hash } from "node:crypto";
import { gunzipSync, gzipSync } from "node:zlib";

import type { EdgeRouteDraft } from "../../../model/interfaces/edge.ts";
import type { InstanceSpec } from "../../../model/interfaces/region.ts";
import type { K8sApiClient } from "../cluster-api.ts";
import { K8sInformer } from "../informer.ts";
import { k8sApiPath, type K8sObject } from "../resource-kinds.ts";

/** Increases only with a change that older replicas would misinterpret. They ignore unknown fields. */
const FORMAT = 1;
const PLAIN = "routes.json";
const COMPRESSED = "routes.json.gz";
/** The API server's limit for the data of a ConfigMap. */
const BYTES_MAX = 1_024 * 1_024;
const UNCOMPRESSED_BYTES_MAX = 32 * BYTES_MAX;

/** The web process of a deployment, with the facts that a replica needs to find and check its pods. */
export interface RoutedWebProcess extends Pick<InstanceSpec, "deployment" | "host" | "health" | "protocol"> {
  /** See `LABELS.program`. */
  readonly name: string;
  readonly port: number;
}

export interface EdgeReplicaRoutes {
  /** The hash of the token that the admin port requires. */
  readonly passHash: string;
  /** A route's `port` is the target port of the environment's Service. */
  readonly hosts: readonly (readonly [host: string, route: EdgeRouteDraft])[];
  readonly programs: readonly RoutedWebProcess[];
}

export interface EdgeRoutesDocument extends EdgeReplicaRoutes {
  /** Increases with each write. */
  readonly version: number;
  /** The epoch of the leader that wrote the document. Absent if a single server wrote it. */
  readonly epoch?: number;
}

export function routesConfigMapName(region: string): string {
  return `slipway-routes-${region}`;
}

export function hashEdgeAdminToken(pass: string): string {
  return hash("sha256", pass);
}

/** Watches the ConfigMap by name, so that a Role can be limited to that name. */
export function routesConfigMapInformer(
  { api, name }: { readonly api: K8sApiClient; readonly name: string },
  region: string,
  onChange: () => void,
): K8sInformer {
  const fieldSelector = `metadata.name=${routesConfigMapName(region)}`;
  return new K8sInformer({
    api,
    path: k8sApiPath(name, "ConfigMap"),
    labelSelector: "",
    fieldSelector,
    onChange,
  });
}

/**
 * Returns the ConfigMap's data as a merge patch. The document is compressed only if it would not fit otherwise, so that
 * operators can usually read it.
 *
 * @throws Error if the document is too large.
 */
export function encodeRoutesConfigMap(document: EdgeRoutesDocument): object {
  const json = JSON.stringify({ format: FORMAT, ...document });
  const bytes = Buffer.byteLength(json);
  if (bytes <= BYTES_MAX) return { data: { [PLAIN]: json }, binaryData: null };
  const compressed = bytes > UNCOMPRESSED_BYTES_MAX ? undefined : gzipSync(json);
  if (compressed === undefined || compressed.length > BYTES_MAX)
    throw new Error("the routes exceed the 1 MiB limit of a ConfigMap. Delete unused previews or domains");
  return { data: null, binaryData: { [COMPRESSED]: compressed.toString("base64") } };
}

/** Returns undefined if the ConfigMap is damaged or has an unknown format. */
export function decodeRoutesConfigMap({ data, binaryData }: K8sObject): EdgeRoutesDocument | undefined {
  try {
    const compressed = Buffer.from(binaryData?.[COMPRESSED] ?? "", "base64");
    const json = data?.[PLAIN] ?? gunzipSync(compressed, { maxOutputLength: UNCOMPRESSED_BYTES_MAX });
    const { format, version, epoch, passHash, hosts, programs } = JSON.parse(
      (json as string | Buffer).toString(),
    ) as EdgeRoutesDocument & { readonly format: unknown };
    const isValid =
      format === FORMAT &&
      Number.isSafeInteger(version) &&
      typeof passHash === "string" &&
      hosts.every(([host, route]) => typeof host === "string" && Number.isInteger(route.port ?? 0)) &&
      programs.every(({ name, port }) => typeof name === "string" && Number.isInteger(port));
    return isValid
      ? { version, ...(epoch !== undefined && { epoch }), passHash, hosts, programs }
      : undefined;
  } catch {
    return undefined; // The content is not JSON, or does not have the expected structure.
  }
}

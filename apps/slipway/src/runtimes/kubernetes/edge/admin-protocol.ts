/**
 * The requests that Slipway sends to the admin port of an edge replica, through the API server's `pods/proxy`. Slipway and
 * the replicas are upgraded separately, so changes to these messages must be backward and forward compatible.
 */

import type { DrainOptions, EdgeResponse, HostTraffic } from "../../../model/interfaces/edge.ts";
import { objectItems } from "../../../model/patch/cluster-patch.ts";
import type { TrafficSample } from "../../../model/traffic-counts.ts";
import type { ClusterApi } from "../cluster-api.ts";
import { Informer } from "../informer.ts";
import type { PodHealth } from "../pod-instances.ts";
import { getCondition, resourcePath, type ClusterObject } from "../resource-kinds.ts";

export const ADMIN_PORT = 8_001;
/** Carries the token. The API server does not forward the `Authorization` header. */
export const ADMIN_TOKEN_HEADER = "x-slipway-pass";
/** A replica that is current sets this response header to the name of its region. See `ReplicaReport.isCurrent`. */
export const UP_TO_DATE_HEADER = "x-slipway-current";

export interface DrainRequest {
  readonly id: string;
  readonly deployment: string;
  /** The drain starts when the replica has at least this version of the routes. */
  readonly version: number;
  readonly options: DrainOptions;
}

/** The body of `POST /sync`. */
export interface EdgeSyncRequest {
  /** Identifies the Slipway process. */
  readonly session: string;
  /** The ID of the last batch of samples that this process has received from the replica. */
  readonly received: string | undefined;
  /** All drains that Slipway is waiting for. The replica cancels any other drain. */
  readonly drains: readonly DrainRequest[];
}

export interface TrafficBatch {
  readonly id: string;
  readonly samples: readonly TrafficSample[];
}

/** The response to `POST /sync`. */
export interface ReplicaReport {
  readonly version: number;
  /** True if the replica is ready and its view of the cluster is current. */
  readonly isCurrent: boolean;
  /** The deployments whose pods the replica still needs. */
  readonly deployments: readonly string[];
  /** The results of the replica's health checks, by pod UID. */
  readonly health: Readonly<Record<string, PodHealth>>;
  readonly drained: readonly string[];
  /** The deployments that have held requests and no instances. */
  readonly wanted: readonly (readonly [deployment: string, host: string])[];
  readonly traffic: readonly HostTraffic[];
  readonly batch: TrafficBatch | undefined;
}

/** The body of `POST /visit`. See `Edge.visit`. */
export interface SmokeTestRequest {
  readonly host: string;
  readonly deployment: string | undefined;
  readonly path: string | undefined;
}

export type SmokeTestResponse = EdgeResponse | { readonly failure: string };

export function replicaLabels(region: string): Readonly<Record<string, string>> {
  return { "app.kubernetes.io/name": "slipway-edge", "slipway/edge": region };
}

export function replicaSelector(region: string): string {
  return Object.entries(replicaLabels(region))
    .map((label) => label.join("="))
    .join(",");
}

export function replicasInformer(
  { api, name }: { readonly api: ClusterApi; readonly name: string },
  region: string,
): Informer {
  const labelSelector = replicaSelector(region);
  return new Informer({ api, path: resourcePath(name, "Pod"), labelSelector, onChange: () => undefined });
}

export function podAdminPort({ spec }: ClusterObject): number {
  const ports = objectItems(spec?.["containers"]).flatMap((container) => objectItems(container["ports"]));
  return Number(ports.find(({ name }) => name === "admin")?.["containerPort"] ?? ADMIN_PORT);
}

/** Returns the path at which the API server proxies requests to the pod's admin port. */
export function podAdminPath(namespace: string, pod: ClusterObject): string {
  return `${resourcePath(namespace, "Pod", pod.metadata.name)}:${podAdminPort(pod)}/proxy`;
}

export function isPodReady(pod: ClusterObject): boolean {
  return getCondition(pod, "Ready")?.status === "True";
}

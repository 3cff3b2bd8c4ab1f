/**
 * The requests that Slipway sends to the admin port of an edge replica, through the API server's `pods/proxy`. Slipway and
 * the replicas are upgraded separately, so changes to these messages must be backward and forward compatible.
 */

import type { DrainOptions, EdgeResponse, HostTraffic } from "../../../model/interfaces/edge.ts";
import { objectsInArray } from "../../../model/patch/kubernetes-patch.ts";
import type { TrafficSample } from "../../../model/traffic-counts.ts";
import type { K8sApiClient } from "../cluster-api.ts";
import { K8sInformer } from "../informer.ts";
import type { PodHealth } from "../pod-instances.ts";
import { k8sCondition, k8sApiPath, type K8sObject } from "../resource-kinds.ts";

export const EDGE_ADMIN_PORT = 8_001;
/** Carries the token. The API server does not forward the `Authorization` header. */
export const EDGE_ADMIN_TOKEN_HEADER = "x-slipway-pass";
/** Carries the sender's epoch. A single server omits it. */
export const EDGE_EPOCH_HEADER = "x-slipway-epoch";
/** A replica that is current sets this response header to the name of its region. See `EdgeReplicaReport.isCurrent`. */
export const EDGE_UP_TO_DATE_HEADER = "x-slipway-current";

export interface EdgeDrainRequest {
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
  readonly drains: readonly EdgeDrainRequest[];
}

export interface TrafficBatch {
  readonly id: string;
  readonly samples: readonly TrafficSample[];
}

/** The response to `POST /sync`. */
export interface EdgeReplicaReport {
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

export function edgeReplicaLabels(region: string): Readonly<Record<string, string>> {
  return { "app.kubernetes.io/name": "slipway-edge", "slipway/edge": region };
}

export function edgePodSelector(region: string): string {
  return Object.entries(edgeReplicaLabels(region))
    .map((label) => label.join("="))
    .join(",");
}

export function edgeReplicasInformer(
  { api, name }: { readonly api: K8sApiClient; readonly name: string },
  region: string,
): K8sInformer {
  const labelSelector = edgePodSelector(region);
  return new K8sInformer({ api, path: k8sApiPath(name, "Pod"), labelSelector, onChange: () => undefined });
}

export function edgePodAdminPort({ spec }: K8sObject): number {
  const ports = objectsInArray(spec?.["containers"]).flatMap((container) =>
    objectsInArray(container["ports"]),
  );
  return Number(ports.find(({ name }) => name === "admin")?.["containerPort"] ?? EDGE_ADMIN_PORT);
}

/** Returns the path at which the API server proxies requests to the pod's admin port. */
export function edgePodAdminPath(namespace: string, pod: K8sObject): string {
  return `${k8sApiPath(namespace, "Pod", pod.metadata.name)}:${edgePodAdminPort(pod)}/proxy`;
}

export function isPodReady(pod: K8sObject): boolean {
  return k8sCondition(pod, "Ready")?.status === "True";
}

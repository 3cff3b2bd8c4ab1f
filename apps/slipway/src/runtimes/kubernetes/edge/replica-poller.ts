import { randomUUID } from "node:crypto";

import { errorSummary } from "../../../model/error-messages.ts";
import type { TrafficSample } from "../../../model/traffic-counts.ts";
import type { K8sApiRequest } from "../cluster-api.ts";
import type { K8sInformer } from "../informer.ts";
import { hasPodEnded, type K8sNamespaceCache } from "../namespace-cache.ts";
import type { K8sObject } from "../resource-kinds.ts";
import {
  edgePodAdminPath,
  isPodReady,
  EDGE_ADMIN_TOKEN_HEADER,
  EDGE_EPOCH_HEADER,
  edgeReplicasInformer,
  type EdgeDrainRequest,
  type EdgeReplicaReport,
  type EdgeSyncRequest,
} from "./admin-protocol.ts";

/** The interval between requests to a replica, in milliseconds. */
const POLL_MS = 500;
/** The interval while Slipway is waiting for the replicas. */
const FAST_POLL_MS = 100;
const POLL_MS_MAX = 5_000;
/** Slipway stops waiting for a replica that is not ready and has not responded for this many milliseconds. */
const ABSENT_MS = 10_000;

export interface PolledEdgeReplica {
  pod: K8sObject;
  /** The last report. It is kept when a later request fails. */
  report?: EdgeReplicaReport;
  /** The reason the last request failed, if it did. */
  failure?: string | undefined;
  /** The start of the current series of failed requests, from `performance.now()`. */
  failingSince?: number | undefined;
  /** The time at which the last request ended. Infinity while a request is in flight. */
  polledAt: number;
  /** See `EdgeSyncRequest.received`. */
  received?: string;
}

/** Finds the edge replicas of a region, and polls each one through the API server. */
export class EdgeReplicaPoller {
  readonly mirror: K8sInformer;
  readonly drains = new Set<EdgeDrainRequest>();
  /** The samples that have been received and not taken. */
  readonly samples: TrafficSample[] = [];
  onWanted: (host: string, deployment: string) => void = () => undefined;
  readonly #namespace: K8sNamespaceCache;
  readonly #pass: string;
  readonly #session = randomUUID();
  readonly #lastVisits = new Map<string, number>();
  /** Replicas by pod UID. */
  #replicas = new Map<string, PolledEdgeReplica>();

  constructor(namespace: K8sNamespaceCache, region: string, pass: string) {
    this.#namespace = namespace;
    this.#pass = pass;
    this.mirror = edgeReplicasInformer(namespace, region);
  }

  all(): readonly PolledEdgeReplica[] {
    this.#follow();
    return [...this.#replicas.values()];
  }

  /**
   * Returns the replicas that might be serving requests. A replica that is starting or terminating is not ready, but it can
   * become ready or have requests in flight, so it is included for as long as it responds.
   */
  active(): readonly PolledEdgeReplica[] {
    return this.all().filter(
      ({ pod, failingSince = Infinity }) =>
        isRunning(pod) && (isPodReady(pod) || performance.now() - failingSince < ABSENT_MS),
    );
  }

  /** Returns the replicas that respond, and whose health checks and routes can be relied on. */
  current(): readonly PolledEdgeReplica[] {
    return this.active().filter(({ report, failure }) => failure === undefined && report?.isCurrent === true);
  }

  /** Sends the requests that are due. */
  poll(isUrgent: boolean): void {
    this.#follow();
    for (const replica of this.#replicas.values()) {
      // An outage of the API server does not prove that a replica has exited.
      if (!this.mirror.isCurrent) replica.failingSince = undefined;
      const intervalMs = isUrgent && replica.failure === undefined ? FAST_POLL_MS : POLL_MS;
      if (isRunning(replica.pod) && performance.now() - replica.polledAt >= intervalMs)
        void this.#sync(replica);
    }
  }

  call<Response>({ pod }: PolledEdgeReplica, path: string, call: K8sApiRequest): Promise<Response> {
    const { api, name } = this.#namespace;
    const headers = {
      [EDGE_ADMIN_TOKEN_HEADER]: this.#pass,
      ...(api.leadership && { [EDGE_EPOCH_HEADER]: String(api.leadership.epoch) }),
    };
    return api.call(`${edgePodAdminPath(name, pod)}${path}`, {
      ...call,
      method: "POST",
      isProxied: true,
      headers,
    });
  }

  /** Returns the time of the host name's last request at any replica, including replicas that have exited since. */
  lastVisit(host: string): number | undefined {
    return this.#lastVisits.get(host);
  }

  /** Discards the last visits of all other host names. */
  keep(hosts: { has(host: string): boolean }): void {
    for (const host of this.#lastVisits.keys()) if (!hosts.has(host)) this.#lastVisits.delete(host);
  }

  #follow(): void {
    const next = new Map<string, PolledEdgeReplica>();
    for (const pod of this.mirror.objects.values()) {
      const { uid = "" } = pod.metadata;
      next.set(uid, Object.assign(this.#replicas.get(uid) ?? { polledAt: -Infinity }, { pod }));
    }
    this.#replicas = next;
  }

  /** Never rejects. */
  async #sync(replica: PolledEdgeReplica): Promise<void> {
    replica.polledAt = Number.POSITIVE_INFINITY;
    const body: EdgeSyncRequest = {
      session: this.#session,
      received: replica.received,
      drains: [...this.drains],
    };
    try {
      const signal = AbortSignal.timeout(POLL_MS_MAX);
      const report = await this.call<EdgeReplicaReport>(replica, "/sync", { body, signal }).catch(
        (error: unknown) => Promise.reject(signal.aborted ? new Error("the request timed out") : error),
      );
      const { batch, traffic, wanted } = report;
      if (batch !== undefined && batch.id !== replica.received) {
        this.samples.push(...batch.samples);
        replica.received = batch.id;
      }
      for (const { host, lastVisit } of traffic)
        this.#lastVisits.set(host, Math.max(lastVisit, this.#lastVisits.get(host) ?? 0));
      for (const [deployment, host] of wanted) this.onWanted(host, deployment);
      Object.assign(replica, { report, failure: undefined, failingSince: undefined });
    } catch (error) {
      replica.failure = errorSummary(error);
      replica.failingSince ??= performance.now();
    }
    replica.polledAt = performance.now();
  }
}

function isRunning(pod: K8sObject): boolean {
  const { podIP, containerStatuses = [] } = pod.status ?? {};
  return (
    podIP !== undefined &&
    !hasPodEnded(pod) &&
    containerStatuses.some(({ state }) => state?.running !== undefined)
  );
}

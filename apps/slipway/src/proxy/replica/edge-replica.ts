import { randomUUID } from "node:crypto";
import { get } from "node:http";
import { setImmediate as nextIteration, setTimeout as sleep } from "node:timers/promises";

import type { EdgeResponse, Edge } from "../../model/interfaces/edge.ts";
import type { TrafficSample } from "../../model/traffic-counts.ts";
import { tryListenOnPort } from "../../network/listen.ts";
import type { ProxyEnv } from "../../network/proxy-choice.ts";
import { K8sApiClient } from "../../runtimes/kubernetes/cluster-api.ts";
import type { K8sClusterSettings } from "../../runtimes/kubernetes/cluster-settings.ts";
import { K8sConfigLoader } from "../../runtimes/kubernetes/connection-config.ts";
import {
  edgeReplicasInformer,
  edgePodAdminPort,
  EDGE_UP_TO_DATE_HEADER,
  type EdgeReplicaReport,
  type EdgeSyncRequest,
  type SmokeTestRequest,
  type EdgeDrainRequest,
  type TrafficBatch,
} from "../../runtimes/kubernetes/edge/admin-protocol.ts";
import type { EdgeRoutesDocument } from "../../runtimes/kubernetes/edge/routes-document.ts";
import type { K8sObject } from "../../runtimes/kubernetes/resource-kinds.ts";
import type { EdgeListenConfig } from "../edge-listener.ts";
import { EdgeProxyServer } from "../edge-proxy-server.ts";
import { RoutePublisher } from "../route-publisher.ts";
import { createEdgeAdminServer, type EdgeAdminBackend } from "./admin-server.ts";
import { RoutingWatcher } from "./routing-watcher.ts";

const CHECK_MS = 1_000;
const REQUEST_MS_MAX = 2_000;
/** Twice the longest delay with which a watch reconnects, so that the end of a general outage does not count as isolation. */
const ISOLATED_MS = 10_000;
const TICK_MS = 250;
/** How long idle client connections stay open after the replica has stopped listening, in milliseconds. */
const IDLE_CLOSE_MS = 5_000;
/** Slipway counts as down if it has sent no request for this many milliseconds. */
const SLIPWAY_SILENT_MS = 10_000;
/** How long an exiting replica waits for Slipway to collect the last samples, in milliseconds. */
const LAST_SAMPLES_MS = 3_000;
/** How long requests in flight delay the deletion of a deployment that has been removed from the routes, in milliseconds. */
const LAST_REQUESTS_MS = 10_000;

export interface EdgeReplicaOptions extends Pick<
  EdgeListenConfig,
  "host" | "port" | "trustedProxies" | "trustedHeaders"
> {
  readonly cluster: Pick<K8sClusterSettings, "name" | "namespace" | "kubeconfig" | "context">;
  readonly adminPort: number;
  /** How long the replica accepts connections after it has stopped being ready, in milliseconds. */
  readonly shutdownDelayMs: number;
  readonly environment: ProxyEnv;
  readonly log: (message: string) => void;
}

/** A stateless edge proxy for one Kubernetes region. It needs neither Slipway nor its database to serve traffic. */
export class EdgeReplica implements EdgeAdminBackend {
  readonly region: string;
  readonly #options: EdgeReplicaOptions;
  readonly #closing = new AbortController();
  readonly #api: K8sApiClient;
  readonly #view: RoutingWatcher;
  readonly #listener: EdgeProxyServer;
  readonly #edge: RoutePublisher;
  readonly #drains: EdgeReplicaDrains;
  readonly #outbox: TrafficOutbox;
  /** The host name of a held request, for each deployment that has no instances. */
  readonly #requested = new Map<string, string>();
  /** Deployments that have been removed from the routes and still have requests in flight. */
  readonly #removed = new Set<{ readonly deployment: string }>();
  #state: "starting" | "ready" | "stopping" = "starting";
  #updates = 0;
  #syncedAt = Number.NEGATIVE_INFINITY;
  /** The last time at which Slipway had received all samples. */
  #deliveredAt = 0;
  #problem: string | undefined = undefined;

  constructor(options: EdgeReplicaOptions) {
    const { cluster, host, trustedProxies, trustedHeaders, environment, log } = options;
    this.region = cluster.name;
    this.#options = options;
    this.#api = new K8sApiClient(new K8sConfigLoader(cluster, environment, log), this.#closing.signal);
    this.#view = new RoutingWatcher({
      api: this.#api,
      namespace: cluster.namespace,
      region: cluster.name,
      onRoutes: (routes, previous) => this.#route(routes, previous),
    });
    this.#listener = new EdgeProxyServer(log, host);
    this.#edge = new RoutePublisher([this.#view], this.#listener, { host, trustedProxies, trustedHeaders });
    this.#edge.onWanted((name, deployment) => this.#requested.set(deployment, name));
    this.#drains = new EdgeReplicaDrains(this.#edge);
    this.#outbox = new TrafficOutbox(() => this.#edge.takeSamples());
  }

  get isReady(): boolean {
    return this.#state === "ready";
  }

  get isCurrent(): boolean {
    return this.isReady && this.#view.isCurrent;
  }

  get epoch(): number | undefined {
    return this.#view.routes?.epoch;
  }

  get passHash(): string | undefined {
    return this.#view.routes?.passHash;
  }

  /**
   * Serves traffic until `stop` aborts or the replica is isolated, and then shuts down gracefully. An isolated replica shuts
   * down instead of only failing its readiness probe, because open connections would keep sending it requests.
   */
  async run(stop: AbortSignal): Promise<"stopped" | "isolated"> {
    const { cluster, host, port, adminPort, log } = this.#options;
    const { signal } = this.#closing;
    const admin = createEdgeAdminServer(this);
    const ticker = setInterval(() => this.#tick(), TICK_MS);
    try {
      if ((await tryListenOnPort(admin, adminPort, host)) === undefined) throw portInUse(adminPort);
      if ((await this.#edge.listen(port)) !== port) throw portInUse(port);
      const peers = edgeReplicasInformer({ api: this.#api, name: cluster.namespace }, this.region);
      void Promise.all([this.#view.run(signal), peers.run(signal)]); // Neither promise rejects.
      const isStale = (): boolean => this.#view.routes !== undefined && !this.#view.isCurrent;
      const isolation = { region: this.region, isStale, peers: () => peers.objects.values() };
      const isIsolated = await whenApiServerLost(isolation, stop);
      if (isIsolated) log("This replica has lost the API server, but other replicas have not.");
      await this.#shutDown();
      return isIsolated ? "isolated" : "stopped";
    } finally {
      clearInterval(ticker);
      this.#closing.abort();
      admin.close().closeAllConnections();
      await this.#edge.close();
    }
  }

  async sync(request: EdgeSyncRequest): Promise<EdgeReplicaReport> {
    this.#syncedAt = performance.now();
    this.#drains.follow(request.drains, this.#view.routes?.version ?? 0);
    await nextIteration(); // Lets the drain of an idle deployment complete.
    const { version = 0, programs = [] } = this.#view.routes ?? {};
    const requested = [...this.#requested];
    this.#requested.clear(); // A held request repeats its signal, so a lost response only delays the start.
    const batch = this.#outbox.next(request);
    if (batch === undefined) this.#deliveredAt = performance.now();
    return {
      version,
      isCurrent: this.isCurrent,
      deployments: [...programs, ...this.#removed].map(({ deployment }) => deployment),
      health: this.#view.health(),
      drained: this.#drains.completed,
      wanted: requested,
      traffic: this.#edge.traffic(),
      batch,
    };
  }

  visit({ host, deployment, path }: SmokeTestRequest, signal: AbortSignal): Promise<EdgeResponse> {
    return this.#edge.visit(host, signal, deployment, path);
  }

  #route(routes: EdgeRoutesDocument, previous: EdgeRoutesDocument | undefined): void {
    // The API server determines the order of the documents, so `routes.version` is not compared.
    const version = ++this.#updates;
    for (const [host] of previous?.hosts ?? []) this.#edge.route(host, { deployment: undefined, version });
    for (const [host, route] of routes.hosts) this.#edge.route(host, { ...route, version });
    const remaining = new Set(routes.programs.map(({ deployment }) => deployment));
    for (const program of previous?.programs ?? []) {
      if (remaining.has(program.deployment)) continue;
      const forget = (): boolean => this.#removed.delete(program);
      this.#removed.add(program);
      this.#edge.whenDrained(program.deployment, AbortSignal.timeout(LAST_REQUESTS_MS)).then(forget, forget);
    }
  }

  #tick(): void {
    const { port, log } = this.#options;
    if (this.#state === "starting" && this.#view.isComplete) {
      this.#state = "ready";
      log(`The edge replica of ${this.region} is ready on port ${port}.`);
    }
    this.#view.check();
    if (performance.now() - this.#syncedAt > SLIPWAY_SILENT_MS) {
      this.#drains.follow([], 0);
      this.#requested.clear();
    }
    const { problem, isCurrent } = this.#view;
    if (problem === this.#problem || (problem === undefined && !isCurrent)) return;
    this.#problem = problem;
    log(problem === undefined ? "The routes and the pods are up to date." : `${problem}.`);
  }

  /** The replica follows the cluster and reports to Slipway until the end, because it still has requests in flight. */
  async #shutDown(): Promise<void> {
    const { shutdownDelayMs, log } = this.#options;
    const hasServed = this.isReady;
    this.#state = "stopping";
    log("Shutting down.");
    // Ingress controllers and kube-proxy keep opening connections until they have seen the change of the endpoints.
    if (hasServed) await sleep(shutdownDelayMs);
    await this.#listener.leave(IDLE_CLOSE_MS);
    const closedAt = performance.now();
    if (closedAt - this.#syncedAt > SLIPWAY_SILENT_MS) return;
    while (this.#deliveredAt < closedAt && performance.now() - closedAt < LAST_SAMPLES_MS)
      await sleep(TICK_MS);
  }
}

function portInUse(port: number): Error {
  return new Error(`Port ${port} is in use or requires more privileges.`);
}

interface ApiServerLossOptions {
  readonly region: string;
  /** Returns true if this replica has routes, but its view of the cluster is not current. */
  readonly isStale: () => boolean;
  /** Returns the last known pods of the region's replicas. */
  readonly peers: () => Iterable<K8sObject>;
}

/**
 * Resolves with true when this replica has lost the API server while another replica has not. Resolves with false when
 * `signal` aborts. If all replicas have lost the API server, none is isolated, and all keep serving.
 */
async function whenApiServerLost(options: ApiServerLossOptions, signal: AbortSignal): Promise<boolean> {
  const { region, isStale, peers } = options;
  let since: number | undefined = undefined;
  while (!signal.aborted) {
    const isBehind =
      isStale() && (await Promise.all([...peers()].map((pod) => isCurrent(pod, region)))).includes(true);
    since = isBehind && isStale() ? (since ?? performance.now()) : undefined;
    if (since !== undefined && performance.now() - since >= ISOLATED_MS) return true;
    await sleep(CHECK_MS, undefined, { signal }).catch(() => undefined);
  }
  return false;
}

/** Relies on a header instead of the status, because the address of a deleted replica may now belong to another program. */
function isCurrent(pod: K8sObject, region: string): Promise<boolean> {
  const host = pod.status?.podIP;
  if (host === undefined) return Promise.resolve(false);
  const signal = AbortSignal.timeout(REQUEST_MS_MAX);
  return new Promise((resolve) => {
    get({ host, port: edgePodAdminPort(pod), path: "/live", agent: false, signal }, (response) => {
      response.on("error", () => undefined).resume();
      resolve(response.headers[EDGE_UP_TO_DATE_HEADER] === region);
    }).on("error", () => resolve(false));
  });
}

export class EdgeReplicaDrains {
  readonly #edge: Pick<Edge, "whenDrained">;
  readonly #drains = new Map<string, { readonly cancel: AbortController; isDone: boolean }>();

  constructor(edge: Pick<Edge, "whenDrained">) {
    this.#edge = edge;
  }

  get completed(): readonly string[] {
    return [...this.#drains].flatMap(([id, { isDone }]) => (isDone ? [id] : []));
  }

  /** Starts the requested drains and cancels all others. `version` is the version of the routes in use. */
  follow(requests: readonly EdgeDrainRequest[], version: number): void {
    for (const [id, { cancel }] of this.#drains) {
      if (requests.some((request) => request.id === id)) continue;
      cancel.abort();
      this.#drains.delete(id);
    }
    for (const { id, deployment, options, version: required } of requests) {
      // With older routes, the replica would send more requests to the deployment after the drain.
      if (this.#drains.has(id) || version < required) continue;
      const drain = { cancel: new AbortController(), isDone: false };
      this.#drains.set(id, drain);
      this.#edge.whenDrained(deployment, drain.cancel.signal, options).then(
        () => (drain.isDone = true),
        () => undefined, // The drain was cancelled.
      );
    }
  }
}

/**
 * Delivers traffic samples to Slipway at most once. A batch is repeated until the Slipway process acknowledges it, and that
 * process ignores repetitions. A different process cannot know whether its predecessor stored the batch, so it never
 * receives that batch.
 */
export class TrafficOutbox {
  readonly #take: () => readonly TrafficSample[];
  #sent: { readonly session: string; readonly batch: TrafficBatch } | undefined = undefined;

  constructor(take: () => readonly TrafficSample[]) {
    this.#take = take;
  }

  /** Returns the batch to send, or undefined if all samples have been delivered. */
  next({ session, received }: Pick<EdgeSyncRequest, "session" | "received">): TrafficBatch | undefined {
    if (this.#sent?.session === session && this.#sent.batch.id !== received) return this.#sent.batch;
    const samples = this.#take();
    this.#sent = samples.length === 0 ? undefined : { session, batch: { id: randomUUID(), samples } };
    return this.#sent?.batch;
  }
}

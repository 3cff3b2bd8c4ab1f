import { createHmac, randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";

import type {
  DrainOptions,
  EdgeResponse,
  RegionEdgeReplicas,
  RegionEdgeStatus,
  RegionRoutes,
} from "../../../model/interfaces/edge.ts";
import type { TrafficSample } from "../../../model/traffic-counts.ts";
import { k8sOwnerLabelValue, appPort, type K8sWorkload, type K8sRegionConfig } from "../desired-objects.ts";
import type { K8sNamespaceCache } from "../namespace-cache.ts";
import type { PodHealth } from "../pod-instances.ts";
import { areContainersReady } from "../probes.ts";
import type { K8sApplyRejection } from "../reconciler.ts";
import { isPodReady, type SmokeTestRequest, type SmokeTestResponse } from "./admin-protocol.ts";
import { K8sServiceReconciler } from "./environment-services.ts";
import { EdgeReplicaPoller, type PolledEdgeReplica } from "./replica-poller.ts";
import { hashEdgeAdminToken, type RoutedWebProcess } from "./routes-document.ts";
import { RoutesConfigMapWriter } from "./routes-publisher.ts";

const TICK_MS = 50;
/** A problem is shown after it has lasted this many milliseconds. Every change causes a shorter lag. */
const REPORT_AFTER_MS = 3_000;
/** How often a smoke test is repeated because the API server cut off the replica's response. */
const VISIT_RESETS_MAX = 20;
const NO_REPLICA = 'no edge replica is ready. Run "slipway doctor" to check the replicas';

export interface ReplicatedEdgeOptions {
  readonly namespace: K8sNamespaceCache;
  readonly site: K8sRegionConfig;
  readonly isExclusive: boolean;
  /** Returns the programs that the region must run. */
  readonly programs: () => readonly K8sWorkload[];
  /** Called when the result of `status` or `listNotes` changes. */
  readonly onChange: () => void;
}

/** Slipway's side of a region's edge replicas. All communication goes through the API server. */
export class ReplicatedEdge implements RegionEdgeReplicas {
  readonly isExclusive: boolean;
  readonly namespace: string;
  readonly #options: ReplicatedEdgeOptions;
  readonly #passHash: string;
  readonly #publisher: RoutesConfigMapWriter;
  readonly #replicas: EdgeReplicaPoller;
  readonly #services: K8sServiceReconciler;
  #isClosed = false;
  #waiting = 0;
  #healthyAt = performance.now();
  #problem: string | undefined = undefined;

  constructor(options: ReplicatedEdgeOptions) {
    const { namespace, site } = options;
    const pass = createHmac("sha256", site.identity).update(`edge ${site.region}`).digest("hex");
    this.isExclusive = options.isExclusive;
    this.namespace = namespace.name;
    this.#options = options;
    this.#passHash = hashEdgeAdminToken(pass);
    this.#publisher = new RoutesConfigMapWriter(namespace, site.region, k8sOwnerLabelValue(site));
    this.#replicas = new EdgeReplicaPoller(namespace, site.region, pass);
    this.#services = new K8sServiceReconciler(namespace, site.region, k8sOwnerLabelValue(site));
  }

  /** Runs until `signal` aborts. Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    const [publisher, replicas, services] = [this.#publisher, this.#replicas, this.#services];
    for (const { mirror } of [publisher, replicas, services]) void mirror.run(signal);
    for (
      let displayed = "";
      !signal.aborted;
      await sleep(TICK_MS, undefined, { signal }).catch(() => undefined)
    ) {
      void publisher.sync();
      const { published, wanted } = publisher;
      if (published && wanted) void services.sync(published, wanted.services);
      replicas.poll(this.#waiting > 0);
      const problem = this.#lag() ?? (this.isResponsive ? services.mirror.failure : NO_REPLICA);
      if (problem === undefined) this.#healthyAt = performance.now();
      this.#problem = performance.now() - this.#healthyAt < REPORT_AFTER_MS ? undefined : problem;
      const text = JSON.stringify([this.status(), [...services.failures]]);
      if (text !== displayed) this.#options.onChange();
      displayed = text;
    }
    this.#isClosed = true;
  }

  get isResponsive(): boolean {
    return this.#replicas.current().length > 0;
  }

  get isFullyResponsive(): boolean {
    const replicas = this.#replicas;
    const responds = ({ report, failure }: PolledEdgeReplica): boolean =>
      report !== undefined && failure === undefined;
    return replicas.mirror.isCurrent && replicas.active().every(responds);
  }

  /**
   * Returns true if a replica on the node does not respond, although its kubelet last reported it as ready. The cluster detects
   * a lost node up to a minute later. It then clears `Ready` but not `ContainersReady`.
   */
  isUnreachableOn(node: unknown): boolean {
    const isUnreachable = ({ pod, failure }: PolledEdgeReplica): boolean =>
      failure !== undefined && areContainersReady(pod) && pod.spec?.["nodeName"] === node;
    return node !== undefined && this.#replicas.all().some(isUnreachable);
  }

  /** The reason that no replica can check the health of new pods, if Slipway depends on those checks. */
  get blocker(): K8sApplyRejection | undefined {
    if (!this.isExclusive) return undefined;
    const { published, failure } = this.#publisher;
    const isWorking = this.isResponsive && (published !== undefined || failure === undefined);
    const reason = isWorking ? undefined : (this.#lag() ?? NO_REPLICA);
    return reason === undefined ? undefined : { code: "region_unhealthy", reason, isOfCluster: true, at: 0 };
  }

  publish({ hosts, services }: RegionRoutes): void {
    const programs = this.#options.programs().filter(({ role }) => role === "web");
    this.#replicas.keep(hosts);
    this.#publisher.want({
      passHash: this.#passHash,
      // Sort, so that the order of the database's rows cannot cause a write.
      hosts: [...hosts].toSorted(([one], [other]) => (one < other ? -1 : 1)),
      programs: programs.map(toRoutedProgram),
      services,
    });
  }

  async whenRouted(signal: AbortSignal): Promise<void> {
    const { version } = await this.#until(() => this.#publisher.published, signal);
    await this.#untilAll((replica) => this.#hasVersion(replica, version), signal);
  }

  async whenDrained(deployment: string, signal: AbortSignal, options: DrainOptions = {}): Promise<void> {
    const { programs } = await this.#until(() => this.#publisher.wanted, signal);
    // If the deployment is no longer scheduled to run, `isInUse` protects its remaining requests.
    if (!programs.some((program) => program.deployment === deployment)) return;
    const { version } = await this.#until(() => this.#publisher.published, signal);
    const drain = { id: randomUUID(), deployment, version, options };
    this.#replicas.drains.add(drain);
    await this.#untilAll(({ report }) => report?.drained.includes(drain.id) === true, signal).finally(() =>
      this.#replicas.drains.delete(drain),
    );
  }

  /**
   * Returns true if a replica might still send requests to the deployment. The region must not delete its web pods until
   * this returns false, even if the drain has timed out.
   */
  isInUse(deployment: string): boolean {
    return (
      this.#publisher.mayOffer(deployment) ||
      // A replica that does not respond may have received the deployment after its last report.
      !this.isFullyResponsive ||
      this.#replicas.active().some(({ report }) => report?.deployments.includes(deployment))
    );
  }

  /** Returns the health check results of each replica that responds, by pod UID. */
  health(): readonly Readonly<Record<string, PodHealth>>[] {
    return this.#replicas.current().map(({ report }) => report?.health ?? {});
  }

  /** Repeats the request on another replica if the first one stops responding, for example because its node is lost. */
  async visit(host: string, signal: AbortSignal, deployment?: string, path?: string): Promise<EdgeResponse> {
    const replicas = this.#replicas;
    const body: SmokeTestRequest = { host, deployment, path };
    for (let resets = 0; ; await sleep(TICK_MS)) {
      const replica = await this.#until(() => replicas.current()[0], signal);
      const done = new AbortController();
      const attempt = AbortSignal.any([signal, done.signal]);
      const isLost = (): boolean => replicas.current().length > 0 && !replicas.current().includes(replica);
      const response = await Promise.race([
        replicas.call<SmokeTestResponse>(replica, "/visit", { body, signal: attempt, idleMs: 0 }),
        this.#until(() => (isLost() ? null : undefined), attempt),
      ])
        .catch((error: NodeJS.ErrnoException) => {
          // The replica reports the application's failures in the body, so a reset is never one of them.
          if (error.code !== "ECONNRESET" || ++resets > VISIT_RESETS_MAX) throw error;
          return null;
        })
        .finally(() => done.abort());
      if (response === null) continue;
      if ("failure" in response) throw new Error(response.failure);
      return response;
    }
  }

  onWanted(listener: (host: string, deployment: string) => void): void {
    this.#replicas.onWanted = listener;
  }

  lastVisit(host: string): number | undefined {
    return this.#replicas.lastVisit(host);
  }

  takeSamples(): readonly TrafficSample[] {
    return this.#replicas.samples.splice(0);
  }

  status(): RegionEdgeStatus {
    const ready = this.#replicas.active().filter(({ pod }) => isPodReady(pod));
    const version = this.#publisher.published?.version ?? Number.POSITIVE_INFINITY;
    return {
      ready: ready.length,
      current: ready.filter((replica) => this.#hasVersion(replica, version)).length,
      ...(this.#problem !== undefined && { problem: this.#problem }),
    };
  }

  /** Returns the problems that affect a program, as sentences without their final period. */
  listNotes({ role, spec }: K8sWorkload): readonly string[] {
    const notes = role === "web" ? [this.#problem, this.#services.failures.get(spec.host)] : [];
    return notes.filter((note) => note !== undefined);
  }

  /** Returns the reason that the replicas are not known to use the latest routes. */
  #lag(): string | undefined {
    const { published, failure = "the write is in flight" } = this.#publisher;
    if (published === undefined) return `the edge replicas do not have the latest routes: ${failure}`;
    const { mirror } = this.#replicas;
    if (mirror.failure !== undefined) return `the edge replicas cannot be checked: ${mirror.failure}`;
    for (const replica of this.#replicas.active()) {
      const { pod, failure: reason } = replica;
      if (reason !== undefined && isPodReady(pod))
        return `the edge replica ${pod.metadata.name} does not respond to Slipway: ${reason}`;
      if (reason === undefined && !this.#hasVersion(replica, published.version))
        return `the edge replica ${pod.metadata.name} does not have the latest routes`;
    }
    return undefined;
  }

  /** A version above the stored one does not count. It comes from a deleted ConfigMap and a clock that was ahead. */
  #hasVersion({ report }: PolledEdgeReplica, version: number): boolean {
    const reported = report?.version ?? 0;
    return version <= reported && reported <= (this.#publisher.stored?.version ?? 0);
  }

  async #untilAll(isDone: (replica: PolledEdgeReplica) => boolean, signal: AbortSignal): Promise<void> {
    const replicas = this.#replicas;
    await this.#until(
      () => (replicas.mirror.isCurrent && replicas.active().every(isDone)) || undefined,
      signal,
    );
  }

  async #until<Result>(check: () => Result | undefined, signal: AbortSignal): Promise<Result> {
    this.#waiting += 1;
    try {
      for (; ; await sleep(TICK_MS)) {
        signal.throwIfAborted();
        if (this.#isClosed) throw new Error(`${this.#options.site.region} has been closed.`);
        const result = check();
        if (result !== undefined) return result;
      }
    } finally {
      this.#waiting -= 1;
    }
  }
}

function toRoutedProgram({ name, spec }: K8sWorkload): RoutedWebProcess {
  const { deployment, host, health, protocol } = spec;
  return {
    name,
    deployment,
    host,
    port: appPort(spec),
    ...(health && { health }),
    ...(protocol && { protocol }),
  };
}

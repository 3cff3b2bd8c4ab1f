import { setTimeout as sleep } from "node:timers/promises";

import type { DrainOptions, EdgeResponse, EdgeRoute, RegionEdgeReplicas } from "../model/interfaces/edge.ts";
import type { Region } from "../model/interfaces/region.ts";
import type { TrafficSample } from "../model/traffic-counts.ts";
import type { EdgeListener, EdgeListenConfig } from "./edge-listener.ts";
import { RoutePublisher } from "./route-publisher.ts";
import type { UpstreamSource } from "./routing-snapshot.ts";

const RETRY_MS = 250;
/** If all edge proxies drain a deployment within this many milliseconds, none of them had a long request in flight. */
const SHORT_DRAIN_MS = 2_000;

export type EdgeRegion = UpstreamSource & Pick<Region, "edge">;

/** Combines Slipway's own edge proxy and the edge replicas of the regions into one `Edge`. */
export class MultiRegionEdge extends RoutePublisher {
  readonly #regions: readonly EdgeRegion[];
  readonly #edges: readonly RegionEdgeReplicas[];
  /** The deployment of each host name. */
  readonly #deployments = new Map<string, string>();

  constructor(regions: readonly EdgeRegion[], listener: EdgeListener, settings: Partial<EdgeListenConfig>) {
    const served = regions.filter(({ edge }) => edge?.isExclusive !== true);
    super(served, listener, settings);
    this.#regions = regions;
    this.#edges = regions.flatMap(({ edge }) => edge ?? []);
  }

  override route(host: string, route: EdgeRoute): void {
    if (route.deployment === undefined) this.#deployments.delete(host);
    else this.#deployments.set(host, route.deployment);
    super.route(host, route);
  }

  /** Prefers a replica in a region with a healthy instance. If only replicas can reach the deployment, waits for one. */
  override async visit(
    host: string,
    signal: AbortSignal,
    deployment?: string,
    path?: string,
    only?: string,
  ): Promise<EdgeResponse> {
    const regions = this.#regions.filter(({ name }) => only === undefined || name === only);
    for (; ; await sleep(RETRY_MS, undefined, { signal })) {
      const target = deployment ?? this.#deployments.get(host);
      const instancesIn = (region: EdgeRegion) =>
        region.list().filter((each) => each.deployment === target && each.worker === undefined);
      const assigned = regions.filter((region) => instancesIn(region).length > 0);
      const healthy = assigned.filter((region) =>
        instancesIn(region).some(({ status }) => status === "healthy"),
      );
      const replicas = healthy.find(({ edge }) => edge?.isResponsive === true)?.edge;
      if (replicas !== undefined) return replicas.visit(host, signal, deployment, path);
      const isOwn = ({ edge }: EdgeRegion): boolean => edge?.isExclusive !== true;
      // After a restart or a failover, a workflow can resume before the regions have received their deployments.
      const candidates = assigned.length === 0 && deployment !== undefined ? regions : assigned;
      if (healthy.some(isOwn) || candidates.every(isOwn))
        return super.visit(host, signal, deployment, path, only);
    }
  }

  override async whenDrained(deployment: string, signal: AbortSignal, options?: DrainOptions): Promise<void> {
    const drainAll = async (input: DrainOptions | undefined): Promise<number> => {
      const startedAt = performance.now();
      await Promise.all([
        super.whenDrained(deployment, signal, input),
        ...this.#edges.map((edge) => edge.whenDrained(deployment, signal, input)),
      ]);
      return performance.now() - startedAt;
    };
    // An edge proxy that has drained a live deployment holds new requests. It must not do so while another one is still
    // waiting for a long request, so first wait until no edge proxy has one.
    if (options?.isLive === true && options.staysOpen !== true)
      while ((await drainAll({ isLive: true, staysOpen: true })) > SHORT_DRAIN_MS);
    await drainAll(options);
  }

  override onWanted(listener: (host: string, deployment: string) => void): void {
    super.onWanted(listener);
    for (const edge of this.#edges) edge.onWanted(listener);
  }

  override lastVisit(host: string): number | undefined {
    const times = [super.lastVisit(host), ...this.#edges.map((edge) => edge.lastVisit(host))];
    return Math.max(...times.map((time) => time ?? 0)) || undefined;
  }

  override takeSamples(): readonly TrafficSample[] {
    return [super.takeSamples(), ...this.#edges.map((edge) => edge.takeSamples())].flat();
  }
}

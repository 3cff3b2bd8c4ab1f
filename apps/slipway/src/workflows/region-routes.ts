import type { DbReader } from "../database/database.ts";
import type { LinkRoute } from "../database/link-routes.ts";
import type { EdgeRouteDraft, RegionEdgeReplicas, RegionRoutes } from "../model/interfaces/edge.ts";
import type { InstanceSpec, Region } from "../model/interfaces/region.ts";
import { linkHost, linkServiceName } from "../model/project-links.ts";
import { parseRunPlan } from "../model/run-plan.ts";
import { toK8sServiceName } from "../model/service-discovery.ts";

type Routes = ReadonlyMap<string, EdgeRouteDraft>;

export interface DistributedRoutes {
  /** The routes of Slipway's own edge proxy. */
  readonly own: Map<string, EdgeRouteDraft>;
  readonly replicas: ReadonlyMap<RegionEdgeReplicas, RegionRoutes>;
}

/** The most deployments that one query reads. */
const QUERY_IDS_MAX = 500;

/**
 * Distributes the routes among the edge proxies. An edge proxy that serves none of a version's regions gets an offline route
 * for it, so that clients get an explanation immediately instead of a timeout.
 */
export class EdgeRouteDistributor {
  readonly #regions: readonly Region[];
  readonly #baseDomain: string;
  /** The regions of each deployment that has a route. A deployment's regions never change. */
  #placements: ReadonlyMap<string, readonly string[]> = new Map();

  constructor(regions: readonly Region[], baseDomain: string) {
    this.#regions = regions;
    this.#baseDomain = baseDomain;
  }

  async distribute(
    reader: DbReader,
    routes: Map<string, EdgeRouteDraft>,
    running: readonly { readonly where: readonly string[]; readonly spec: InstanceSpec }[],
    links: readonly LinkRoute[] = [],
  ): Promise<DistributedRoutes> {
    const replicas = new Map<RegionEdgeReplicas, RegionRoutes>();
    if (this.#regions.every(({ edge }) => edge === undefined)) return { own: routes, replicas };
    await this.#readPlacements(reader, routes);
    const labels = await reader.selectFrom("environment").select("label").execute();
    for (const { name, edge } of this.#regions) {
      if (edge === undefined) continue;
      // Include environments whose first version is starting, so that the Service exists before the switch.
      const starting = new Set(
        running.filter(({ where }) => where.includes(name)).map(({ spec }) => spec.host),
      );
      const services: (readonly [host: string, name: string])[] = labels
        .map(({ label }) => [`${label}.${this.#baseDomain}`, toK8sServiceName(label)] as const)
        .filter(([host]) => starting.has(host) || this.#findRegions(routes.get(host))?.includes(name));
      const served = new Set(services.map(([host]) => host));
      for (const { port, environment } of links)
        if (environment !== undefined && served.has(`${environment.label}.${this.#baseDomain}`))
          services.push([linkHost(port), linkServiceName(port)]);
      const hosts = this.#limited(routes, [name], `The application does not run in the region ${name}.`);
      replicas.set(edge, { hosts, services: new Map(services) });
    }
    const own = this.#regions.filter(({ edge }) => edge?.isExclusive !== true).map(({ name }) => name);
    const reason = "The application is served only by the edge replicas in its cluster.";
    return { own: this.#limited(routes, own, reason), replicas };
  }

  #findRegions(route: EdgeRouteDraft | undefined): readonly string[] | undefined {
    return this.#placements.get(route?.deployment ?? "");
  }

  #limited(routes: Routes, served: readonly string[], reason: string): Map<string, EdgeRouteDraft> {
    return new Map(
      [...routes].map(([host, route]) => {
        const isServed = this.#findRegions(route)?.some((name) => served.includes(name)) ?? true;
        return [host, isServed || route.state === "offline" ? route : { ...route, state: "offline", reason }];
      }),
    );
  }

  async #readPlacements(reader: DbReader, routes: Routes): Promise<void> {
    const ids = new Set([...routes.values()].flatMap(({ deployment }) => deployment ?? []));
    const placements = new Map([...this.#placements].filter(([id]) => ids.has(id)));
    const unknown = [...ids].filter((id) => !placements.has(id));
    while (unknown.length > 0) {
      const rows = await reader
        .selectFrom("deployment")
        .select(["id", "plan"])
        .where("id", "in", unknown.splice(0, QUERY_IDS_MAX))
        .execute();
      for (const { id, plan } of rows) {
        const regions = parseRunPlan(plan)?.regions;
        if (regions !== undefined) placements.set(id, regions);
      }
    }
    this.#placements = placements;
  }
}

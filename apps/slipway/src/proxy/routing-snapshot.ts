import type { EdgeRoute } from "../model/interfaces/edge.ts";
import type { HostPort, Region } from "../model/interfaces/region.ts";

/** A healthy instance that can receive requests. */
export interface Upstream {
  /** Unique among the instances of a deployment. Clients see it in their affinity cookie. */
  readonly id: string;
  readonly region: string;
  readonly address: HostPort;
}

export interface DeploymentUpstreams {
  readonly targets: readonly Upstream[];
  /** Instances that have stopped responding. Absent in snapshots from older versions of Slipway. */
  readonly unresponsive?: readonly HostPort[];
  /** See `AppInstance.isStalled`. */
  readonly stalled?: readonly HostPort[];
  /**
   * The regions in which no instance has had a health check result yet. After a restart of Slipway or of an edge replica, this
   * includes regions whose instances are healthy.
   */
  readonly unchecked?: readonly string[];
  /** A summary of all instance states, for error pages. Undefined if no region has an instance. */
  readonly states: string | undefined;
  /** True if any instance is starting. */
  readonly isStarting?: boolean;
  /** True if all instances fail to start, so waiting would not help. */
  readonly isBroken?: boolean;
}

/** The route of every host name and the instances of every deployment. The edge proxy replaces the snapshot as a whole. */
export interface RoutingSnapshot {
  readonly hosts: readonly (readonly [host: string, route: EdgeRoute])[];
  readonly deployments: readonly (readonly [deployment: string, DeploymentUpstreams])[];
  /**
   * A secret token that authenticates Slipway's own requests. Only a request with this token can select a specific
   * deployment.
   */
  readonly pass: string;
  /** Responses to the certificate authority's challenges, by token. */
  readonly challenges: readonly (readonly [token: string, answer: string])[];
}

/**
 * The part of a region that the edge proxy uses. Without `onChange`, the region's instances are read only when a route
 * changes.
 */
export type UpstreamSource = Pick<Region, "name" | "list"> & Partial<Pick<Region, "onChange">>;

export function collectUpstreams(
  regions: readonly UpstreamSource[],
): ReadonlyMap<string, DeploymentUpstreams> {
  const found = new Map<
    string,
    {
      targets: Upstream[];
      unresponsive: HostPort[];
      stalled: HostPort[];
      states: string[];
      isStarting: boolean;
      isBroken: boolean;
    }
  >();
  const checked = new Set<string>();
  for (const region of regions) {
    for (const instance of region.list()) {
      const { deployment, worker, index, status, address, trouble, isUnresponsive, isStalled } = instance;
      if (worker !== undefined) continue;
      const entry = found.get(deployment) ?? {
        targets: [],
        unresponsive: [],
        stalled: [],
        states: [],
        isStarting: false,
        isBroken: true,
      };
      found.set(deployment, entry);
      entry.isStarting ||= status === "starting";
      entry.isBroken &&= trouble?.kind === "start";
      entry.states.push(`${region.name}: ${status}`);
      if (status !== "starting") checked.add(`${deployment} ${region.name}`);
      if (address === undefined) continue;
      if (status === "healthy")
        entry.targets.push({ id: `${region.name}-${index}`, region: region.name, address });
      else if (isUnresponsive === true) entry.unresponsive.push(address);
      else if (isStalled === true) entry.stalled.push(address);
    }
  }
  return new Map(
    [...found].map(([deployment, entry]) => {
      const unchecked = regions
        .map(({ name }) => name)
        .filter((name) => !checked.has(`${deployment} ${name}`));
      return [deployment, { ...entry, unchecked, states: entry.states.join(", ") }];
    }),
  );
}

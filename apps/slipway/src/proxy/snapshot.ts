import type { EdgeRoute } from "../model/interfaces/edge.ts";
import type { Address, Region } from "../model/interfaces/region.ts";

/** A healthy instance that requests can go to. */
export interface Target {
  /** Differs between the instances of a deployment. Visitors see it in their cookie. */
  readonly id: string;
  readonly region: string;
  readonly address: Address;
}

export interface DeploymentTargets {
  readonly targets: readonly Target[];
  /** Instances that have stopped responding. Absent in the snapshots of an older Slipway. */
  readonly unresponsive?: readonly Address[];
  /** See `Instance.isStalled`. */
  readonly stalled?: readonly Address[];
  /** The state of all its instances in words, for a page. Undefined when no region has one. */
  readonly states: string | undefined;
  /** None of its instances becomes healthy, and waiting does not help. */
  readonly isBroken?: boolean;
}

/** Where every host name leads, and the instances there. The edge replaces it as a whole. */
export interface Snapshot {
  readonly hosts: readonly (readonly [host: string, route: EdgeRoute])[];
  readonly deployments: readonly (readonly [deployment: string, DeploymentTargets])[];
  /** Proves that a request for a given deployment comes from Slipway. Visitors cannot choose a deployment. */
  readonly pass: string;
  /** Answers to an authority for certificates, by the token in its request. */
  readonly challenges: readonly (readonly [token: string, answer: string])[];
}

/** What the edge needs of a region. Without `onChange`, its instances are looked at when a route changes. */
export type RegionView = Pick<Region, "name" | "list"> & Partial<Pick<Region, "onChange">>;

/** The instances of all deployments. */
export function targetsOf(regions: readonly RegionView[]): ReadonlyMap<string, DeploymentTargets> {
  const found = new Map<
    string,
    { targets: Target[]; unresponsive: Address[]; stalled: Address[]; states: string[]; isBroken: boolean }
  >();
  for (const region of regions) {
    for (const {
      deployment,
      worker,
      index,
      status,
      address,
      trouble,
      isUnresponsive,
      isStalled,
    } of region.list()) {
      if (worker !== undefined) continue;
      const entry = found.get(deployment) ?? {
        targets: [],
        unresponsive: [],
        stalled: [],
        states: [],
        isBroken: true,
      };
      found.set(deployment, entry);
      entry.isBroken &&= trouble?.kind === "start";
      entry.states.push(`${region.name}: ${status}`);
      if (address === undefined) continue;
      if (status === "healthy")
        entry.targets.push({ id: `${region.name}-${index}`, region: region.name, address });
      else if (isUnresponsive === true) entry.unresponsive.push(address);
      else if (isStalled === true) entry.stalled.push(address);
    }
  }
  return new Map(
    [...found].map(([deployment, entry]) => [deployment, { ...entry, states: entry.states.join(", ") }]),
  );
}

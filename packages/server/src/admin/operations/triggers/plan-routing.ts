/** Previews the routing after a release, and selects the triggers that the release stops. */

import {
  deployedRelease,
  releaseHistory,
  renamesAfter,
  stopsAfter,
  type RecordBody,
  type Tables,
} from "@holdfast/engine";
import type { DeclaredTrigger, ServiceManifest, StoppedTrigger } from "@holdfast/protocol";

import type { Trigger } from "./list-triggers.ts";
import { RoutingView } from "./routing-view.ts";

const NEW_DEPLOYMENT = "the new deployment";

export type ProposedServiceRouting = {
  /** All services of the deployment. */
  readonly services: readonly ServiceManifest[];
  /** Absent for a new address. */
  readonly deployment?: string | undefined;
  /** The services that switch to the deployment. Default: all. */
  readonly only?: readonly string[];
  /** True if calls return to code that is already registered. */
  readonly isReturn?: boolean;
};

export type RoutingPlan = {
  /** The deployment of the release. */
  readonly target: string;
  readonly before: RoutingView;
  readonly after: RoutingView;
  /** The services that return to registered code. */
  readonly returning?: readonly string[];
  /** The stops that the registration record must include. */
  readonly stops: readonly StoppedTrigger[];
};

export function planRouting(tables: Tables, release: ProposedServiceRouting): RoutingPlan {
  const { services, deployment: target = NEW_DEPLOYMENT, only = services.map(({ name }) => name) } = release;
  const before = new RoutingView(tables);
  if (release.only?.length === 0) return { target, before, after: before, stops: [] };
  const revisions = {
    ...tables.deployments.get(target)?.revisions,
    ...Object.fromEntries(only.map((name) => [name, Infinity])),
  };
  const deployments = [
    ...tables.deploymentRows().filter(({ id }) => id !== target),
    { id: target, manifest: { services }, revisions },
  ];
  const renames = renamesAfter(tables, services);
  const viewWith = (stops: readonly StoppedTrigger[]): RoutingView =>
    new RoutingView(tables, { renames, stopped: stopsAfter(tables, target, only, stops) }, deployments);
  const plan = {
    target,
    before,
    after: viewWith([]),
    returning: release.isReturn === true ? only : [],
    stops: [],
  };
  const stops = tables.hasBehavior("routingFacts") ? selectStops(tables, plan) : [];
  return stops.length === 0 ? plan : { ...plan, after: viewWith(stops), stops };
}

type Registration = Extract<RecordBody, { readonly kind: "register-deployment" }>;

export function withStops(record: Registration, { stops }: RoutingPlan): Registration {
  return stops.length === 0 ? record : { ...record, release: { ...record.release, stops } };
}

/**
 * Selects the triggers of other deployments that double a trigger of the target, in two cases: a rollback leaves the release
 * that added them, or they were not running and would start as a side effect.
 */
function selectStops(
  tables: Tables,
  { target, before, after, returning = [] }: RoutingPlan,
): StoppedTrigger[] {
  const registeredAt = (trigger: Trigger): number =>
    deployedRelease(releaseHistory(tables, trigger.service), after.deploymentOf(trigger))?.registeredAt ?? 0;
  const isRolledBack = (trigger: Trigger, kept: Trigger): boolean => {
    if (returning.length === 0) return false;
    // If both names were already running, another application may have reused the former one.
    if (!before.has(kept) && after.isRenamed(trigger, kept)) return true;
    const isRestored = !before.has(kept) || before.deploymentOf(kept) === target;
    const isLeft = after.servicesWith(trigger).some(({ name }) => returning.includes(name));
    return isRestored && isLeft && registeredAt(trigger) >= registeredAt(kept);
  };
  return after.triggers.flatMap((trigger) => {
    const kept = after
      .doubles(trigger)
      .find(
        (other) =>
          after.deploymentOf(other) === target && (!before.has(trigger) || isRolledBack(trigger, other)),
      );
    if (kept === undefined) return [];
    return { ...toDeclared(trigger), duplicateOf: toDeclared(kept) };
  });
}

function toDeclared({ kind, name, service, handler }: Trigger): DeclaredTrigger {
  return { kind, name, service, handler };
}

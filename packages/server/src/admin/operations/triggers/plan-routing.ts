/**
 * Previews the routing after a command, and decides which triggers are stopped.
 *
 * A stop begins when a return to earlier code would double a trigger: the later of the two stops. It ends only when the operator
 * routes the stopped service forward, or undoes the rollback. What happens to the other trigger never ends it.
 */

import {
  declaresTrigger,
  renamesAfter,
  retirementsAfter,
  stopsAfter,
  type RecordBody,
  type Tables,
  type TriggerStop,
} from "@holdfast/engine";
import type { DeclaredTrigger, ServiceManifest } from "@holdfast/protocol";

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
  /** The stops that the record must include. Those without `until` are in effect afterward. */
  readonly stops: readonly TriggerStop[];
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
  const viewWith = (stops: readonly TriggerStop[]): RoutingView =>
    new RoutingView(
      tables,
      { renames, stopped: stopsAfter(tables, stops, { deployment: target, services: only }) },
      deployments,
    );
  const returning = release.isReturn === true ? only : [];
  const plan = { target, before, after: viewWith([]), returning, stops: [] };
  if (!tables.hasBehavior("routingFacts")) return plan;
  const existing = reviseStops(tables, plan, services);
  const stops = [...existing, ...selectStops({ ...plan, after: viewWith(existing) })];
  return { ...plan, after: viewWith(stops), stops };
}

type Retirement = Extract<RecordBody, { readonly kind: "retire-service" }>;

/** A reinstatement restores triggers, so it follows the rule of a rollback. */
export function planRetirement(tables: Tables, record: Retirement, now: number): RoutingPlan {
  const retired = retirementsAfter(tables, record, now);
  const [before, after] = [new RoutingView(tables), new RoutingView(tables, { retired })];
  if (record.isRetired || tables.retirement(record.service) === undefined)
    return { target: "", before, after, stops: [] };
  const plan = { target: after.deploymentOf(record), before, after, returning: [record.service], stops: [] };
  const stops = selectStops(plan);
  return { ...plan, after: new RoutingView(tables, { retired, stopped: stopsAfter(tables, stops) }), stops };
}

type Registration = Extract<RecordBody, { readonly kind: "register-deployment" }>;

export function withStops(record: Registration, { stops }: RoutingPlan): Registration {
  return stops.length === 0 ? record : { ...record, release: { ...record.release, stops } };
}

/** Returns true if the service is reinstated, or switches to earlier code. */
function isGoingBack({ before, after, returning = [] }: RoutingPlan, service: string): boolean {
  if (!returning.includes(service)) return false;
  return (
    before.routes.get(service)?.retiredAt !== undefined ||
    after.registeredAt(service) < before.registeredAt(service)
  );
}

/** Returns the existing stops that end because the rollback is undone, or continue although their service switches. */
function reviseStops(tables: Tables, plan: RoutingPlan, services: readonly ServiceManifest[]): TriggerStop[] {
  const { target, after, returning = [] } = plan;
  return tables.routingFacts.stopped.flatMap((stop) => {
    if (stop.until !== undefined || returning.length === 0) return [];
    // A rollback that moves neither service does not undo anything if the restored service stays behind.
    const { service } = stop.duplicateOf;
    const staysBehind =
      services.some(({ name }) => name === service) &&
      after.deploymentOf({ service }) !== target &&
      tables.retirement(service) === undefined;
    if (staysBehind && !returning.includes(stop.service)) return stop;
    const isNeeded = returning.includes(service) && services.some((each) => declaresTrigger(each, stop));
    if (isNeeded || stop.rolledBackFrom?.includes(target) === true)
      return { ...stop, until: tables.events.log.position };
    // If the target serves both services, its code decides which of them has the trigger.
    return isGoingBack(plan, stop.service) && after.deploymentOf(stop.duplicateOf) !== target ? stop : [];
  });
}

function selectStops(plan: RoutingPlan): TriggerStop[] {
  const { target, before, after, returning = [] } = plan;
  const mustYield = (trigger: Trigger, kept: Trigger): boolean => {
    // Schedules with different timing may be independent. They are only reported.
    if (trigger.source !== kept.source) return false;
    const isLater = after.isLater(trigger, kept);
    if (after.deploymentOf(trigger) === target)
      return isLater && !before.has(trigger) && isGoingBack(plan, trigger.service);
    if (after.deploymentOf(kept) !== target) return false;
    // A double never starts as a side effect on another deployment.
    if (!before.has(trigger)) return true;
    if (!before.has(kept)) return returning.length > 0 && (isLater || after.isRenamed(trigger, kept));
    // Both were already running, so the trigger stops only if the rollback leaves its release.
    const isLeft = after.servicesWith(trigger).some(({ name }) => returning.includes(name));
    return isLater && isLeft && before.deploymentOf(kept) === target;
  };
  const pairs = after.triggers.flatMap((trigger) => {
    const kept = after.doubles(trigger).find((other) => mustYield(trigger, other));
    // If each would yield to the other, the target's trigger runs.
    if (kept === undefined || (after.deploymentOf(trigger) === target && mustYield(kept, trigger))) return [];
    return { trigger, kept };
  });
  const left = new Set(returning.map((service) => before.deploymentOf({ service })));
  return [...pairs, ...reversedRenames(plan)].map(({ trigger, kept }) => ({
    ...toDeclared(trigger),
    duplicateOf: toDeclared(kept),
    rolledBackFrom: [...left].filter((id) => id !== target),
  }));
}

/**
 * Returns the renamed triggers whose former name is restored. Two mechanisms keep the new name from running:
 *
 * - `dedupeByFormerNames` applies while both names are declared. It needs no record, so it also covers earlier editions and the
 *   removal of a deployment, which add no stops.
 * - The stop still applies after a later release removes the former name, which would otherwise revive the new name.
 */
function reversedRenames({
  target,
  before,
  after,
  returning = [],
}: RoutingPlan): Array<{ trigger: Trigger; kept: Trigger }> {
  const restored = after.triggers.filter(({ service }) => returning.includes(service));
  return before.triggers.flatMap((trigger) => {
    if (after.has(trigger) || after.deploymentOf(trigger) === target) return [];
    const kept = restored.find(
      ({ kind, id }) => kind === trigger.kind && trigger.formerIds?.includes(id) === true,
    );
    return kept === undefined ? [] : { trigger, kept };
  });
}

function toDeclared({ kind, name, service, handler }: Trigger): DeclaredTrigger {
  return { kind, name, service, handler };
}

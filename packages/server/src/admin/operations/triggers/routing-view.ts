/** The current or a proposed routing, with the one definition of a doubled trigger. */

import {
  declaresTrigger,
  deployedRelease,
  isSameHandler,
  otherHandlerNames,
  releaseHistory,
  routeServices,
  type RoutableDeployment,
  type RoutingFacts,
  type Tables,
} from "@holdfast/engine";
import { activeSchedules, type ServiceManifest } from "@holdfast/protocol";

import {
  declaredTriggers,
  handlerLabel,
  isActive,
  type ServiceRouting,
  type Trigger,
  triggerKey,
} from "./list-triggers.ts";

/** Only triggers with the same key can be doubles. */
function groupKey({ schedule, source }: Trigger): string | undefined {
  return schedule?.argumentsHash ?? source;
}

export class RoutingView {
  readonly routes: ServiceRouting;
  /** The triggers that the routed code declares, except those that are stopped. */
  readonly triggers: readonly Trigger[];
  readonly #tables: Tables;
  readonly #facts: RoutingFacts;
  readonly #services: ReadonlyMap<string, readonly ServiceManifest[]>;
  readonly #groups: ReadonlyMap<string | undefined, readonly Trigger[]>;
  readonly #keys: ReadonlySet<string>;
  readonly #outlines = new Map<string, string>();

  constructor(
    tables: Tables,
    changes?: Partial<RoutingFacts>,
    proposedDeployments?: readonly RoutableDeployment[],
  ) {
    const deployments = proposedDeployments ?? tables.deploymentRows();
    const isCurrent = changes === undefined && proposedDeployments === undefined;
    this.#tables = tables;
    this.#facts = { ...tables.routingFacts, ...changes };
    this.routes = isCurrent ? tables.services : routeServices(deployments, this.#facts);
    this.triggers = declaredTriggers(tables, this.routes);
    this.#services = new Map(deployments.map(({ id, manifest }) => [id, manifest.services]));
    this.#groups = Map.groupBy(this.triggers.filter(isActive), groupKey);
    this.#keys = new Set(this.triggers.map(triggerKey));
  }

  has(trigger: Trigger): boolean {
    return this.#keys.has(triggerKey(trigger));
  }

  deploymentOf({ service }: Pick<Trigger, "service">): string {
    return this.routes.get(service)?.deployment ?? "";
  }

  /** Returns the services in the manifest of the trigger's deployment. */
  servicesWith(trigger: Pick<Trigger, "service">): readonly ServiceManifest[] {
    return this.#services.get(this.deploymentOf(trigger)) ?? [];
  }

  /** Returns the time at which the code that serves a service was registered, in epoch ms. */
  registeredAt(service: string): number {
    const id = this.deploymentOf({ service });
    const release = deployedRelease(releaseHistory(this.#tables, service), id);
    return release?.registeredAt ?? this.#tables.deployments.get(id)?.createdAt ?? Infinity;
  }

  isLater(a: Trigger, b: Trigger): boolean {
    const [first, second] = [this.registeredAt(a.service), this.registeredAt(b.service)];
    return first === second ? this.deploymentOf(a) > this.deploymentOf(b) : first > second;
  }

  /** Returns the other services of a service's deployment that have returned to earlier code. */
  rolledBackSiblings(service: string): string[] {
    return this.servicesWith({ service }).flatMap(({ name }) =>
      this.routes.get(name)?.retiredAt === undefined && this.registeredAt(name) < this.registeredAt(service)
        ? name
        : [],
    );
  }

  isRenamed(a: Trigger, b: Trigger): boolean {
    return isSameHandler(this.#facts.renames, handlerLabel(a), handlerLabel(b));
  }

  /** Returns true if the triggers' deployments share a service, or if a rename or an earlier stop connects their handlers. */
  #isRelated(a: Trigger, b: Trigger): boolean {
    const theirs = this.servicesWith(b);
    return (
      this.servicesWith(a).some(({ name }) => theirs.some((each) => each.name === name)) ||
      this.isRenamed(a, b) ||
      this.#wasStoppedFor(a, b) ||
      this.#wasStoppedFor(b, a)
    );
  }

  /**
   * Returns true if the triggers are counterparts in services with the same handler names and triggers, as after an undeclared
   * rename. This is a guess, so it must not decide what runs or fail a check.
   */
  #looksRenamed(a: Trigger, b: Trigger): boolean {
    // Every workflow has the handler "run", so that name shows no similarity.
    const hasOwnNames =
      this.routes.get(a.service)?.manifest.handlers.some(({ kind }) => kind !== "run") === true;
    return hasOwnNames && a.handler === b.handler && this.#outlineOf(a) === this.#outlineOf(b);
  }

  #outlineOf({ service }: Trigger): string {
    const outline =
      this.#outlines.get(service) ??
      JSON.stringify([
        this.routes
          .get(service)
          ?.manifest.handlers.map(({ name }) => name)
          .sort(),
        this.triggers
          .filter((each) => each.service === service)
          .map(({ handler, kind, source }) => `${handler} ${source ?? kind}`)
          .sort(),
      ]);
    this.#outlines.set(service, outline);
    return outline;
  }

  /** Returns the overlapping triggers that recorded facts relate to this one. */
  doubles(trigger: Trigger): readonly Trigger[] {
    return this.#overlapping(trigger, (other) => this.#isRelated(trigger, other));
  }

  /** Also includes the triggers that only look renamed. Use it only for warnings and incidents. */
  possibleDoubles(trigger: Trigger): readonly Trigger[] {
    return this.#overlapping(
      trigger,
      (other) => this.#isRelated(trigger, other) || this.#looksRenamed(trigger, other),
    );
  }

  /**
   * Returns the candidates with the same source on other deployments, unless either deployment declares both triggers.
   * Schedules may differ in their timing if one was restored by a rollback from the other's deployment.
   */
  #overlapping(trigger: Trigger, isCandidate: (other: Trigger) => boolean): readonly Trigger[] {
    if (trigger.source === undefined || !isActive(trigger)) return [];
    const own = this.servicesWith(trigger);
    return (this.#groups.get(groupKey(trigger)) ?? []).filter((other) => {
      if (this.deploymentOf(other) === this.deploymentOf(trigger)) return false;
      if (other.source === trigger.source) {
        if (this.isRenamed(trigger, other)) return true;
      } else if (!this.#isRolledBackFrom(trigger, other) && !this.#isRolledBackFrom(other, trigger))
        return false;
      if (!isCandidate(other)) return false;
      return !this.#declares(own, other) && !this.#declares(this.servicesWith(other), trigger);
    });
  }

  #isRolledBackFrom({ service }: Trigger, later: Trigger): boolean {
    return (
      this.servicesWith(later).some(({ name }) => name === service) &&
      this.registeredAt(service) < this.registeredAt(later.service)
    );
  }

  #wasStoppedFor(trigger: Trigger, other: Trigger): boolean {
    return this.#facts.stopped.some(
      (stop) =>
        handlerLabel(stop) === handlerLabel(trigger) &&
        handlerLabel(stop.duplicateOf) === handlerLabel(other),
    );
  }

  /** Returns true if the services declare the trigger under any of its names. */
  #declares(services: readonly ServiceManifest[], trigger: Trigger): boolean {
    const label = handlerLabel(trigger);
    const labels = [label, ...otherHandlerNames(this.#facts.renames, label)];
    if (trigger.kind === "event") {
      return labels.some((each) => {
        const [service = "", handler = ""] = each.split("/");
        return services.some((manifest) => declaresTrigger(manifest, { ...trigger, service, handler }));
      });
    }
    const names = [
      ...labels.map((each) => each + trigger.name.slice(label.length)),
      ...(trigger.formerIds ?? []),
    ];
    return activeSchedules(services).some(({ name, formerNames }) =>
      [name, ...formerNames].some((each) => names.includes(each)),
    );
  }
}

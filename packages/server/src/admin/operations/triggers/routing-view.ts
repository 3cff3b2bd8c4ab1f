/** The current or a proposed routing, with the one definition of a doubled trigger. */

import {
  declaresTrigger,
  isSameHandler,
  otherHandlerNames,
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

export class RoutingView {
  readonly routes: ServiceRouting;
  /** The triggers that the routed code declares, except those that are stopped. */
  readonly triggers: readonly Trigger[];
  readonly #facts: RoutingFacts;
  readonly #services: ReadonlyMap<string, readonly ServiceManifest[]>;
  readonly #bySource: ReadonlyMap<string | undefined, readonly Trigger[]>;
  readonly #keys: ReadonlySet<string>;

  constructor(
    tables: Tables,
    changes: Partial<RoutingFacts> = {},
    deployments: readonly RoutableDeployment[] = tables.deploymentRows(),
  ) {
    this.#facts = { ...tables.routingFacts, ...changes };
    this.routes = routeServices(deployments, this.#facts);
    this.triggers = declaredTriggers(tables, this.routes);
    this.#services = new Map(deployments.map(({ id, manifest }) => [id, manifest.services]));
    this.#bySource = Map.groupBy(this.triggers.filter(isActive), ({ source }) => source);
    this.#keys = new Set(this.triggers.map(triggerKey));
  }

  has(trigger: Trigger): boolean {
    return this.#keys.has(triggerKey(trigger));
  }

  deploymentOf({ service }: Trigger): string {
    return this.routes.get(service)?.deployment ?? "";
  }

  /** Returns the services in the manifest of the trigger's deployment. */
  servicesWith(trigger: Trigger): readonly ServiceManifest[] {
    return this.#services.get(this.deploymentOf(trigger)) ?? [];
  }

  isRenamed(a: Trigger, b: Trigger): boolean {
    return isSameHandler(this.#facts.renames, handlerLabel(a), handlerLabel(b));
  }

  /**
   * Returns the triggers with the same source that run on another version of the same application, although neither version
   * declares both. Two deployments are versions of one application if they share a service, or if a rename or an earlier stop
   * connects the handlers.
   */
  doubles(trigger: Trigger): readonly Trigger[] {
    if (trigger.source === undefined || !isActive(trigger)) return [];
    const own = this.servicesWith(trigger);
    return (this.#bySource.get(trigger.source) ?? []).filter((other) => {
      if (this.deploymentOf(other) === this.deploymentOf(trigger)) return false;
      if (this.isRenamed(trigger, other)) return true;
      const theirs = this.servicesWith(other);
      const isRelated =
        own.some(({ name }) => theirs.some((each) => each.name === name)) ||
        this.#wasStoppedFor(trigger, other) ||
        this.#wasStoppedFor(other, trigger);
      return isRelated && !this.#declares(own, other) && !this.#declares(theirs, trigger);
    });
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

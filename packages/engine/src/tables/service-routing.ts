/** Decides which deployment serves each service, and which of its triggers run. Previews use the same function as the tables. */
import {
  declaredScheduleName,
  type DeclaredTrigger,
  type ServiceManifest,
  type StoppedTrigger,
} from "@holdfast/protocol";

import type { HandlerRename, RoutingFacts } from "../routing-rows.ts";
import type { DeploymentRow } from "../rows.ts";

export type RoutableDeployment = Pick<DeploymentRow, "id" | "revisions"> & {
  readonly manifest: { readonly services: readonly ServiceManifest[] };
};

export type ServiceRoute = {
  readonly manifest: ServiceManifest;
  readonly deployment: string;
  readonly revision: number;
  /** Set if the service is retired. The route then serves only the work that was already accepted. */
  readonly retiredAt: number | undefined;
  readonly stopped: readonly StoppedTrigger[];
};

/** Routes a service to its newest revision, and a retired service to the deployment of its retirement or nowhere. */
export function routeServices(
  deployments: readonly RoutableDeployment[],
  { retired, stopped }: RoutingFacts,
): ReadonlyMap<string, ServiceRoute> {
  const retirements = new Map(retired.map((each) => [each.service, each]));
  const routes = new Map<string, ServiceRoute & { readonly stopped: StoppedTrigger[] }>();
  for (const { id, revisions, manifest: endpoint } of deployments) {
    for (const manifest of endpoint.services) {
      const retirement = retirements.get(manifest.name);
      if (retirement !== undefined && retirement.deployment !== id) continue;
      const revision = revisions[manifest.name] ?? 0;
      if (revision > (routes.get(manifest.name)?.revision ?? -1))
        routes.set(manifest.name, {
          manifest,
          deployment: id,
          revision,
          retiredAt: retirement?.at,
          stopped: [],
        });
    }
  }
  for (const { kind, name, service, handler, duplicateOf, until } of stopped) {
    const [stop, route] = [{ kind, name, service, handler, duplicateOf }, routes.get(service)];
    if (until === undefined && route !== undefined && declaresTrigger(route.manifest, stop))
      route.stopped.push(stop);
  }
  return routes;
}

export function declaresTrigger(
  manifest: ServiceManifest,
  { kind, name, service, handler }: DeclaredTrigger,
): boolean {
  if (manifest.name !== service) return false;
  const { on = [], schedules = [] } = manifest.handlers.find((each) => each.name === handler) ?? {};
  return kind === "event"
    ? on.includes(name)
    : schedules.some((each) => declaredScheduleName(service, handler, each.name) === name);
}

/** Returns the manifests of the services that accept new work, without their stopped triggers. */
export function activeManifests(routes: ReadonlyMap<string, ServiceRoute>): ServiceManifest[] {
  return [...routes.values()].filter(({ retiredAt }) => retiredAt === undefined).map(withoutStoppedTriggers);
}

function withoutStoppedTriggers({ manifest, stopped }: ServiceRoute): ServiceManifest {
  if (stopped.length === 0) return manifest;
  const handlers = manifest.handlers.map(({ on = [], schedules = [], ...handler }) => {
    const runs = (kind: DeclaredTrigger["kind"], name: string): boolean =>
      !stopped.some((each) => each.handler === handler.name && each.kind === kind && each.name === name);
    return {
      ...handler,
      on: on.filter((name) => runs("event", name)),
      schedules: schedules.filter(({ name }) =>
        runs("schedule", declaredScheduleName(manifest.name, handler.name, name)),
      ),
    };
  });
  return { ...manifest, handlers };
}

/**
 * Returns the earlier and later names of a handler. The parts of a handler that was split are not names of each other.
 * With `position`, the result applies to the event at that position, and otherwise to the present.
 */
export function otherHandlerNames(
  renames: readonly HandlerRename[],
  name: string,
  position = Infinity,
): string[] {
  const follow = (start: "from" | "to", end: "from" | "to"): string[] => {
    const names = new Set([name]);
    for (const known of names)
      for (const rename of renames)
        if (rename[start] === known && position <= (rename.until ?? Infinity)) names.add(rename[end]);
    return [...names].slice(1);
  };
  return [...follow("to", "from"), ...follow("from", "to")];
}

export function isSameHandler(renames: readonly HandlerRename[], a: string, b: string): boolean {
  return a === b || otherHandlerNames(renames, a).includes(b);
}

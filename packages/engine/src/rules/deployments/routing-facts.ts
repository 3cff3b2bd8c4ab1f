/** Computes the routing facts after a change. The record that makes the change also stores its facts, so they agree after a crash. */
import { TAGS_MAX, type DeclaredTrigger, type ServiceManifest, type TagJsonPath } from "@holdfast/protocol";

import type { RetireServiceRecord } from "../../log-record.ts";
import type { HandlerRename, Retirement, TriggerStop } from "../../routing-rows.ts";
import { declaresTrigger, otherHandlerNames } from "../../tables/service-routing.ts";
import type { Tables } from "../../tables/tables.ts";

/** The number of renames that are remembered. */
const RENAMES_MAX = 2_000;

export function retirementsAfter(
  tables: Tables,
  { service, isRetired }: RetireServiceRecord,
  at: number,
): readonly Retirement[] {
  const { retired } = tables.routingFacts;
  if (!isRetired) return retired.filter((each) => each.service !== service);
  if (tables.retirement(service) !== undefined) return retired;
  return [...retired, { service, at, deployment: tables.service(service)?.deployment ?? "" }];
}

/** Returns the stops after `services` switch to a deployment. The stops of its services end, unless `changes` repeats them. */
export function stopsAfter(
  tables: Tables,
  changes: readonly TriggerStop[] = [],
  routed?: { readonly deployment: string; readonly services: readonly string[] },
): TriggerStop[] {
  const isRouted = (service: string): boolean =>
    routed !== undefined &&
    (routed.services.includes(service) || tables.service(service)?.deployment === routed.deployment);
  const known = tables.routingFacts.stopped.map((stop) =>
    isRouted(stop.service) ? { until: tables.events.log.position, ...stop } : stop,
  );
  return [...new Map([...known, ...changes].map((stop) => [stopKey(stop), stop])).values()];
}

export function isSameTrigger(a: DeclaredTrigger, b: DeclaredTrigger): boolean {
  return stopKey(a) === stopKey(b);
}

function stopKey({ kind, service, handler, name }: DeclaredTrigger): string {
  return `${kind} ${service}/${handler} ${name}`;
}

/** Deletes the stops of the triggers that no deployment declares. */
export function pruneStops(tables: Tables): void {
  const isDeclared = (stop: TriggerStop): boolean =>
    tables
      .deploymentRows()
      .some(({ manifest }) => manifest.services.some((each) => declaresTrigger(each, stop)));
  tables.setRoutingFacts({ stopped: tables.routingFacts.stopped.filter(isDeclared) });
}

function renameKey({ from, to }: HandlerRename): string {
  return `${from} ${to}`;
}

/** Adds the renames that a deployment declares, and ends those whose former name it gives to another handler. */
export function renamesAfter(tables: Tables, services: readonly ServiceManifest[]): HandlerRename[] {
  const handlers = services.flatMap((service) =>
    service.handlers.map(({ name, renamedFrom = [] }) => ({ to: `${service.name}/${name}`, renamedFrom })),
  );
  const declared = handlers.flatMap(({ to, renamedFrom }) => renamedFrom.map((from) => ({ from, to })));
  const ownNames = new Set(handlers.map(({ to }) => to));
  for (const { from } of declared) ownNames.delete(from);
  const { renames } = tables.routingFacts;
  const isReused = (name: string): boolean =>
    ownNames.has(name) && otherHandlerNames(renames, name).some((other) => ownNames.has(other));
  const known = renames.map((each) =>
    each.until === undefined && isReused(each.from) ? { ...each, until: tables.events.log.position } : each,
  );
  // A handler can get another new name after a rollback. The events of the abandoned name then count as received.
  const knownKeys = new Set(renames.map(renameKey));
  const implied = declared
    .filter((each) => !knownKeys.has(renameKey(each)))
    .flatMap(({ from, to }) =>
      renames
        .filter((each) => each.from === from && each.until === undefined && !ownNames.has(each.to))
        .map((each) => ({ from: each.to, to, until: tables.events.log.position })),
    )
    .filter((each) => !knownKeys.has(renameKey(each)));
  return [
    ...new Map([...known, ...implied, ...declared].map((each) => [renameKey(each), each])).values(),
  ].slice(-RENAMES_MAX);
}

/** Stores the renames of a deployment. The first declaration of a rename also copies the operator's tag paths. */
export function recordRenames(tables: Tables, services: readonly ServiceManifest[]): void {
  if (!tables.hasBehavior("routingFacts")) return;
  const known = new Set(tables.routingFacts.renames.map(renameKey));
  const renames = renamesAfter(tables, services);
  tables.setRoutingFacts({ renames });
  const paths = renames
    .filter((each) => !known.has(renameKey(each)))
    .reduce(withCopiedTagPaths, tables.tagPaths);
  if (paths.length > tables.tagPaths.length) tables.setTagPaths(paths);
}

/** Stores the renames that were registered under an earlier edition. */
export function recordExistingRenames(tables: Tables): void {
  const rows = tables.deploymentRows().sort((a, b) => a.createdAt - b.createdAt || (a.id < b.id ? -1 : 1));
  for (const { manifest } of rows) recordRenames(tables, manifest.services);
}

/** A path that the new name already has is kept. */
function withCopiedTagPaths(
  paths: readonly TagJsonPath[],
  { from, to }: HandlerRename,
): readonly TagJsonPath[] {
  const [formerService, formerHandler] = from.split("/");
  const [service = "", handler = ""] = to.split("/");
  const all = [...paths];
  for (const path of paths) {
    if (path.service !== formerService || (path.handler ?? formerHandler) !== formerHandler) continue;
    const copy = { ...path, service, ...(path.handler !== undefined && { handler }) };
    const own = all.filter((each) => each.service === service);
    if (own.some((each) => each.name === copy.name && each.handler === copy.handler)) continue;
    if (new Set([...own, copy].map(({ name }) => name)).size <= TAGS_MAX) all.push(copy);
  }
  return all;
}

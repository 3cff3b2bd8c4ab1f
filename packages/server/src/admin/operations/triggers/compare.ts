/** Compares the triggers before and after a release. Registration, activation, rollback and `check` all use this comparison. */

import { isDeepStrictEqual } from "node:util";

import type { Tables } from "@holdfast/engine";
import {
  countNoun,
  type HandlerManifest,
  type ServiceManifest,
  type TriggerChange,
} from "@holdfast/protocol";

import { earlyScheduleRunWarning, type EngineAccess } from "../../../runtime/index.ts";
import {
  handlerLabel,
  type Trigger,
  declaredTriggers,
  getHandlerManifest,
  isTriggerServed,
  storedTriggers,
  type ServiceRouting,
} from "./list-triggers.ts";

/** The maximum number of changes in a response. Changes with a warning come first. */
const CHANGES_MAX = 1_000;
const NEW_DEPLOYMENT = "the new deployment";

export type ProposedServiceRouting = {
  /** All services of the deployment. */
  readonly services: readonly ServiceManifest[];
  /** Absent for a new address. */
  readonly deployment?: string | undefined;
  /** The services that switch to the deployment. Default: all. */
  readonly only?: readonly string[];
};

type Comparison = {
  readonly engine: EngineAccess;
  readonly target: string;
  readonly before: ServiceRouting;
  readonly after: ServiceRouting;
  /** The services that stay on a deployment which other services leave. */
  readonly leftBehind: ReadonlySet<string>;
  readonly oldTriggers: readonly Trigger[];
  /** The triggers after the release that are not paused, by source. */
  readonly bySource: ReadonlyMap<string | undefined, readonly Trigger[]>;
};

export async function compareTriggers(
  engine: EngineAccess,
  release: ProposedServiceRouting,
): Promise<TriggerChange[]> {
  const { tables } = engine;
  const target = release.deployment ?? NEW_DEPLOYMENT;
  const [before, after] = [tables.services, routingAfter(tables, release, target)];
  const superseded = new Set(
    [...before].flatMap(([name, { deployment }]) =>
      deployment !== target && after.get(name)?.deployment === target ? deployment : [],
    ),
  );
  const leftBehind = new Set(
    [...after].flatMap(([name, { deployment }]) => (superseded.has(deployment) ? name : [])),
  );
  const [oldTriggers, newTriggers] = [declaredTriggers(tables, before), declaredTriggers(tables, after)];
  for (const trigger of await storedTriggers(engine, affectedHandlers(before, after, leftBehind))) {
    if (isTriggerServed(before, trigger)) oldTriggers.push(trigger);
    if (isTriggerServed(after, trigger)) newTriggers.push(trigger);
  }
  const bySource = Map.groupBy(newTriggers.filter(isActive), ({ source }) => source);
  const comparison = { engine, target, before, after, leftBehind, oldTriggers, bySource };
  const changes = changesOf(comparison, newTriggers);
  return [...changes.filter(({ warning }) => warning), ...changes.filter(({ warning }) => !warning)].slice(
    0,
    CHANGES_MAX,
  );
}

/** A service that a replaced deployment no longer has returns to the newest other deployment that serves it. */
function routingAfter(
  tables: Tables,
  { services, only }: ProposedServiceRouting,
  target: string,
): ServiceRouting {
  const names = new Set(services.map(({ name }) => name));
  const routing = new Map<string, { manifest: ServiceManifest; deployment: string; revision: number }>();
  for (const [id, row] of tables.deployments.loaded()) {
    for (const manifest of row?.manifest.services ?? []) {
      const revision = row?.revisions[manifest.name] ?? 0;
      const isNewest = revision > (routing.get(manifest.name)?.revision ?? -1);
      if (isNewest && (id !== target || names.has(manifest.name)))
        routing.set(manifest.name, { manifest, deployment: id, revision });
    }
  }
  for (const manifest of services)
    if (only?.includes(manifest.name) ?? true)
      routing.set(manifest.name, { manifest, deployment: target, revision: 0 });
  return routing;
}

/** Returns the handlers whose stored triggers the release can affect, so that most releases read none. */
function affectedHandlers(
  before: ServiceRouting,
  after: ServiceRouting,
  leftBehind: ReadonlySet<string>,
): Set<string> {
  const affected = new Set<string>();
  for (const [service, { manifest }] of [...before, ...after]) {
    for (const { name: handler } of manifest.handlers) {
      const [old, next] = [before, after].map((routing) => {
        const found = getHandlerManifest(routing, { service, handler });
        return JSON.stringify([found?.kind, found?.verifies, found?.batch !== undefined, found?.schedules]);
      });
      if (old !== next || leftBehind.has(service)) affected.add(handlerLabel({ service, handler }));
    }
  }
  return affected;
}

function changesOf(comparison: Comparison, newTriggers: readonly Trigger[]): TriggerChange[] {
  const keyOf = ({ kind, id }: Trigger): string => `${kind} ${id}`;
  const old = new Map(comparison.oldTriggers.map((trigger) => [keyOf(trigger), trigger]));
  const next = new Set(newTriggers.map(keyOf));
  const gone = new Set(comparison.oldTriggers.filter((trigger) => !next.has(keyOf(trigger))));
  const renamedTo = new Map(
    [...gone].flatMap((each) => (each.formerIds ?? []).map((id) => [keyOf({ ...each, id }), each])),
  );
  const changes = newTriggers.flatMap((trigger): TriggerChange[] => {
    const same = old.get(keyOf(trigger));
    if (same !== undefined) return kept(comparison, same, trigger);
    // A webhook's former URL stays valid, so a renamed webhook is not among those that are gone.
    const former = (trigger.formerIds ?? [])
      .flatMap((id) => old.get(keyOf({ ...trigger, id })) ?? [])
      .concat(renamedTo.get(keyOf(trigger)) ?? [])
      .find((each) => gone.has(each) || each.kind === "webhook");
    if (former === undefined) return [added(comparison, trigger)];
    gone.delete(former);
    const renamedFrom = { name: former.name, service: former.service, handler: former.handler };
    return [{ ...changeOf(trigger, "renamed", timingWarning(comparison, trigger)), renamedFrom }];
  });
  for (const trigger of gone) {
    const deployment = comparison.before.get(trigger.service)?.deployment;
    const fallback = deployment === comparison.target ? undefined : deployment;
    const warning = isActive(trigger)
      ? removedTriggerWarning(trigger, getHandlerManifest(comparison.after, trigger), fallback)
      : undefined;
    changes.push(changeOf(trigger, "removed", warning));
  }
  return changes;
}

function changeOf(
  { kind, name, service, handler }: Trigger,
  change: TriggerChange["change"],
  warning?: string,
): TriggerChange {
  return { kind, name, service, handler, change, ...(warning !== undefined && { warning }) };
}

function isActive({ schedule }: Trigger): boolean {
  return schedule?.row?.paused === undefined && schedule?.row?.ended?.why !== "over";
}

/** Returns the other active triggers with the same source. */
function findDuplicates({ bySource }: Comparison, trigger: Trigger): readonly Trigger[] {
  if (trigger.source === undefined || !isActive(trigger)) return [];
  return (bySource.get(trigger.source) ?? []).filter((other) => other !== trigger);
}

/** Omits the duplicates that the trigger's deployment serves too, because those were meant to run together with it. */
function foreignDuplicates(comparison: Comparison, trigger: Trigger, deployment: string): readonly Trigger[] {
  const services = comparison.engine.tables.deployments.get(deployment)?.manifest.services ?? [];
  const served = new Set(
    services.flatMap(({ name, handlers }) => handlers.map((each) => `${name}/${each.name}`)),
  );
  return findDuplicates(comparison, trigger).filter((other) => !served.has(handlerLabel(other)));
}

/** Describes a trigger that becomes active. It belongs to the release, unless its service returns to an older deployment. */
function added(comparison: Comparison, trigger: Trigger): TriggerChange {
  const { target, before, after } = comparison;
  const deployment = after.get(trigger.service)?.deployment ?? target;
  if (deployment === target || before.get(trigger.service)?.deployment !== target)
    return changeOf(trigger, "added", addedWarning(comparison, trigger));
  const [duplicate] = foreignDuplicates(comparison, trigger, deployment);
  return changeOf(
    trigger,
    duplicate === undefined ? "added" : "doubled",
    reactivatedWarning(trigger, deployment, duplicate),
  );
}

/** Describes a trigger that exists both before and after the release. */
function kept(comparison: Comparison, old: Trigger, trigger: Trigger): TriggerChange[] {
  const { target, before, after, leftBehind } = comparison;
  if (leftBehind.has(trigger.service)) {
    if (!isActive(trigger) || trigger.kind === "batch") return [];
    const deployment = after.get(trigger.service)?.deployment ?? "";
    const duplicate = foreignDuplicates(comparison, trigger, deployment).find(
      (other) => after.get(other.service)?.deployment === target,
    );
    return [
      changeOf(
        trigger,
        duplicate === undefined ? "left-behind" : "doubled",
        orphanTriggerWarning(trigger, deployment, duplicate),
      ),
    ];
  }
  if (trigger.schedule !== undefined && trigger.isStored === true) {
    const isNew = (other: Trigger): boolean =>
      !comparison.oldTriggers.some(({ id, source }) => id === other.id && source === other.source);
    const duplicate = findDuplicates(comparison, trigger).find(
      (other) => other.isStored !== true && handlerLabel(other) === handlerLabel(trigger) && isNew(other),
    );
    return duplicate === undefined
      ? []
      : [changeOf(trigger, "doubled", duplicateTriggerWarning(trigger, duplicate))];
  }
  if (old.schedule !== undefined && trigger.schedule !== undefined) {
    const isSame = isDeepStrictEqual(old.schedule.settings, trigger.schedule.settings);
    return isSame ? [] : [changeOf(trigger, "changed", timingWarning(comparison, trigger))];
  }
  if (
    trigger.kind !== "event" ||
    getHandlerManifest(before, old)?.kind === getHandlerManifest(after, trigger)?.kind
  )
    return [];
  return [changeOf(trigger, "changed", newKeyWarning(comparison, trigger))];
}

function timingWarning({ engine }: Comparison, { schedule }: Trigger): string | undefined {
  return schedule?.row && earlyScheduleRunWarning(schedule.row, schedule.settings, engine.now());
}

function addedWarning(comparison: Comparison, trigger: Trigger): string | undefined {
  const { target, before, after, leftBehind } = comparison;
  // Nothing shows whether a new service replaces a service of an unrelated deployment, so the warning only states the fact.
  const others = findDuplicates(comparison, trigger).flatMap((other) => {
    const deployment = after.get(other.service)?.deployment ?? target;
    const isUnrelated = deployment !== target && !leftBehind.has(other.service) && other.isStored !== true;
    return isUnrelated && !before.has(trigger.service) ? { ...other, deployment } : [];
  });
  const warnings = [newKeyWarning(comparison, trigger), sharedSourceWarning(trigger, others)].filter(Boolean);
  return warnings.length === 0 ? undefined : warnings.join(" ");
}

/** Warns if the event gets its first subscriber that needs a key. No event is sent before the first registration. */
function newKeyWarning({ before, after, oldTriggers }: Comparison, trigger: Trigger): string | undefined {
  const needsKey = (routing: ServiceRouting, each: Trigger): boolean =>
    each.kind === "event" &&
    each.name === trigger.name &&
    getHandlerManifest(routing, each)?.kind !== "plain";
  if (before.size === 0 || !needsKey(after, trigger) || oldTriggers.some((each) => needsKey(before, each)))
    return undefined;
  return (
    `The event "${trigger.name}" will require a key, because ${handlerLabel(trigger)} belongs to an object or a workflow. ` +
    "An event without a key is then rejected for all subscribers, so make sure that every sender provides one."
  );
}

// The warnings of the trigger comparison.

const NAMES_MAX = 3;

function subjectOf(trigger: Trigger): string {
  const { kind, name } = trigger;
  if (kind === "event") return `The subscription of ${handlerLabel(trigger)} to the event "${name}"`;
  return kind === "kafka"
    ? `The Kafka subscription ${name} of ${handlerLabel(trigger)}`
    : `The ${kind} ${name}`;
}

/**
 * `remaining` is the handler after the release. `fallback` is the deployment that serves the handler now, unless the release
 * overwrites it.
 */
function removedTriggerWarning(
  trigger: Trigger,
  remaining: HandlerManifest | undefined,
  fallback: string | undefined,
): string {
  const subject = subjectOf(trigger);
  const cause =
    remaining === undefined
      ? `the release has no handler ${handlerLabel(trigger)}`
      : `${handlerLabel(trigger)} no longer accepts its input`;
  switch (trigger.kind) {
    case "schedule":
      return trigger.isStored === true
        ? `${subject} will miss every occurrence, because ${cause}. Replace or delete the schedule.`
        : `${subject} will stop, because the release does not declare it.`;
    case "event":
      return `${subject} will end, so later events do not start that handler.`;
    case "kafka":
      return `${subject} will stop reading, because ${cause}. To continue at its position, run: holdfast subscriptions update ${trigger.name} --sink SERVICE/HANDLER`;
    case "webhook":
      return remaining === undefined
        ? `${subject} will reject every delivery, because ${cause}.`
        : `${subject} will no longer verify signatures, so it accepts the same requests as any other handler.`;
    case "batch": {
      const waiting = `${countNoun(trigger.events ?? 0, "event is", "events are")} waiting in open batches of ${trigger.name}, but ${cause}.`;
      return fallback === undefined
        ? `${waiting} The batches cannot run until a release restores the handler, or names it in renamedFrom.`
        : `${waiting} The batches will run on ${fallback}, so keep that deployment running until they have completed.`;
    }
  }
}

function renameAdvice(former: Trigger, current: Trigger): string {
  const advice = `If ${current.service} replaces ${former.service}, add the option renamedFrom: "${former.service}" to it`;
  return former.kind === "schedule"
    ? `${advice}, or run: holdfast schedules pause ${former.name}`
    : `${advice}.`;
}

/** `duplicate` is the trigger of the release that has the same source. */
function orphanTriggerWarning(trigger: Trigger, deployment: string, duplicate: Trigger | undefined): string {
  const fact = `${subjectOf(trigger)} keeps running on ${deployment}, which still serves ${trigger.service}.`;
  if (trigger.kind === "webhook")
    return `${fact} If that service was removed or renamed, change the URL at the provider, and then remove the deployment.`;
  if (duplicate === undefined)
    return trigger.kind === "schedule"
      ? `${fact} If that service was removed, run: holdfast schedules pause ${trigger.name}`
      : `${fact} If that service was removed, remove the deployment.`;
  const effect =
    trigger.kind === "event"
      ? `${handlerLabel(duplicate)} also subscribes, so each event starts both handlers.`
      : `${duplicate.name} has the same timing and input, so each occurrence starts both handlers.`;
  return `${fact} ${effect} ${renameAdvice(trigger, duplicate)}`;
}

/** `deployment` is the older deployment that serves the trigger's service again. */
function reactivatedWarning(trigger: Trigger, deployment: string, duplicate: Trigger | undefined): string {
  const effect = duplicate === undefined ? "" : ` It then runs in addition to ${handlerLabel(duplicate)}.`;
  return (
    `${subjectOf(trigger)} becomes active again, because ${trigger.service} returns to the older deployment ${deployment}.` +
    `${effect} To prevent this, remove that deployment.`
  );
}

/** `others` have the same source, and belong to deployments that the release does not affect. */
function sharedSourceWarning(
  trigger: Trigger,
  others: ReadonlyArray<Trigger & { readonly deployment: string }>,
): string | undefined {
  const [first] = others;
  if (first === undefined) return undefined;
  const rest = others.slice(1, NAMES_MAX).map(handlerLabel);
  const more = others.length > NAMES_MAX ? ` and ${others.length - NAMES_MAX} more` : "";
  const also = rest.length === 0 ? "" : ` The same applies to ${rest.join(", ")}${more}.`;
  const shared = trigger.kind === "event" ? "subscribes to the same event" : "has the same timing and input";
  return `${subjectOf(first)} keeps running on ${first.deployment}, and the new ${handlerLabel(trigger)} ${shared}.${also} ${renameAdvice(first, trigger)}`;
}

function duplicateTriggerWarning({ name }: Trigger, declared: Trigger): string {
  return `The schedules ${name} and ${declared.name} have the same handler, timing and input, so each occurrence runs twice. Pause or delete one of them.`;
}

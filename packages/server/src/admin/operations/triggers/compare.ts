/** Compares the triggers before and after a release. Registration, activation, rollback and `check` all use this comparison. */

import { isDeepStrictEqual } from "node:util";

import { isSameTrigger } from "@holdfast/engine";
import {
  countNoun,
  type DeclaredTrigger,
  type HandlerManifest,
  type StoppedTrigger,
  type TriggerChange,
} from "@holdfast/protocol";

import { earlyScheduleRunWarning, type EngineAccess } from "../../../runtime/index.ts";
import {
  handlerLabel,
  type Trigger,
  isActive,
  triggerKey,
  getHandlerManifest,
  isTriggerServed,
  storedTriggers,
  type ServiceRouting,
} from "./list-triggers.ts";
import { planRouting, type ProposedServiceRouting, type RoutingPlan } from "./plan-routing.ts";

/** The maximum number of changes in a response. Changes with a warning come first. */
const CHANGES_MAX = 1_000;

type Comparison = {
  readonly engine: EngineAccess;
  readonly plan: RoutingPlan;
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
  return await describeRoutingPlan(engine, planRouting(engine.tables, release));
}

export async function describeRoutingPlan(engine: EngineAccess, plan: RoutingPlan): Promise<TriggerChange[]> {
  const { target } = plan;
  const [before, after] = [plan.before.routes, plan.after.routes];
  const superseded = new Set(
    [...before].flatMap(([name, { deployment, retiredAt }]) =>
      retiredAt === undefined && deployment !== target && after.get(name)?.deployment === target
        ? deployment
        : [],
    ),
  );
  const leftBehind = new Set(
    [...after].flatMap(([name, { deployment }]) => (superseded.has(deployment) ? name : [])),
  );
  const [oldTriggers, newTriggers] = [[...plan.before.triggers], [...plan.after.triggers]];
  for (const trigger of await storedTriggers(engine, affectedHandlers(before, after, leftBehind))) {
    if (isTriggerServed(before, trigger)) oldTriggers.push(trigger);
    if (isTriggerServed(after, trigger)) newTriggers.push(trigger);
  }
  const bySource = Map.groupBy(newTriggers.filter(isActive), ({ source }) => source);
  const comparison = { engine, plan, target, before, after, leftBehind, oldTriggers, bySource };
  const changes = changesOf(comparison, newTriggers);
  return [...changes.filter(({ warning }) => warning), ...changes.filter(({ warning }) => !warning)].slice(
    0,
    CHANGES_MAX,
  );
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
  const old = new Map(comparison.oldTriggers.map((trigger) => [triggerKey(trigger), trigger]));
  const next = new Set(newTriggers.map(triggerKey));
  const gone = new Set(comparison.oldTriggers.filter((trigger) => !next.has(triggerKey(trigger))));
  const renamedTo = new Map(
    [...gone].flatMap((each) => (each.formerIds ?? []).map((id) => [triggerKey({ ...each, id }), each])),
  );
  const changes = newTriggers.flatMap((trigger): TriggerChange[] => {
    const same = old.get(triggerKey(trigger));
    if (same !== undefined) return kept(comparison, same, trigger);
    // A webhook's former URL stays valid, so a renamed webhook is not among those that are gone.
    const former = (trigger.formerIds ?? [])
      .flatMap((id) => old.get(triggerKey({ ...trigger, id })) ?? [])
      .concat(renamedTo.get(triggerKey(trigger)) ?? [])
      .find((each) => gone.has(each) || each.kind === "webhook");
    if (former === undefined) return [added(comparison, trigger)];
    gone.delete(former);
    const renamedFrom = { name: former.name, service: former.service, handler: former.handler };
    return [{ ...changeOf(trigger, "renamed", timingWarning(comparison, trigger)), renamedFrom }];
  });
  const stops = [...comparison.after.values()]
    .flatMap(({ stopped, retiredAt }) => (retiredAt === undefined ? stopped : []))
    .filter(
      (stop) =>
        comparison.plan.after.deploymentOf(stop) === comparison.target ||
        comparison.plan.stops.some((each) => isSameTrigger(stop, each)),
    )
    // A trigger that returns to its former name is already listed as renamed.
    .filter(
      (stop) =>
        !changes.some(
          ({ kind, renamedFrom }) => renamedFrom && isSameTrigger(stop, { kind, ...renamedFrom }),
        ),
    );
  changes.push(...stops.map((stop) => changeOf(stop, "stopped", stoppedTriggerWarning(stop))));
  for (const trigger of gone) {
    if (stops.some((stop) => isSameTrigger(stop, trigger))) continue;
    const deployment = comparison.before.get(trigger.service)?.deployment;
    const fallback = deployment === comparison.target ? undefined : deployment;
    const warning = isActive(trigger)
      ? removedTriggerWarning(
          trigger,
          getHandlerManifest(comparison.after, trigger),
          fallback,
          comparison.after.get(trigger.service)?.retiredAt !== undefined,
        )
      : undefined;
    changes.push(changeOf(trigger, "removed", warning && warning + remainingStopNotes(comparison, trigger)));
  }
  return changes;
}

/** Names the triggers that stay stopped although `removed`, which ran in their place, ends without a replacement. */
function remainingStopNotes({ after, bySource }: Comparison, removed: Trigger): string {
  if (bySource.has(removed.source)) return "";
  return [...after.values()]
    .filter(
      ({ stopped, retiredAt }) =>
        retiredAt === undefined && stopped.some(({ duplicateOf }) => isSameTrigger(duplicateOf, removed)),
    )
    .map(
      ({ manifest, deployment }) =>
        ` Its duplicate in ${manifest.name} stays stopped until you release that service or activate ${deployment}.`,
    )
    .join("");
}

function changeOf(
  { kind, name, service, handler }: DeclaredTrigger,
  change: TriggerChange["change"],
  warning?: string,
): TriggerChange {
  return { kind, name, service, handler, change, ...(warning !== undefined && { warning }) };
}

/** Returns the other active triggers with the same source. */
function findDuplicates({ bySource }: Comparison, trigger: Trigger): readonly Trigger[] {
  if (trigger.source === undefined || !isActive(trigger)) return [];
  return (bySource.get(trigger.source) ?? []).filter((other) => other !== trigger);
}

/** Describes a trigger that becomes active. It belongs to the release, unless it resumes on an older deployment. */
function added(comparison: Comparison, trigger: Trigger): TriggerChange {
  const { target, before, after } = comparison;
  const deployment = after.get(trigger.service)?.deployment ?? target;
  const route = before.get(trigger.service);
  const wasStopped = route?.stopped.some((stop) => isSameTrigger(stop, trigger)) === true;
  if (deployment === target || (route?.deployment !== target && !wasStopped))
    return changeOf(trigger, "added", addedWarning(comparison, trigger));
  const [duplicate] = comparison.plan.after.doubles(trigger);
  return changeOf(
    trigger,
    duplicate === undefined ? "added" : "doubled",
    reactivatedWarning(trigger, deployment, duplicate),
  );
}

/** Describes a trigger that exists both before and after the release. */
function kept(comparison: Comparison, old: Trigger, trigger: Trigger): TriggerChange[] {
  const { plan, target, before, after, leftBehind } = comparison;
  const isLeft = leftBehind.has(trigger.service);
  const double = plan.after
    .doubles(trigger)
    .find((other) => !plan.before.has(other) || (isLeft && plan.after.deploymentOf(other) === target));
  if (isLeft || (double !== undefined && plan.after.deploymentOf(trigger) !== target)) {
    if (!isActive(trigger) || trigger.kind === "batch") return [];
    const deployment = plan.after.deploymentOf(trigger);
    return [
      changeOf(
        trigger,
        double === undefined ? "left-behind" : "doubled",
        orphanTriggerWarning(trigger, deployment, double),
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
  const isNewOrRestored =
    !before.has(trigger.service) || comparison.plan.returning?.includes(trigger.service) === true;
  const reported = comparison.plan.after.doubles(trigger);
  const candidates = isNewOrRestored
    ? findDuplicates(comparison, trigger)
    : comparison.plan.after.possibleDoubles(trigger);
  // Nothing shows whether a new service replaces a service of an unrelated deployment, so the warning only states the fact.
  const others = candidates.flatMap((other) => {
    const deployment = after.get(other.service)?.deployment ?? target;
    const isUnrelated =
      deployment !== after.get(trigger.service)?.deployment &&
      deployment !== target &&
      !leftBehind.has(other.service) &&
      other.isStored !== true;
    return isUnrelated && !reported.includes(other) ? { ...other, deployment } : [];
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

function subjectOf(trigger: DeclaredTrigger): string {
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
  isRetired: boolean,
): string {
  const subject = subjectOf(trigger);
  const cause = isRetired
    ? `${trigger.service} is retired`
    : remaining === undefined
      ? `the release has no handler ${handlerLabel(trigger)}`
      : `${handlerLabel(trigger)} no longer accepts its input`;
  switch (trigger.kind) {
    case "schedule":
      return trigger.isStored === true
        ? `${subject} will miss every occurrence, because ${cause}. Replace or delete the schedule.`
        : `${subject} will stop, because ${isRetired ? cause : "the release does not declare it"}.`;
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

function stoppedTriggerWarning(stop: StoppedTrigger): string {
  return (
    `${subjectOf(stop)} will not run, because it is stopped as a duplicate of a trigger of ${handlerLabel(stop.duplicateOf)}. ` +
    `It runs again when a release includes ${stop.service}, or when you activate its deployment.`
  );
}

function renameAdvice(former: Trigger, current: Trigger): string {
  return `If ${current.service} replaces ${former.service}, add the option renamedFrom: "${former.service}" to it, or run: holdfast services retire ${former.service}`;
}

/** `duplicate` is the trigger of the release that has the same source. */
function orphanTriggerWarning(trigger: Trigger, deployment: string, duplicate: Trigger | undefined): string {
  const fact = `${subjectOf(trigger)} keeps running on ${deployment}, which still serves ${trigger.service}.`;
  if (trigger.kind === "webhook")
    return `${fact} If that service was removed or renamed, change the URL at the provider, and then run: holdfast services retire ${trigger.service}`;
  if (duplicate === undefined)
    return `${fact} If that service was removed, run: holdfast services retire ${trigger.service}`;
  const effect =
    trigger.kind === "event"
      ? `${handlerLabel(duplicate)} also subscribes, so each event starts both handlers.`
      : duplicate.source !== trigger.source
        ? `${duplicate.name} has the same input and another timing, and both schedules run.`
        : `${duplicate.name} has the same timing and input, so each occurrence starts both handlers.`;
  return `${fact} ${effect} ${renameAdvice(trigger, duplicate)}`;
}

/** `deployment` is the older deployment that serves the trigger's service. */
function reactivatedWarning(trigger: Trigger, deployment: string, duplicate: Trigger | undefined): string {
  const effect = duplicate === undefined ? "" : ` It then runs in addition to ${handlerLabel(duplicate)}.`;
  return (
    `${subjectOf(trigger)} becomes active again, because the older deployment ${deployment} still has ${trigger.service}.` +
    `${effect} To prevent this, run: holdfast services retire ${trigger.service}`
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
  return `${subjectOf(first)} keeps running on ${first.deployment}, and ${handlerLabel(trigger)} ${shared}.${also} ${renameAdvice(first, trigger)}`;
}

function duplicateTriggerWarning({ name }: Trigger, declared: Trigger): string {
  return `The schedules ${name} and ${declared.name} have the same handler, timing and input, so each occurrence runs twice. Pause or delete one of them.`;
}

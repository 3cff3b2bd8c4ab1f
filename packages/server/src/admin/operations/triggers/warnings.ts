/** The warnings of the trigger comparison. */

import { countNoun, type HandlerManifest } from "@holdfast/protocol";

import { handlerName, type Trigger } from "./inventory.ts";

const NAMES_SHOWN = 3;

function subjectOf(trigger: Trigger): string {
  const { kind, name } = trigger;
  if (kind === "event") return `The subscription of ${handlerName(trigger)} to the event "${name}"`;
  return kind === "kafka"
    ? `The Kafka subscription ${name} of ${handlerName(trigger)}`
    : `The ${kind} ${name}`;
}

/**
 * `remaining` is the handler after the release. `fallback` is the deployment that serves the handler now, unless the release
 * overwrites it.
 */
export function removedTriggerWarning(
  trigger: Trigger,
  remaining: HandlerManifest | undefined,
  fallback: string | undefined,
): string {
  const subject = subjectOf(trigger);
  const cause =
    remaining === undefined
      ? `the release has no handler ${handlerName(trigger)}`
      : `${handlerName(trigger)} no longer accepts its input`;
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

/** `twin` is the trigger of the release that has the same source. */
export function orphanTriggerWarning(
  trigger: Trigger,
  deployment: string,
  twin: Trigger | undefined,
): string {
  const fact = `${subjectOf(trigger)} keeps running on ${deployment}, which still serves ${trigger.service}.`;
  if (trigger.kind === "webhook")
    return `${fact} If that service was removed or renamed, change the URL at the provider, and then remove the deployment.`;
  if (twin === undefined)
    return trigger.kind === "schedule"
      ? `${fact} If that service was removed, run: holdfast schedules pause ${trigger.name}`
      : `${fact} If that service was removed, remove the deployment.`;
  const effect =
    trigger.kind === "event"
      ? `${handlerName(twin)} also subscribes, so each event starts both handlers.`
      : `${twin.name} has the same timing and input, so each occurrence starts both handlers.`;
  return `${fact} ${effect} ${renameAdvice(trigger, twin)}`;
}

/** `deployment` is the older deployment that serves the trigger's service again. */
export function reactivatedWarning(trigger: Trigger, deployment: string, twin: Trigger | undefined): string {
  const effect = twin === undefined ? "" : ` It then runs in addition to ${handlerName(twin)}.`;
  return (
    `${subjectOf(trigger)} becomes active again, because ${trigger.service} returns to the older deployment ${deployment}.` +
    `${effect} To prevent this, remove that deployment.`
  );
}

/** `others` have the same source, and belong to deployments that the release does not affect. */
export function sharedSourceWarning(
  trigger: Trigger,
  others: ReadonlyArray<Trigger & { readonly deployment: string }>,
): string | undefined {
  const [first] = others;
  if (first === undefined) return undefined;
  const rest = others.slice(1, NAMES_SHOWN).map(handlerName);
  const more = others.length > NAMES_SHOWN ? ` and ${others.length - NAMES_SHOWN} more` : "";
  const also = rest.length === 0 ? "" : ` The same applies to ${rest.join(", ")}${more}.`;
  const shared = trigger.kind === "event" ? "subscribes to the same event" : "has the same timing and input";
  return `${subjectOf(first)} keeps running on ${first.deployment}, and the new ${handlerName(trigger)} ${shared}.${also} ${renameAdvice(first, trigger)}`;
}

export function duplicateTriggerWarning({ name }: Trigger, declared: Trigger): string {
  return `The schedules ${name} and ${declared.name} have the same handler, timing and input, so each occurrence runs twice. Pause or delete one of them.`;
}

export function triggerKeyWarning(trigger: Trigger): string {
  return (
    `The event "${trigger.name}" will require a key, because ${handlerName(trigger)} belongs to an object or a workflow. ` +
    "An event without a key is then rejected for all subscribers, so make sure that every sender provides one."
  );
}

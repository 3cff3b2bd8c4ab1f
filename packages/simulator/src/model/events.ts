/**
 * Models events (docs/guides/events.md). Rules:
 *
 * - An event is rejected as a whole if one of its subscribers cannot take it. Otherwise it starts every subscriber, and then
 *   completes every wait for its name, key and scope.
 * - An event with the name, scope and ID of a retained event is ignored.
 * - A wait receives the oldest retained event after its position, or else the next event.
 * - Partition 0 accepts all events, and sends them to the other partitions.
 * - A batch starts when it is full, or when its first event has waited for `withinMs`.
 *
 * Every delivery happens in the record that accepts the event. The size limit of a batch is not modeled.
 */

import {
  defaultApplySettings,
  hashText,
  type CancelOnFilter,
  type EventInput,
  type CancelOnSender,
  type EventRecipient,
} from "@holdfast/engine";
import {
  encodeMessage,
  encodeReceivedEvent,
  eventValidationError,
  EVENTS_HEADER,
  expiredEventFailure,
  scopeLimitKeyProblem,
  encodeEventBatch,
  MessageType,
  type EventBatchRule,
  type EmitEventCommand,
  type WaitForEventCommand,
} from "@holdfast/protocol";

import { closesCycle } from "./calls.ts";
import { advanceClock, cancelKeyFor, hasCancelEvent, isCancelEvent, predecessorOf } from "./cancel-keys.ts";
import { applyCancelEvent } from "./cancel-on.ts";
import { entryOf, precedesCancelSignal } from "./journal.ts";
import { completeCommand } from "./lifecycle.ts";
import { otherPartitions, remoteOwnerOf, send } from "./links.ts";
import {
  Unacceptable,
  clampDueTime,
  Refused,
  violation,
  type ModelInvocation,
  type ModelOrigin,
  type ModelState,
} from "./model-state.ts";
import { inheritedOrigin, namedOrigin, storedOrigin, withCause } from "./origins.ts";
import type { MessageOf } from "./partition-state.ts";
import { handlerOf, schemaStamp, serviceOf } from "./services.ts";
import { POSITIONS_PER_MS, topicName, type ModelBatch, type ModelEvent } from "./stream-state.ts";
import { existing, requireCapacity, submit } from "./submit.ts";

const DAY_MS = 24 * 3_600_000;

type Subscriber = MessageOf<"emit">["starts"][number];
/** The handler that sends an event. `record` is called if the event is valid. */
type Sender = {
  readonly invocation: ModelInvocation;
  readonly record: () => void;
  readonly predecessor?: CancelOnSender | undefined;
  readonly fingerprint?: string | undefined;
};

export function emitCommand(
  state: ModelState,
  command: EmitEventCommand,
  recipients: string,
  sender: Sender,
): void {
  const { event: name, key, scope, id, value } = command;
  const event = { name, key, scope: scope || undefined, id: id || undefined, value };
  emit(state, event, JSON.parse(recipients) as EventRecipient[], {
    ...sender,
    predecessor: predecessorOf(sender.invocation, command),
    fingerprint: command.fingerprint,
  });
}

export function emit(
  state: ModelState,
  sent: EventInput,
  recipients: readonly EventRecipient[],
  sender?: Sender,
) {
  if (!isValid(sent, sent.value.length)) throw new Refused("event-invalid");
  const { name, id } = sent;
  const isDuplicate = isRetained(state, sent);
  const subscribers = isDuplicate ? [] : recipients.flatMap((each) => resolve(state, sent, each, sender));
  sender?.record();
  if (isDuplicate) return { id, existed: true };
  const partition = state.placement?.partition ?? 0;
  if (partition > 0) {
    const { value: bytes, ...fields } = sent;
    const origin = isCancelEvent(state, name) ? ([partition, state.takeNumber()] as const) : undefined;
    send(state, 0, { kind: "emit", event: { ...fields, origin }, starts: subscribers, bytes });
    if (origin !== undefined) advanceClock(state, { [partition]: origin[1] });
    return { id, existed: false };
  }
  const event = accept(state, sent, subscribers);
  const started = subscribers.map(({ id: planned, target, batch }) => {
    const run = target.kind === "run" ? state.object(target).runId : undefined;
    return {
      service: target.service,
      handler: target.handler,
      id: batch === undefined ? (run ?? planned) : "",
    };
  });
  return { id: event.id, existed: false, started };
}

function isRetained(state: ModelState, { name, scope = "", id }: EventInput): boolean {
  return state.events.some(
    (each) => each.hasOwnId && each.id === id && each.name === name && each.scope === scope,
  );
}

export function receiveEvent(state: ModelState, message: MessageOf<"emit" | "event">): void {
  const sent = { ...message.event, value: message.bytes };
  if (message.kind === "event") publish(state, store(state, sent, message.position), []);
  else if (!isRetained(state, sent)) accept(state, sent, message.starts);
}

function accept(state: ModelState, sent: EventInput, subscribers: readonly Subscriber[]): ModelEvent {
  const event = store(state, sent);
  const { value: bytes, ...fields } = sent;
  for (const to of otherPartitions(state))
    send(state, to, { kind: "event", event: fields, position: event.position, bytes });
  publish(state, event, subscribers);
  return event;
}

function publish(state: ModelState, event: ModelEvent, subscribers: readonly Subscriber[]): void {
  applyCancelEvent(state, event);
  for (const subscriber of subscribers) {
    const { target, batch, predecessor, clock } = subscriber;
    const cancelKey = cancelKeyFor(state, target, undefined, predecessor, { ...event, clock });
    if (batch === undefined) start(state, { ...subscriber, events: [event] }, false, cancelKey);
    else if (!hasCancelEvent(state, { target, cancelKey })) collect(state, subscriber, batch, event);
  }
  for (const wait of state.eventWaits.filter(({ topic }) => topic === event.topic)) {
    state.eventWaits = state.eventWaits.filter((each) => each !== wait);
    const waiting = state.invocations.get(wait.id);
    if (waiting !== undefined) deliver(state, waiting, wait.completionId, event);
  }
}

function isValid(address: Omit<EventInput, "value">, bytes = 0): boolean {
  const { scope } = address;
  return (
    (eventValidationError(address, bytes) ?? scopeLimitKeyProblem(scope === undefined ? {} : { scope })) ===
    undefined
  );
}

/** Returns nothing if the recipient no longer subscribes to the event. */
function resolve(
  state: ModelState,
  { name, key, scope }: EventInput,
  { service, handler, id }: EventRecipient,
  sender: Sender | undefined,
): Subscriber[] {
  const manifest = handlerOf(serviceOf(state, service)?.manifest, handler);
  if (state.retired.has(service)) return [];
  if (manifest === undefined || !(manifest.on ?? []).includes(name)) return [];
  const { kind, batch } = manifest;
  if (kind !== "plain" && key === "") throw new Refused("event-invalid");
  const flow = scope === undefined ? {} : { scope };
  const target = { service, handler, kind, key: kind === "plain" ? "" : key, ...flow };
  requireCapacity(state, target, sender && ((holder) => closesCycle(state, sender.invocation, holder)));
  const origin = sender && inheritedOrigin(state, sender.invocation, sender.fingerprint ?? id);
  return [
    {
      id,
      target,
      ...(origin && { origin }),
      ...(batch && { batch }),
      ...(sender?.predecessor && { predecessor: sender.predecessor }),
      ...(sender && state.cancelClock && { clock: state.cancelClock }),
    },
  ];
}

function store(
  state: ModelState,
  { name, key, scope = "", id, value, origin }: EventInput,
  assigned?: number,
): ModelEvent {
  const topic = topicName(name, key, scope);
  useTopic(state, topic);
  const position = assigned ?? Math.max(state.eventPosition + 1, state.now * POSITIONS_PER_MS);
  state.eventPosition = position;
  if (state.placement !== undefined && isCancelEvent(state, name)) advanceClock(state, { 0: position });
  const identity = { id: id ?? `evt_${position.toString(36)}`, hasOwnId: id !== undefined };
  const event = { topic, name, key, scope, position, ...identity, origin, value };
  state.events.push(event);
  const retentionMs = state.settings.eventRetentionMs ?? defaultApplySettings.eventRetentionMs;
  const due = clampDueTime(state.now + Math.max(retentionMs, isCancelEvent(state, name) ? DAY_MS : 0));
  state.setTimer({ kind: "event", id: topic, completionId: 0, due: [due, due] });
  return event;
}

/** A topic takes a number when it gets its first event or wait. */
function useTopic(state: ModelState, topic: string): void {
  if (![...state.events, ...state.eventWaits].some((each) => each.topic === topic)) state.takeNumber();
}

/** Runs the timer of an event, which removes the oldest event of its topic. */
export function expireEvent(state: ModelState, topic: string): void {
  const oldest = state.events.find((each) => each.topic === topic);
  state.events = state.events.filter((each) => each !== oldest);
  if (oldest !== undefined && state.settings.edition >= 8) state.expiredEvents.set(topic, oldest.position);
}

function batchName({ scope = "", service, handler, key }: Subscriber["target"]): string {
  return `batches/${scope} ${service} ${handler} ${key}`;
}

function collect(
  state: ModelState,
  { id, target }: Subscriber,
  rule: EventBatchRule,
  event: ModelEvent,
): void {
  const name = batchName(target);
  const isFull = (): boolean => (state.batches.get(name)?.events.length ?? 0) >= rule.size;
  // The batch can be full already if a new deployment has lowered the size.
  if (isFull()) startBatch(state, name);
  if (!state.batches.has(name)) {
    const due = clampDueTime(state.now + rule.withinMs);
    state.setTimer({ kind: "batch", id: name, completionId: 0, due: [due, due] });
    state.batches.set(name, { id, target, events: [] });
  }
  state.batches.get(name)?.events.push(event);
  if (isFull()) startBatch(state, name);
}

export function startBatch(state: ModelState, name: string): void {
  const batch = state.batches.get(name);
  state.batches.delete(name);
  state.clearTimers(({ id }) => id === name);
  if (batch === undefined) return;
  const [key, ...others] = new Set(batch.events.map((event) => event.key));
  start(
    state,
    batch,
    true,
    cancelKeyFor(state, batch.target, others.length === 0 ? key : undefined, undefined, {}),
  );
}

/** Starts a subscriber, unless it is a workflow that already has a run. */
function start(
  state: ModelState,
  { id, target, events, origin: inherited }: ModelBatch & Pick<Subscriber, "origin">,
  isBatch: boolean,
  cancelKey: CancelOnFilter | undefined,
): void {
  const last = events.at(-1);
  if (last === undefined || existing(state, id, target) !== undefined) return;
  const described = events.map((each) => [
    each.name,
    each.key,
    each.id,
    ...(isBatch ? [each.value.length] : []),
  ]);
  const input = {
    type: MessageType.Input,
    headers: [[EVENTS_HEADER, JSON.stringify(described)]],
    value: isBatch ? encodeEventBatch(events.map(({ value }) => value)) : last.value,
  } as const;
  const call = {
    id,
    target,
    idempotencyKey: undefined,
    inputHash: 0,
    startAt: 0,
    source: { kind: "event", id: `${last.name} ${last.id}` },
  } as const;
  const origin = storedOrigin(
    state,
    isBatch ? batchOrigin(state, id, target, events) : eventOrigin(id, target, last, inherited),
  );
  const extras = { eventsAfter: last.position, ...(cancelKey && { cancelKey }), ...(origin && { origin }) };
  const to = remoteOwnerOf(state, id);
  if (to !== undefined) send(state, to, { kind: "invoke", ...call, extras, bytes: encodeMessage(input) });
  else
    submit(state, {
      ...call,
      ...extras,
      journal: [entryOf(input, 0, { cause: schemaStamp(state, target) })],
    });
}

export function requestEvent(
  state: ModelState,
  invocation: ModelInvocation,
  command: WaitForEventCommand,
  record?: () => void,
): void {
  const { event: name, key, scope, after, lookBackMs, completionId, reportsExpiry } = command;
  if (!isValid({ name, key, scope: scope || undefined })) throw violation();
  const topic = topicName(name, key, scope);
  const { periods = [], asks = false } = invocation.undoneEvents ?? {};
  const periodsAt = (position: number) =>
    periods.filter((each) => position > each.after && position <= each.until);
  const isSkipped = (position: number): boolean =>
    periodsAt(position).some(({ rerun }) => rerun.includes(name));
  const since = invocation.eventsAfter - lookBackMs * POSITIONS_PER_MS;
  const from = after === 0 ? Math.min(since, invocation.eventsSeen ?? since) : after;
  const event = state.events.find(
    (each) => each.topic === topic && each.position > from && !isSkipped(each.position),
  );
  // A repair pauses before a new wait receives an event that may be a response to undone work.
  if (
    asks &&
    record !== undefined &&
    periodsAt(event?.position ?? 0).some(({ keep }) => !keep.includes(name))
  ) {
    // A wait that a cancellation interrupts skips all events in question instead.
    if (precedesCancelSignal(invocation, command.cancelsBefore ?? 0)) {
      const latest = Math.max(...periods.map(({ until }) => until));
      return requestEvent(state, invocation, { ...command, after: latest }, record);
    }
    invocation.eventQuestion = { event: name, attempt: invocation.attempt };
    throw new Unacceptable("event-unconfirmed", true);
  }
  record?.();
  const expired = state.expiredEvents.get(topic) ?? 0;
  if (reportsExpiry === true && expired > Math.max(after, invocation.eventsAfter) && !isSkipped(expired))
    return completeCommand(state, invocation, completionId, {
      kind: "failure",
      failure: expiredEventFailure(name, expired),
    });
  if (event !== undefined) return deliver(state, invocation, completionId, event);
  useTopic(state, topic);
  state.eventWaits.push({ topic, id: invocation.id, completionId });
}

function deliver(state: ModelState, to: ModelInvocation, completionId: number, event: ModelEvent): void {
  completeCommand(state, to, completionId, { kind: "value", value: encodeReceivedEvent(event) });
}

type DeliveredEvent = ModelBatch["events"][number];

function isNamed({ id, position }: DeliveredEvent): boolean {
  return id !== `evt_${position.toString(36)}`;
}

function eventOrigin(
  id: string,
  { scope = "" }: ModelBatch["target"],
  event: DeliveredEvent,
  sender: ModelOrigin | undefined,
): ModelOrigin {
  return isNamed(event)
    ? withCause(namedOrigin("event", scope, event.name, event.key, event.id), sender)
    : (sender ?? { id, context: "" });
}

function batchOrigin(
  state: ModelState,
  id: string,
  target: ModelBatch["target"],
  events: readonly DeliveredEvent[],
): ModelOrigin {
  const names = JSON.stringify(events.map((event) => [event.name, event.key, event.id]));
  const context = events.every(isNamed) ? String(hashText(names)) : `${id} ${state.now}`;
  return { ...namedOrigin("batch", batchName(target)), context };
}

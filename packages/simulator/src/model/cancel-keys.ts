/** Models which events cancel an invocation (docs/reference/stopping.md#business-keys). */

import type {
  CancelOnFilter,
  CancelEventStartPosition,
  CancelOnSender,
  HandlerTarget,
} from "@holdfast/engine";
import { CANCEL_SIGNAL_INDEX, MessageType, type Command } from "@holdfast/protocol";

import type { ModelInvocation, ModelState } from "./model-state.ts";
import { handlerOf, serviceOf } from "./services.ts";
import type { ModelEvent } from "./stream-state.ts";

export function cancelOnOf(
  state: ModelState,
  { service, handler }: Pick<HandlerTarget, "service" | "handler">,
): readonly string[] {
  return handlerOf(serviceOf(state, service)?.manifest, handler)?.cancelOn ?? [];
}

export function isCancelEvent(state: ModelState, name: string): boolean {
  return [...state.deployments.values()]
    .flatMap(({ manifest }) => manifest.services)
    .some((each) =>
      serviceOf(state, each.name)?.manifest.handlers.some(({ cancelOn }) => cancelOn?.includes(name)),
    );
}

export function predecessorOf(
  { cancelKey, target: { scope }, journal }: ModelInvocation,
  { cancelsBefore = 0 }: Command,
): CancelOnSender | undefined {
  if (cancelKey === undefined) return undefined;
  const cancels = journal.filter(
    ({ message }) => message.type === MessageType.Signal && message.index === CANCEL_SIGNAL_INDEX,
  );
  const hasReceivedCancel = cancelsBefore >= Math.max(1, cancels.length);
  return { key: cancelKey.key, events: cancelKey.events, hasReceivedCancel, ...(scope && { scope }) };
}

/** `startedBy` describes the event or the batch that starts the invocation, if any. */
export function cancelKeyFor(
  state: ModelState,
  target: HandlerTarget,
  group: string | undefined,
  predecessor?: CancelOnSender,
  startedBy?: Partial<ModelEvent> & { readonly clock?: CancelEventStartPosition["clock"] },
): CancelOnFilter | undefined {
  const names = cancelOnOf(state, target);
  const sharedCutoff = (name: string) =>
    name === startedBy?.name ? undefined : predecessor?.events.find((each) => each.name === name);
  const key = [target.key, startedBy?.key, group, names.some(sharedCutoff) ? predecessor?.key : ""].find(
    Boolean,
  );
  if (key === undefined || names.length === 0) return undefined;
  const isSuccessor =
    predecessor?.hasReceivedCancel === false && predecessor.key === key && predecessor.scope === target.scope;
  const clock = startedBy === undefined ? state.cancelClock : startedBy.clock;
  const now: CancelEventStartPosition = { after: state.eventPosition, ...(clock && { clock }) };
  return {
    key,
    events: names.map((name) => (isSuccessor ? sharedCutoff(name) : undefined) ?? { name, ...now }),
  };
}

/** No event cancels the callee of a cleanup call. */
export function cancelKeyOfCallee(
  state: ModelState,
  target: HandlerTarget,
  group: string | undefined,
  caller: ModelInvocation,
  command: Command,
): CancelOnFilter | undefined {
  const cancelKey = cancelKeyFor(state, target, group, predecessorOf(caller, command));
  return command.type === MessageType.Call && command.isCleanup === true
    ? cancelKey && { key: cancelKey.key, events: [] }
    : cancelKey;
}

export function hasCancelEvent(
  state: ModelState,
  { target, cancelKey }: Pick<ModelInvocation, "target" | "cancelKey">,
): boolean {
  if (cancelKey === undefined) return false;
  const { key, events, appliedUpTo = 0 } = cancelKey;
  return state.events
    .filter(
      (event) => event.key === key && event.scope === (target.scope ?? "") && event.position > appliedUpTo,
    )
    .some((event) => events.some((cutoff) => cutoff.name === event.name && follows(event, cutoff)));
}

function follows(
  { position, origin: [partition, sequence] = [0, position] }: ModelEvent,
  { after, clock = {} }: CancelEventStartPosition,
): boolean {
  return position > Math.max(after, clock[0] ?? 0) && sequence > (clock[partition] ?? 0);
}

export function advanceClock(state: ModelState, clock: NonNullable<CancelEventStartPosition["clock"]>): void {
  for (const [partition, value] of Object.entries(clock)) {
    if (value <= (state.cancelClock?.[Number(partition)] ?? 0)) continue;
    state.cancelClock = { ...state.cancelClock, [partition]: value };
    state.clockSentTo = [];
  }
}

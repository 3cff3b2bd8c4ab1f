/**
 * Models signals: cancellation (index 1), awakeables (index 17 and up, where the first outcome is final) and named signals,
 * which are delivered each time they are sent. A signal to an unknown invocation is rejected if it comes from a client, and
 * dropped if it comes from a handler. A failure keeps late signals for its repair.
 * The corresponding engine test is `records/signal.test.ts`.
 */

import type { RecordBody } from "@holdfast/engine";
import {
  CANCEL_SIGNAL_INDEX,
  encodeMessage,
  FIRST_AWAKEABLE_INDEX,
  MessageType,
  type Result,
  type SignalNotification,
} from "@holdfast/protocol";

import { continuedAs, findContinuation } from "./continuations.ts";
import { summarizeEnding } from "./endings.ts";
import { findSuccessor } from "./inheritance.ts";
import { remainingCapacity } from "./journal-limits.ts";
import { entryOf, hasSignal } from "./journal.ts";
import { cancel, notify } from "./lifecycle.ts";
import { remoteOwnerOf, send } from "./links.ts";
import { Refused, type ModelInvocation, type ModelState } from "./model-state.ts";
import type { MessageOf } from "./partition-state.ts";

const [LATE_SIGNALS_MAX, LATE_SIGNAL_BYTES_MAX] = [100, 4 * 2 ** 20];

type SignalRecord = Extract<RecordBody, { readonly kind: "signal" }>;

type Sent = {
  readonly target: string;
  readonly index?: number;
  readonly signalName?: string;
  readonly result: Result;
};

/** Sends a signal from a handler to another invocation or to itself. */
export function sendSignal(state: ModelState, sender: ModelInvocation, sent: Sent): void {
  const { target: id, index, signalName: name, result } = sent;
  const mayRepeatCancel = (index === CANCEL_SIGNAL_INDEX && sender.cancel !== "none") || undefined;
  const message = { kind: "signal", id, index, name, result, sender: sender.id, mayRepeatCancel } as const;
  const to = remoteOwnerOf(state, id);
  if (to === undefined) applySignal(state, message);
  else send(state, to, message);
}

/** Applies a signal from a handler in any partition. */
export function applySignal(state: ModelState, message: MessageOf<"signal">): void {
  const { id, index, name, result, sender } = message;
  const target = state.invocations.get(receiverOf(state, id, index));
  if (target === undefined) return;
  if (index === CANCEL_SIGNAL_INDEX) {
    if (state.invocation(id).handledBy === sender && target.status === "completed") return;
    if (target.status === "completed") cancelFailure(target);
    else if (!isPassedOn(message, state.invocation(id))) cancel(state, target, sender);
  } else if (target.status === "completed") keepLateSignal(state, { id, index, name, result }, sender);
  else if (!isFull(state, target)) deliverSignal(state, target, index, name, result, sender);
}

/**
 * Appends a signal to the journal of the newest failure that continues its addressee, unless that failure has been restarted.
 * Returns false if nothing changes.
 */
function keepLateSignal(
  state: ModelState,
  { id, index, name, result }: Pick<SignalRecord, "id" | "index" | "name" | "result">,
  cause: string,
): boolean {
  if (index !== undefined && index < FIRST_AWAKEABLE_INDEX) return false;
  let failure = state.invocation(id);
  while (failure.restartedAs !== failure.outdatedRestart) {
    const next = state.invocations.get(failure.restartedAs ?? "");
    const continues = (index === undefined && next?.isContinuation) || next?.inherited?.takesSignals;
    if (next === undefined || continues !== true) return false;
    if (next.inherited?.closedAwakeables?.includes(index ?? 0) === true) return false;
    failure = next;
  }
  const { lateSignals: kept, journal, isOutdated, source } = failure;
  if (kept === undefined || kept.isIncomplete || journal.length === 0) return false;
  if (
    (isOutdated === true && source.kind === "restart") ||
    (index !== undefined && hasSignal(failure, index))
  )
    return false;
  const message = toNotification(state, failure, index, name, result);
  const bytes = kept.bytes + encodeMessage(message).length;
  kept.isIncomplete = kept.count === LATE_SIGNALS_MAX || bytes > LATE_SIGNAL_BYTES_MAX;
  if (kept.isIncomplete) return true;
  [kept.count, kept.bytes] = [kept.count + 1, bytes];
  journal.push(entryOf(message, failure.attempt, { cause }));
  return true;
}

/** Sends the signals that an outdated restart received to the restart `id`, which replaces it. */
export function passSignalsOn(state: ModelState, outdated: ModelInvocation, id: string): void {
  for (const { message, cause: sender } of outdated.journal.slice(outdated.copiedEntries)) {
    if (message.type !== MessageType.Signal) continue;
    const { index, signalName: name, result } = message;
    if (state.invocation(id).inherited?.closedAwakeables?.includes(index ?? 0) === true) continue;
    applySignal(state, { kind: "signal", id, index, name, result, sender });
  }
}

/** The result of an awakeable reaches only a restart that has kept its original's awakeables. */
function receiverOf(state: ModelState, id: string, index: number | undefined): string {
  if (index === CANCEL_SIGNAL_INDEX) return continuedAs(state, id);
  const addressed = state.invocations.get(id);
  if (addressed === undefined) return id;
  return (
    (index === undefined ? findContinuation(state, addressed) : findSuccessor(state, addressed, index))?.id ??
    id
  );
}

/**
 * Returns true if the journal is full. The limit applies to signals because any caller that knows the invocation's id can
 * send an unlimited number of them.
 */
function isFull(state: ModelState, invocation: ModelInvocation): boolean {
  const { entries, bytes } = remainingCapacity(state, invocation);
  return entries <= 0 || bytes <= 0;
}

/**
 * Returns true if a cancelled caller is forwarding its cancellation to a callee that is already cancelled. Such a duplicate
 * is ignored, because a second cancellation would interrupt the callee's cleanup.
 */
function isPassedOn({ sender, mayRepeatCancel }: MessageOf<"signal">, target: ModelInvocation): boolean {
  return mayRepeatCancel === true && target.source.id === sender && target.cancel !== "none";
}

function deliverSignal(
  state: ModelState,
  target: ModelInvocation,
  index: number | undefined,
  name: string | undefined,
  result: Result,
  cause: string,
): void {
  if (index !== undefined && hasSignal(target, index)) return;
  notify(state, target, toNotification(state, target, index, name, result), cause);
}

function toNotification(
  state: ModelState,
  target: ModelInvocation,
  index: number | undefined,
  name: string | undefined,
  result: Result,
): SignalNotification {
  return index === undefined
    ? { type: MessageType.Signal, signalName: name ?? "", result, ...toNewest(state, target) }
    : { type: MessageType.Signal, index, result };
}

/** Marks the signal for delivery to the newest wait, if the deployment's SDK supports that. */
function toNewest({ deployments }: ModelState, { deployment }: ModelInvocation): { toNewest?: true } {
  const isKnown = deployments.get(deployment ?? "")?.manifest.signalsToNewest === true;
  return isKnown ? { toNewest: true } : {};
}

/** Cancels an invocation. The result is `pending` unless the invocation completes immediately. */
export function cancelOne(state: ModelState, id: string, by = "") {
  if (cancelFailure(state.invocation(continuedAs(state, id)))) return { hadFailed: true as const };
  const invocation = state.live(continuedAs(state, id));
  cancel(state, invocation, by);
  return invocation.status === "completed" ? undefined : { pending: true };
}

/** Returns true if the invocation has failed. The cancellation then only prevents its repair. */
function cancelFailure(invocation: ModelInvocation): boolean {
  const hasFailed = invocation.status === "completed" && summarizeEnding(invocation) === "failed";
  if (hasFailed) invocation.isCancelRequested = true;
  return hasFailed;
}

export function signal(state: ModelState, record: SignalRecord) {
  const { id, index, name, result, cause } = record;
  if (index === CANCEL_SIGNAL_INDEX) return cancelOne(state, id, cause);
  if (index === 0) throw new Refused("awakeable-id-invalid");
  const receiver = receiverOf(state, id, index);
  const hasCompleted = state.invocations.get(receiver)?.status === "completed";
  if (hasCompleted && index !== undefined && keepLateSignal(state, record, cause))
    return { isLate: true as const };
  const target = state.live(receiver);
  if (index !== undefined && hasSignal(target, index)) return { unchanged: true };
  if (isFull(state, target)) throw new Refused("limit-exceeded");
  deliverSignal(state, target, index, name, result, cause);
  return undefined;
}

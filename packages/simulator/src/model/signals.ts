/**
 * Signals: cancel (index 1), awakeables (index 17 and up; the first outcome stays), and named ones, which arrive as often as
 * they are sent. A signal to an unknown invocation is refused if it comes from a client, and dropped if it comes from a handler.
 * The engine's test: `records/signal.test.ts`.
 */

import type { RecordBody } from "@holdfast/engine";
import { CANCEL_SIGNAL, MessageType, type Result, type SignalNotification } from "@holdfast/protocol";

import { heirOf } from "./inheritance.ts";
import { roomOf } from "./journal-limits.ts";
import { hasSignal } from "./journal.ts";
import { cancel, notify } from "./lifecycle.ts";
import { Refused, type ModelInvocation, type ModelState } from "./model-state.ts";

type SignalRecord = Extract<RecordBody, { readonly kind: "signal" }>;

type Sent = {
  readonly target: string;
  readonly index?: number;
  readonly signalName?: string;
  readonly result: Result;
};

/** A handler's signal to another invocation, or to itself. */
export function sendSignal(state: ModelState, sender: ModelInvocation, sent: Sent): void {
  const target = state.invocations.get(
    sent.index === CANCEL_SIGNAL ? sent.target : receiverOf(state, sent.target),
  );
  if (target === undefined || target.status === "completed") return;
  if (sent.index === CANCEL_SIGNAL) {
    if (!isPassedOn(sender, target)) cancel(state, target, sender);
    return;
  }
  if (!isFull(state, target))
    deliverSignal(state, target, sent.index, sent.signalName, sent.result, sender.id);
}

function receiverOf(state: ModelState, id: string): string {
  const addressed = state.invocations.get(id);
  return addressed === undefined ? id : (heirOf(state, addressed)?.id ?? id);
}

/** True if the journal is full. It is limited because any caller who knows the invocation's id can send signals without end. */
function isFull(state: ModelState, invocation: ModelInvocation): boolean {
  const { entries, bytes } = roomOf(state, invocation);
  return entries <= 0 || bytes <= 0;
}

/** A cancelled handler's SDK cancels its callees, which may have been cancelled already. Twice would interrupt their cleaning up. */
function isPassedOn(sender: ModelInvocation, target: ModelInvocation): boolean {
  return target.source.id === sender.id && [sender, target].every((each) => each.cancel !== "none");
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
  const message: SignalNotification =
    index === undefined
      ? { type: MessageType.Signal, signalName: name ?? "", result, ...toNewest(state, target) }
      : { type: MessageType.Signal, index, result };
  notify(state, target, message, cause);
}

/** Which of its waits gets it is up to the SDK, as far as that knows more than one way. */
function toNewest({ deployments }: ModelState, { deployment }: ModelInvocation): { toNewest?: true } {
  const isKnown = deployments.get(deployment ?? "")?.manifest.signalsToNewest === true;
  return isKnown ? { toNewest: true } : {};
}

/** Whether it ends at once or decides for itself how. */
export function cancelOne(state: ModelState, id: string) {
  const invocation = state.live(id);
  cancel(state, invocation);
  return invocation.status === "completed" ? undefined : { pending: true };
}

export function signal(state: ModelState, record: SignalRecord) {
  const { id, index, name, result, cause } = record;
  if (index === CANCEL_SIGNAL) return cancelOne(state, id);
  if (index === 0) throw new Refused("awakeable-id-invalid");
  const target = state.live(receiverOf(state, id));
  if (index !== undefined && hasSignal(target, index)) return { unchanged: true };
  if (isFull(state, target)) throw new Refused("limit-exceeded");
  deliverSignal(state, target, index, name, result, cause);
  return undefined;
}

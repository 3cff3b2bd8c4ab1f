/**
 * The signal that notifies a handler of a cancellation. A Holdfast SDK handler receives the signal only once, unless the
 * handler ignores the cancellation and continues its work.
 *
 * Restate's SDKs throw on every cancel signal, so a second signal would interrupt a cleanup. However, a Restate handler may
 * also be waiting for a second signal, and the server cannot distinguish the two cases. The state machine therefore holds
 * back a repeated cancellation until delivering it can no longer interrupt a cleanup.
 */
import {
  CANCEL_SIGNAL_INDEX,
  getCompletionId,
  decodeMessage,
  isCommandType,
  MessageType,
  type CancelReason,
  type Command,
} from "@holdfast/protocol";

import { deleteKey, withMember } from "../../empty-collections.ts";
import type { Invocation, JournalEntry } from "../../rows.ts";
import { CANCEL_CLEANUP_MS } from "../../settings.ts";
import type { ApplyContext } from "../core/apply-context.ts";
import { setCancelSignalTime, incrementCancelSignals } from "../core/cancellation-fields.ts";
import { usesRestateSdk } from "../deployments/restate-compatibility.ts";
import { appendNotification } from "./journal.ts";

const CAUSE = "cancel";

export function deliverCancel(
  context: ApplyContext,
  row: Invocation,
  reason: CancelReason = "request",
): void {
  row.cancelledInAttempt = row.attempt;
  if (context.tables.hasBehavior("cancelTracking")) setCancelSignalTime(row, context.at);
  countCancelSignal(context, row);
  const signal = { type: MessageType.Signal, index: CANCEL_SIGNAL_INDEX, result: { kind: "void" } } as const;
  const omitsReason = reason === "request" || usesRestateSdk(row);
  appendNotification(context, row, omitsReason ? signal : { ...signal, reason }, CAUSE);
}

/** Call this for each cancel signal that is added to the journal. */
export function countCancelSignal({ tables }: ApplyContext, row: Invocation): void {
  if (tables.hasBehavior("cancelTracking")) incrementCancelSignals(row);
}

/** Returns true if the handler issued a command before it received a cancellation that has already been recorded. */
export function wasIssuedBeforeCancel(row: Readonly<Invocation>, { cancelsBefore }: Command): boolean {
  return (
    row.cancelledInAttempt > 0 && cancelsBefore !== undefined && cancelsBefore < (row.extras?.cancels ?? 0)
  );
}

export function isCancelSignal({ type, cause }: JournalEntry): boolean {
  return type === MessageType.Signal && cause === CAUSE;
}

/**
 * Returns true if the invocation is running or suspended, was cancelled at least `CANCEL_CLEANUP_MS` ago, and has no step or call
 * in flight that could be part of its cleanup.
 */
export function isCleanupOverdue(context: ApplyContext, row: Invocation): boolean {
  if (row.status !== "suspended" && row.status !== "running") return false;
  const at = cancelTime(context, row);
  if (at === undefined || context.at - at < CANCEL_CLEANUP_MS) return false;
  // Consider only operations started after the cancel, because the operations that it interrupted may remain open.
  const isNew = startedAfterCancel(context, row);
  for (const [id, { kind }] of row.open) if ((kind === "run" || kind === "call") && isNew(id)) return false;
  return true;
}

function cancelTime({ tables }: ApplyContext, row: Invocation): number | undefined {
  if (row.extras?.cancelledAt !== undefined) return row.extras.cancelledAt;
  for (const entry of tables.journalFromEnd(row)) if (isCancelSignal(entry)) return entry.at;
  return undefined;
}

export function deferCancel(context: ApplyContext, row: Invocation): void {
  row.settledSignals = withMember(row.settledSignals, CANCEL_SIGNAL_INDEX);
  deliverDeferredCancel(context, row);
}

export function hasDeferredCancel(row: Readonly<Invocation>): boolean {
  return row.settledSignals.has(CANCEL_SIGNAL_INDEX);
}

/**
 * Delivers a cancellation that was held back. This happens only if the invocation is suspended and is not waiting for any
 * operation that it may have started after the previous cancellation.
 */
export function deliverDeferredCancel(context: ApplyContext, row: Invocation): void {
  const { awaiting } = row;
  if (!hasDeferredCancel(row) || row.status !== "suspended" || awaiting === undefined) return;
  // Keep holding back the cancellation if the handler is waiting for a signal, because the journal does not record when that
  // wait started.
  if (awaiting.namedSignals.length > 0 || awaiting.signals.some((index) => index !== CANCEL_SIGNAL_INDEX))
    return;
  if (awaiting.completions.some(startedAfterCancel(context, row))) return;
  deleteKey(row.settledSignals, CANCEL_SIGNAL_INDEX);
  deliverCancel(context, row);
}

/** Returns a test of whether an operation started after the last cancel. It reads the journal only if the times cannot tell. */
function startedAfterCancel(context: ApplyContext, row: Invocation): (completionId: number) => boolean {
  const at = row.extras?.cancelledAt;
  let started: ReadonlySet<number | undefined> | undefined;
  return (completionId) => {
    const since = row.open.get(completionId)?.since;
    if (at !== undefined && since !== undefined && since !== at) return since > at;
    started ??= startedSinceCancel(context, row);
    return started.has(completionId);
  };
}

/** Returns the completion ids of the commands issued after the last cancel. */
function startedSinceCancel({ tables }: ApplyContext, row: Invocation): ReadonlySet<number | undefined> {
  const started = new Set<number | undefined>();
  for (const { type, body } of tables.journalFromEnd(row)) {
    if (type !== MessageType.Signal && !isCommandType(type)) continue;
    const message = decodeMessage(type, body);
    if (message.type !== MessageType.Signal) started.add(getCompletionId(message));
    else if (message.index === CANCEL_SIGNAL_INDEX) break;
  }
  return started;
}

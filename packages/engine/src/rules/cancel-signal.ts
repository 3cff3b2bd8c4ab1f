/**
 * The signal that notifies a handler of a cancellation. A Holdfast SDK handler receives the signal only once, unless the
 * handler ignores the cancellation and continues its work.
 *
 * Restate's SDKs throw on every cancel signal, so a second signal would interrupt a cleanup. However, a Restate handler may
 * also be waiting for a second signal, and the server cannot distinguish the two cases. The state machine therefore holds
 * back a repeated cancellation until delivering it can no longer interrupt a cleanup.
 */
import { CANCEL_SIGNAL, completionIdOf, decodeMessage, isCommandType, MessageType } from "@holdfast/protocol";

import { CLEAN_UP_MS } from "../limits.ts";
import type { Invocation, JournalEntry } from "../rows.ts";
import type { Fold } from "./fold.ts";
import { notify } from "./journal.ts";

const CAUSE = "cancel";

export function deliverCancel(fold: Fold, row: Invocation): void {
  row.cancelledInAttempt = row.attempt;
  notify(fold, row, { type: MessageType.Signal, index: CANCEL_SIGNAL, result: { kind: "void" } }, CAUSE);
}

export function isCancel({ type, cause }: JournalEntry): boolean {
  return type === MessageType.Signal && cause === CAUSE;
}

/**
 * Returns true if the invocation is running or suspended, was cancelled at least `CLEAN_UP_MS` ago, and has no step or call
 * in flight that could be part of its cleanup.
 */
export function hasGoneOn(fold: Fold, row: Invocation): boolean {
  const { tables, at } = fold;
  if (row.status !== "suspended" && row.status !== "running") return false;
  const cancel = tables.journal(row).findLast(isCancel);
  if (cancel === undefined || at - cancel.at < CLEAN_UP_MS) return false;
  // Consider only operations started after the cancel, because the operations that it interrupted may remain open.
  const begun = begunSinceCancel(fold, row);
  return [...row.open].every(([id, { kind }]) => !begun.has(id) || (kind !== "run" && kind !== "call"));
}

export function holdCancel(fold: Fold, row: Invocation): void {
  row.settledSignals.add(CANCEL_SIGNAL);
  releaseCancel(fold, row);
}

export function holdsCancel(row: Readonly<Invocation>): boolean {
  return row.settledSignals.has(CANCEL_SIGNAL);
}

/**
 * Delivers a cancellation that was held back. This happens only if the invocation is suspended and is not waiting for any
 * operation that it may have started after the previous cancellation.
 */
export function releaseCancel(fold: Fold, row: Invocation): void {
  const { awaiting } = row;
  if (!holdsCancel(row) || row.status !== "suspended" || awaiting === undefined) return;
  // Keep holding back the cancellation if the handler is waiting for a signal, because the journal does not record when that
  // wait started.
  if (awaiting.namedSignals.length > 0 || awaiting.signals.some((index) => index !== CANCEL_SIGNAL)) return;
  const begun = begunSinceCancel(fold, row);
  if (awaiting.completions.some((completionId) => begun.has(completionId))) return;
  row.settledSignals.delete(CANCEL_SIGNAL);
  deliverCancel(fold, row);
}

/** Returns the completion ids of the commands issued after the last cancel. */
function begunSinceCancel({ tables }: Fold, row: Invocation): ReadonlySet<number | undefined> {
  const begun = new Set<number | undefined>();
  for (const { type, body } of tables.journal(row).toReversed()) {
    if (type !== MessageType.Signal && !isCommandType(type)) continue;
    const message = decodeMessage(type, body);
    if (message.type !== MessageType.Signal) begun.add(completionIdOf(message));
    else if (message.index === CANCEL_SIGNAL) break;
  }
  return begun;
}

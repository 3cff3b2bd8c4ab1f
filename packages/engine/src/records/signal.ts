/** Delivers signals: awakeable outcomes, named signals, and cancellations, which use signal index 1. */
import {
  CANCEL_SIGNAL_INDEX,
  FIRST_AWAKEABLE_INDEX,
  MessageType,
  type Result,
  type SignalNotification,
} from "@holdfast/protocol";

import type { ApplyOutcome } from "../effect.ts";
import type { Invocation } from "../rows.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { rejectCompleted, rejectNoSuchCall, rejectRecord, NO_OP_RESULT } from "../rules/core/rejections.ts";
import { journalLimits, mayJournalBeFull } from "../rules/journal/journal-limits.ts";
import { appendNotification, markSignalInRow } from "../rules/journal/journal.ts";
import { keepLateSignal } from "../rules/journal/late-signals.ts";
import {
  currentRestartOrSelf,
  findSuccessorRestartId,
  inFlightContinuation,
  lastAwakeableOwner,
  newestContinuation,
} from "../rules/restarts/restart-chain.ts";
import { cancelInvocation } from "./cancel-kill.ts";

export type SignalAddress = {
  readonly id: string;
  readonly index: number | undefined;
  readonly name: string | undefined;
  readonly isFromHandler?: true;
};

/** Delivers a signal. An awakeable can be settled only once, so a second outcome changes nothing. */
export function sendSignal(
  context: ApplyContext,
  to: SignalAddress,
  result: Result,
  cause: string,
): ApplyOutcome {
  // Records cannot represent index 0, so it is always rejected.
  if (to.index === 0 || (to.index === undefined && to.name === undefined))
    return rejectRecord("awakeable-id-invalid", "A signal requires a name or an index of at least 1");
  const known = context.tables.invocations.get(to.id);
  if (known === undefined) return rejectNoSuchCall(to.id);
  if (to.index === CANCEL_SIGNAL_INDEX) return cancelInvocation(context, to.id, cause);
  if (known.status === "completed") {
    const successor =
      to.index === undefined
        ? inFlightContinuation(context.tables, known)
        : currentRestartOrSelf(context.tables, known, to.index);
    return successor === undefined
      ? signalCompleted(context, known, to, result, cause)
      : sendSignal(context, { ...to, id: successor.id }, result, cause);
  }
  // Check for a duplicate before checking the journal limit, so that a retried request succeeds even if the journal is now
  // full.
  if (to.index !== undefined && known.settledSignals.has(to.index)) return NO_OP_RESULT;
  const full = rejectFullJournal(context, known);
  if (full !== undefined) return full;
  const row = context.tables.invocations.edit(to.id);
  deliver(context, row, toNotification(context, row, to, result), cause);
  return { ok: true };
}

/**
 * The newest failure of a chain of restarts keeps the signal for its repair. A client's named signal is not kept, because the
 * client sees the error, and sends it again.
 */
function signalCompleted(
  context: ApplyContext,
  known: Readonly<Invocation>,
  to: SignalAddress,
  result: Result,
  cause: string,
): ApplyOutcome {
  const { tables } = context;
  const isWanted = to.index === undefined ? to.isFromHandler === true : to.index >= FIRST_AWAKEABLE_INDEX;
  if (!isWanted || !tables.hasBehavior("lateSignals")) return rejectCompleted(to.id);
  const failure =
    to.index === undefined ? newestContinuation(tables, known) : lastAwakeableOwner(tables, known, to.index);
  const isKept =
    findSuccessorRestartId(tables, failure) === undefined &&
    keepLateSignal(context, failure, toNotification(context, failure, to, result), cause);
  return isKept ? { ok: true, detail: { isLate: true } } : rejectCompleted(to.id);
}

function toNotification(
  context: ApplyContext,
  row: Readonly<Invocation>,
  { index, name: signalName = "" }: SignalAddress,
  result: Result,
): SignalNotification {
  if (index !== undefined) return { type: MessageType.Signal, index, result };
  const signal = { type: MessageType.Signal, signalName, result } as const;
  return sendsSignalsToNewest(context, row) ? { ...signal, toNewest: true } : signal;
}

function sendsSignalsToNewest({ tables }: ApplyContext, { deployment }: Readonly<Invocation>): boolean {
  return deployment !== undefined && tables.deployments.get(deployment)?.manifest.signalsToNewest === true;
}

/**
 * Rejects a signal if the journal is full. Without this limit, anyone who knows the invocation id could grow the journal
 * indefinitely. The handler's own entries are checked when they are recorded.
 */
function rejectFullJournal(context: ApplyContext, row: Readonly<Invocation>): ApplyOutcome | undefined {
  if (!mayJournalBeFull(context.tables.settings, row)) return undefined;
  const { journalEntriesMax, journalBytesMax } = context.tables.settings;
  const { entries, bytes } = journalLimits(context.tables.settings, row);
  if (row.journalLength < entries && row.journalBytes < bytes) return undefined;
  return rejectRecord(
    "limit-exceeded",
    `The journal of ${row.id} is full (${row.journalLength} entries, ${row.journalBytes} bytes); the limit journalEntriesMax is ${journalEntriesMax}, journalBytesMax is ${journalBytesMax}`,
  );
}

function deliver(context: ApplyContext, row: Invocation, signal: SignalNotification, cause: string): void {
  markSignalInRow(row, signal);
  appendNotification(context, row, signal, cause);
}

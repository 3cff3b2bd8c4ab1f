/** Delivers signals: awakeable outcomes, named signals, and cancellations, which use signal index 1. */
import { CANCEL_SIGNAL, MessageType, type Result, type SignalNotification } from "@holdfast/protocol";

import type { Outcome } from "../effect.ts";
import type { Invocation } from "../rows.ts";
import type { Fold } from "../rules/fold.ts";
import { heirOf } from "../rules/identity.ts";
import { limitsOf, mayBeFull } from "../rules/journal-limits.ts";
import { notify, noteSignal } from "../rules/journal.ts";
import { notFound, hasCompleted } from "../rules/refusals.ts";
import { cancelInvocation } from "./cancel.ts";

export type SignalAddress = {
  readonly id: string;
  readonly index: number | undefined;
  readonly name: string | undefined;
};

/** Delivers a signal. An awakeable can be settled only once, so a second outcome changes nothing. */
export function sendSignal(fold: Fold, to: SignalAddress, result: Result, cause: string): Outcome {
  // Records cannot represent index 0, so it is always rejected.
  if (to.index === 0 || (to.index === undefined && to.name === undefined))
    return {
      ok: false,
      code: "awakeable-id-invalid",
      message: "A signal requires a name or an index of at least 1",
    };
  const known = fold.tables.invocations.get(to.id);
  if (known === undefined) return notFound(to.id);
  if (to.index === CANCEL_SIGNAL) return cancelInvocation(fold, to.id, cause);
  if (known.status === "completed") {
    const heir = heirOf(fold.tables, known);
    return heir === undefined ? hasCompleted(to.id) : sendSignal(fold, { ...to, id: heir.id }, result, cause);
  }
  // Check for a duplicate before checking the journal limit, so that a retried request succeeds even if the journal is now
  // full.
  if (to.index !== undefined && known.settledSignals.has(to.index))
    return { ok: true, detail: { unchanged: true } };
  const full = refuseFullJournal(fold, known);
  if (full !== undefined) return full;
  const row = fold.tables.invocations.edit(to.id);
  if (to.index !== undefined) {
    deliver(fold, row, { type: MessageType.Signal, index: to.index, result }, cause);
  } else if (to.name !== undefined) {
    const signal = { type: MessageType.Signal, signalName: to.name, result } as const;
    deliver(fold, row, sendsSignalsToNewest(fold, row) ? { ...signal, toNewest: true } : signal, cause);
  }
  return { ok: true };
}

function sendsSignalsToNewest({ tables }: Fold, { deployment }: Invocation): boolean {
  return deployment !== undefined && tables.deployments.get(deployment)?.manifest.signalsToNewest === true;
}

/**
 * Rejects a signal if the journal is full. Without this limit, anyone who knows the invocation id could grow the journal
 * indefinitely. The handler's own entries are checked when they are recorded.
 */
function refuseFullJournal(fold: Fold, row: Readonly<Invocation>): Outcome | undefined {
  if (!mayBeFull(fold.tables.settings, row)) return undefined;
  const { journalEntriesMax, journalBytesMax } = fold.tables.settings;
  const { entries, bytes } = limitsOf(fold.tables.settings, row);
  if (row.journalLength < entries && row.journalBytes < bytes) return undefined;
  return {
    ok: false,
    code: "limit-exceeded",
    message: `The journal of ${row.id} is full (${row.journalLength} entries, ${row.journalBytes} bytes); the limit journalEntriesMax is ${journalEntriesMax}, journalBytesMax is ${journalBytesMax}`,
  };
}

function deliver(fold: Fold, row: Invocation, signal: SignalNotification, cause: string): void {
  noteSignal(row, signal);
  notify(fold, row, signal, cause);
}

/**
 * Passes the signals and awakeable results that an aborted restart accepted on to the next restart. That restart copies the
 * journal of the original, which does not contain them.
 */
import { decodeMessage, MessageType, type SignalNotification } from "@holdfast/protocol";

import type { Invocation, JournalEntry } from "../rows.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { isCancelSignal } from "../rules/journal/cancel-signal.ts";
import { isAbortedRestart, latestRestartId } from "../rules/restarts/restart-chain.ts";
import { sendSignal } from "./signal.ts";

export function isUserSignal(entry: JournalEntry): boolean {
  return entry.type === MessageType.Signal && !isCancelSignal(entry);
}

/** Call before `row` is recorded as the latest restart of `original`. */
export function inheritSignals(
  context: ApplyContext,
  original: Readonly<Invocation>,
  row: Readonly<Invocation>,
): void {
  const { tables } = context;
  const aborted = tables.invocations.get(latestRestartId(original) ?? "");
  if (aborted === undefined || !isAbortedRestart(aborted) || row.inherited?.takesSignals !== true) return;
  for (let at = aborted.extras?.ownSignalsFrom ?? Infinity; at < aborted.journalLength;) {
    const { first, entries } = tables.journalPart(aborted, at);
    for (const { type, body, cause } of entries.slice(at - first).filter(isUserSignal)) {
      const { index, signalName: name, result } = decodeMessage(type, body) as SignalNotification;
      // The aborted restart never ran, so all of its awakeable results were sent to old IDs.
      if (row.inherited.closedAwakeables?.includes(index ?? 0) === true) continue;
      sendSignal(context, { id: row.id, index, name }, result, cause);
    }
    at = first + entries.length;
  }
}

/**
 * Keeps the signals and awakeable results that reach a failure before it is restarted. They are appended to its journal, so they
 * are stored, redacted and removed with it. A restart copies one only if the operator has confirmed it.
 */
import { encodeMessage, type SignalNotification } from "@holdfast/protocol";

import type { Invocation } from "../../rows.ts";
import type { ApplyContext } from "../core/apply-context.ts";
import { setLateSignals } from "../core/late-signal-fields.ts";
import { forceAddEntry } from "./journal.ts";

/** The limits of one failure. Anyone who knows its ID can send it signals. */
const LATE_SIGNALS_MAX = 100;
const LATE_SIGNAL_BYTES_MAX = 4 * 2 ** 20;

/** Returns true if the row has changed. The first result of an awakeable stands, as it does in flight. */
export function keepLateSignal(
  { tables, at }: ApplyContext,
  known: Readonly<Invocation>,
  signal: SignalNotification,
  cause: string,
): boolean {
  const { lateSignalsFrom, lateSignals: kept = { count: 0, bytes: 0, indexes: [] } } = known.extras ?? {};
  const { index } = signal;
  const isDuplicate =
    index !== undefined && (known.settledSignals.has(index) || kept.indexes.includes(index));
  // After a gap, a later signal would overtake the one that is missing.
  if (lateSignalsFrom === undefined || isDuplicate || kept.isIncomplete === true) return false;
  const row = tables.invocations.edit(known.id);
  const body = encodeMessage(signal);
  const [count, bytes] = [kept.count + 1, kept.bytes + body.length];
  if (count > LATE_SIGNALS_MAX || bytes > LATE_SIGNAL_BYTES_MAX) {
    setLateSignals(row, { ...kept, isIncomplete: true });
    return true;
  }
  const indexes = index === undefined ? kept.indexes : [...kept.indexes, index];
  setLateSignals(row, { count, bytes, indexes });
  forceAddEntry(row, { type: signal.type, body, at, attempt: row.attempt, deployment: "", cause });
  return true;
}

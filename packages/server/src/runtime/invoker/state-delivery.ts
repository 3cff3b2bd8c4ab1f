/** Decides whether an attempt receives a large state whole, fetches it from a snapshot, or reads it lazily. */

import type { JournalEntry, StateSnapshot } from "@holdfast/engine";
import { decodeMessage, FIELDS_MAX, MessageType, type StartMessage } from "@holdfast/protocol";

import { type DeploymentLink, stateFitsInMessage } from "./transport.ts";

/** The entry itself, its key and its value. */
export const FIELDS_PER_ENTRY = 3;
/** The number of fields that state may take in one message. The remainder is for the message's other fields. */
export const STATE_FIELDS_MAX: number = FIELDS_MAX - 1024;

export function entriesFitInMessage(
  { bytes, entryCount }: Pick<StateSnapshot, "bytes" | "entryCount">,
  messageBytesMax: number,
): boolean {
  return stateFitsInMessage(bytes, messageBytesMax) && entryCount * FIELDS_PER_ENTRY <= STATE_FIELDS_MAX;
}

export function withWholeState(start: StartMessage, snapshot: StateSnapshot | undefined): StartMessage {
  return snapshot === undefined ? start : { ...start, state: snapshot.entries(), partialState: false };
}

/**
 * Returns the arguments for `DeploymentLink.open`.
 *
 * A lost attempt may have started steps that it did not record, and the next attempt must give them the same idempotency keys.
 * It must therefore use the same kind of read, because only a lazy read takes a completion ID. It must also not wait for a value
 * that the lost attempt had cached, because another branch could overtake it.
 */
export function planStateDelivery(
  { servesState, messageBytesMax }: Pick<DeploymentLink, "servesState" | "messageBytesMax">,
  start: StartMessage,
  journal: readonly JournalEntry[],
  snapshot: StateSnapshot | undefined,
): readonly [start: StartMessage, snapshot?: StateSnapshot] {
  if (snapshot === undefined || servesState !== true) return [withWholeState(start, snapshot)];
  const hasLostAttempt = (start.lostEntries ?? 0) > 0;
  if (messageBytesMax === undefined || entriesFitInMessage(snapshot, messageBytesMax))
    return hasLostAttempt ? [withWholeState(start, snapshot)] : [start, snapshot];
  // This applies to every attempt, because any attempt can be lost.
  if (journal.some(isLazyRead)) return [start];
  if (!hasLostAttempt) return [start, snapshot];
  return [{ ...start, state: usedEntries(journal, snapshot, messageBytesMax) }, snapshot];
}

function isLazyRead({ type }: JournalEntry): boolean {
  return type === MessageType.GetLazyState || type === MessageType.GetLazyStateKeys;
}

/** Returns the current values of the entries that the journal has read or written, as many as fit in a message. */
function usedEntries(
  journal: readonly JournalEntry[],
  snapshot: StateSnapshot,
  messageBytesMax: number,
): StartMessage["state"] {
  const entries = new Map<string, Uint8Array>();
  let bytes = 0;
  for (const { type, body } of journal.toReversed()) {
    if (type !== MessageType.GetEagerState && type !== MessageType.SetState) continue;
    const { key } = decodeMessage(type, body) as { readonly key: string };
    const value = snapshot.get(key);
    if (value === undefined || entries.has(key)) continue;
    const grown = { bytes: bytes + Buffer.byteLength(key) + value.length, entryCount: entries.size + 1 };
    if (!entriesFitInMessage(grown, messageBytesMax)) continue;
    entries.set(key, value);
    bytes = grown.bytes;
  }
  return [...entries];
}

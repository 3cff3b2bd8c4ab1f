/**
 * Models the limits on journal size (docs/errors.md#journal-too-long). While a step is in flight, the journal may exceed a
 * limit by a margin. For an invocation that was cancelled or is undoing its steps, the limit is raised to 2 × (limit +
 * margin).
 */

import { isUndoStep, MessageType, type JournalMessage } from "@holdfast/protocol";

import { bytesOf, pendingCommands } from "./journal.ts";
import type { ModelInvocation, ModelState } from "./model-state.ts";

const MARGIN_ENTRIES = 1_000;
const MARGIN_BYTES = 64 * 1024 * 1024;

export function hasOpenStep(invocation: ModelInvocation): boolean {
  return [...pendingCommands(invocation).values()].some(({ type }) => type === MessageType.Run);
}

/** Returns the remaining capacity, which is negative if a limit is exceeded. `next` is the command to be added. */
export function remainingCapacity(
  { settings }: ModelState,
  invocation: ModelInvocation,
  { next, hasMargin = false }: { readonly next?: JournalMessage; readonly hasMargin?: boolean } = {},
): { readonly entries: number; readonly bytes: number } {
  const isUndoing = [...pendingCommands(invocation).values(), next].some(
    (command) => command?.type === MessageType.Run && isUndoStep(command),
  );
  const isEnding =
    invocation.ending !== undefined ||
    next?.type === MessageType.EndCalls ||
    (next?.type === MessageType.CancelCalls && next.call === 0);
  const allowed = (max: number, margin: number): number =>
    (isUndoing || isEnding || invocation.cancel !== "none" ? 2 * (max + margin) : max) +
    (hasMargin ? margin : 0);
  return {
    entries: allowed(settings.journalEntriesMax, MARGIN_ENTRIES) - invocation.journal.length,
    bytes: allowed(settings.journalBytesMax, MARGIN_BYTES) - bytesOf(invocation.journal),
  };
}

export function isOverfull(state: ModelState, invocation: ModelInvocation): boolean {
  const { entries, bytes } = remainingCapacity(state, invocation);
  return entries < 0 || bytes < 0;
}

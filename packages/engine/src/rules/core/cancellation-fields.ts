/** Records what can cancel an invocation, and when and why it was cancelled. */
import type { CancelReason } from "@holdfast/protocol";

import type { CancelOnFilter } from "../../cancel-on-key.ts";
import type { Invocation } from "../../rows.ts";
import { setExtras } from "./apply-context.ts";

export function setCancelOnFilter(row: Invocation, cancelKey: CancelOnFilter): void {
  setExtras(row, { cancelKey });
}

export function setCancelReason(row: Invocation, cancelReason: CancelReason | undefined): void {
  setExtras(row, { cancelReason });
}

export function markCancelRequested(row: Invocation): void {
  setExtras(row, { isCancelRequested: true });
}

export function markPastDeadline(row: Invocation): void {
  setExtras(row, { isPastDeadline: true });
}

export function setCancelSignalTime(row: Invocation, cancelledAt: number): void {
  setExtras(row, { cancelledAt });
}

export function incrementCancelSignals(row: Invocation): void {
  setExtras(row, { cancels: (row.extras?.cancels ?? 0) + 1 });
}

/** Call when the invocation completes. The reason of the cancellation is kept. */
export function clearCancelSignals(row: Invocation): void {
  if ((row.extras?.cancelledAt ?? row.extras?.cancels) !== undefined)
    setExtras(row, { cancelledAt: undefined, cancels: undefined });
}

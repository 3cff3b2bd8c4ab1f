/** Reports the cancellation of an invocation that has already failed. */
import type { ApplyOutcome } from "@holdfast/engine";
import { HoldfastError } from "@holdfast/protocol";

/** The requester must learn that the invocation had already failed, although its cancellation is recorded. */
export function throwIfCancelWasLate(invocationId: string, outcome: ApplyOutcome, isPreview = false): void {
  if (!outcome.ok || outcome.detail?.hadFailed !== true) return;
  const message = `The invocation ${invocationId} has completed with a failure`;
  const hint = isPreview
    ? "Nothing was changed. To make bulk restarts skip it, cancel it individually."
    : "The cancellation was recorded, so bulk restarts skip it. No cleanup runs.";
  throw new HoldfastError("invocation-completed", { invocationId }, { message, hint });
}

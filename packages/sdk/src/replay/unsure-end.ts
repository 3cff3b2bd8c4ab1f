/**
 * Marks the failure of a step that timed out: its function may have done any part of its work. Such a step is undone like an
 * interrupted one.
 */
import type { Failure, NotificationResult } from "@holdfast/protocol";

const UNSURE = "holdfast.may-have-happened";

export function markUnsure(failure: Failure): Failure {
  return { ...failure, metadata: [...(failure.metadata ?? []), [UNSURE, "true"]] };
}

/** Marks the failure of a step that had failed before. A restart then keeps its idempotency key, because a request may have arrived. */
export function markRetried(failure: Failure): Failure {
  return { ...failure, metadata: [...(failure.metadata ?? []), ["holdfast.retried", "true"]] };
}

/** True if the step failed without effect, so that there is nothing to undo. */
export function didNothing(outcome: NotificationResult | undefined): boolean {
  return outcome?.kind === "failure" && outcome.failure.metadata?.some(([key]) => key === UNSURE) !== true;
}

/** Models the longer retention of failures (docs/concepts/invocation-lifecycle.md). */

import { hasFailedPermanently } from "@holdfast/engine";
import { CANCEL_SIGNAL_INDEX, readCancelReason, MessageType } from "@holdfast/protocol";

import { findSuccessor } from "./inheritance.ts";
import type { ModelInvocation, ModelState } from "./model-state.ts";

/** Failures, the callees that their callers cancelled, and the restarts of anything but a workflow are kept for a week. */
export function isNeededForRestart(invocation: ModelInvocation): boolean {
  const { source, target, result, cancelReason, journal } = invocation;
  if (source.kind === "restart" && target.kind !== "run") return true;
  if (result?.kind !== "failure") return false;
  if ((readCancelReason(result.failure) ?? cancelReason) === "caller") return true;
  const isCancelled = journal
    .slice(invocation.copiedEntries ?? 0)
    .some(({ message }) => message.type === MessageType.Signal && message.index === CANCEL_SIGNAL_INDEX);
  // The classification of failures depends on strings of Restate's protocol, which the model does not duplicate.
  const extras = cancelReason === undefined ? undefined : { cancelReason };
  return hasFailedPermanently({ result, cancelledInAttempt: Number(isCancelled), extras });
}

/** Returns true if a failure is kept only until its key is used again. */
export function hasReleasedKey(state: ModelState, invocation: ModelInvocation): boolean {
  return invocation.isKeyReleased === true && findSuccessor(state, invocation) === undefined;
}

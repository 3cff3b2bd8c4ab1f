/**
 * Models how an invocation ended (docs/reference/stopping.md#endings). Rules:
 *
 * - If the engine stops an invocation without its handler, the engine chooses the ending.
 * - Otherwise, the failure's cancel reason decides. A handler that rethrows the failure of a stopped callee is cancelled too.
 * - A handler that receives a cancellation and throws an unrelated error is still stopped, but its cleanup has failed.
 * - A cancelled singleton is replaced if a newer call has replaced its work.
 */

import {
  FAILED_UNDOS_KEY,
  MessageType,
  readCancelReason,
  type CancelReason,
  type Failure,
  type InvocationEnding,
  type Result,
  isUndoStep,
  type Command,
} from "@holdfast/protocol";

import type { ModelInvocation, ModelState } from "./model-state.ts";
import { hasNewerReplacement } from "./replacements.ts";
import { usesRestateSdk } from "./services.ts";

const ENDING_BY_REASON: Readonly<Record<CancelReason, InvocationEnding>> = {
  request: "cancelled",
  caller: "cancelled",
  callee: "cancelled",
  timeout: "timed-out",
  "callee-timeout": "timed-out",
  race: "failed",
  failure: "failed",
};

export function recordEnding(
  state: ModelState,
  invocation: ModelInvocation,
  result: Result,
  imposed: InvocationEnding | undefined,
): void {
  invocation.endedAs = "succeeded";
  if (result.kind !== "failure") return;
  let ending = imposed ?? endingOfFailure(state, invocation, result.failure);
  if (metadataOf(result.failure, FAILED_UNDOS_KEY) !== undefined) invocation.hasFailedCleanup = true;
  if (
    (ending === "failed" || readCancelReason(result.failure) === "callee-timeout") &&
    hasSeenCancel(state, invocation)
  ) {
    invocation.hasFailedCleanup = true;
    ending = endingOfCancel(invocation);
  }
  invocation.endedAs = ending === "cancelled" && hasNewerReplacement(state, invocation) ? "replaced" : ending;
}

export function endingOfCancel({ cancelReason }: ModelInvocation): InvocationEnding {
  return cancelReason === "timeout" ? "timed-out" : "cancelled";
}

/** Reduces the ending of a completed invocation to the three outcomes that schedules, streams and retention distinguish. */
export function summarizeEnding({ endedAs }: ModelInvocation): "succeeded" | "failed" | "cancelled" {
  if (endedAs === "succeeded") return endedAs;
  return endedAs === "failed" || endedAs === "timed-out" ? "failed" : "cancelled";
}

function endingOfFailure(state: ModelState, invocation: ModelInvocation, failure: Failure): InvocationEnding {
  const { cancel, cancelReason = "request" } = invocation;
  const stated = readCancelReason(failure);
  if (usesRestateSdk(invocation)) {
    if (stated !== undefined) return ENDING_BY_REASON[stated];
    if (cancelReason === "timeout") return "timed-out";
    const wrapsCancel = cancel !== "none" && (failure.code === 409 || /cancel/i.test(failure.message));
    return wrapsCancel || describesStop(failure) ? "cancelled" : "failed";
  }
  if (stated !== undefined && ENDING_BY_REASON[stated] !== "failed") return ENDING_BY_REASON[stated];
  if (stated === undefined && metadataOf(failure, "holdfast.name") === "CancelledError")
    return ENDING_BY_REASON[cancelReason];
  return comesFromStoppedCallee(state, invocation, failure) ? "cancelled" : "failed";
}

function comesFromStoppedCallee(state: ModelState, { journal }: ModelInvocation, thrown: Failure): boolean {
  if (thrown.code !== 409) return false;
  for (const { message, cause } of journal.toReversed()) {
    if (
      message.type !== MessageType.CallCompletion &&
      message.type !== MessageType.AttachInvocationCompletion
    )
      continue;
    if (message.result.kind !== "failure" || !isRethrown(message.result.failure, thrown)) continue;
    const callee = state.invocations.get(cause);
    return callee?.result?.kind === "failure"
      ? summarizeEnding(callee) === "cancelled"
      : metadataOf(message.result.failure, "holdfast.name") === undefined &&
          describesStop(message.result.failure);
  }
  return false;
}

/** The model knows only the first word of a displaced call's message. See `engineFailure`. */
function isRethrown(received: Failure, { code, message }: Failure): boolean {
  if (received.code !== code) return false;
  return (
    received.message === message ||
    (isDisplaced(received) && message.toLowerCase().startsWith(received.message))
  );
}

/** Classifies a failure whose ending is unavailable, because it comes from a Restate SDK or from a remote or removed callee. */
function describesStop(failure: Failure): boolean {
  const reason = readCancelReason(failure);
  if (reason !== undefined) return ENDING_BY_REASON[reason] === "cancelled";
  if (failure.code !== 409) return false;
  return isDisplaced(failure) || /^(cancell?ed$|killed$|superseded by |dropped: )/i.test(failure.message);
}

function isDisplaced(failure: Failure): boolean {
  const code = metadataOf(failure, "holdfast.code");
  return failure.metadata?.length === 1 && (code === "superseded" || code === "dropped");
}

/** An SDK that supports failure handlers also reports whether the cancellation preceded the end of the handler. */
function hasSeenCancel(state: ModelState, { cancel, deployment = "", journal }: ModelInvocation): boolean {
  if (cancel === "none") return false;
  const final = journal
    .map(({ message }) => message as Command)
    .find((each) =>
      each.type === MessageType.Run
        ? isUndoStep(each)
        : each.type === MessageType.Output ||
          each.type === MessageType.EndCalls ||
          (each.type === MessageType.Call && each.undoes !== undefined),
    );
  const countsCancels = state.deployments.get(deployment)?.manifest.takesFailures === true;
  return final === undefined || !countsCancels || (final.cancelsBefore ?? 0) > 0;
}

function metadataOf({ metadata }: Failure, key: string): string | undefined {
  return new Map(metadata).get(key);
}

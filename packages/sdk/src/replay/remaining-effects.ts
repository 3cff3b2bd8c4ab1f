/** Determines whether a failed invocation may have left an effect. A caller that gave the call an `undo` reports that. */
import {
  detectKillOrCancel,
  FAILED_UNDOS_KEY,
  SKIPPED_UNDO_KEY,
  STEP_OUTCOME_KEY,
  type Failure,
  type NotificationResult,
} from "@holdfast/protocol";

import type { DurableOp } from "./durable-operations.ts";
import type { StepRunner } from "./step-runner.ts";

export function mayHaveLeftEffect(failure: Failure): boolean {
  const { metadata = [] } = failure;
  // No Holdfast SDK recorded this failure, so no undo ran. The engine itself cancels only a callee that has not started.
  if (metadata.length === 0) return detectKillOrCancel(failure) !== "cancelled";
  return metadata.some(
    ([key, value]) =>
      key === FAILED_UNDOS_KEY ||
      key === SKIPPED_UNDO_KEY ||
      (key === STEP_OUTCOME_KEY && value === "unknown"),
  );
}

/** The steps and calls of an attempt that can have an effect, and have no undo. */
export class OperationsWithoutUndo {
  readonly #operations: DurableOp[] = [];

  /** True if one of them may have taken effect without returning its result to the handler. */
  get hasUnknownOutcome(): boolean {
    return this.#operations.some(isOutcomeUnknown);
  }

  /** Like `hasUnknownOutcome`, for the operations that no cancellation interrupts. */
  get hasUnknownProtectedOutcome(): boolean {
    return this.#operations.some((operation) => operation.isCleanup && isOutcomeUnknown(operation));
  }

  get pendingCalls(): readonly DurableOp[] {
    return this.#operations.filter(({ kind, callResult }) => kind === "call" && callResult === undefined);
  }

  add(operation: DurableOp): void {
    // Drop the finished operations at the end, so that a long attempt does not retain their results.
    // The array is never emptied, because V8 would free its storage and allocate it again for each step.
    const end = this.#operations.findLastIndex(isOutcomeUnknown) + 1;
    this.#operations[end] = operation;
    this.#operations.length = end + 1;
  }
}

function isOutcomeUnknown({ step, callResult, isCancelled }: DurableOp): boolean {
  const result: NotificationResult | undefined = (step as StepRunner | undefined)?.outcome ?? callResult;
  if (result === undefined) return true;
  return result.kind === "failure" ? mayHaveLeftEffect(result.failure) : isCancelled;
}

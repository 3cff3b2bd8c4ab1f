/** Converts a step's `undo` option into the steps that reverse it. */
import {
  failureHasStepOutcome,
  stepOutcomeOfFailure,
  UNDO_PREFIX,
  UNDO_TICKET_PREFIX,
  wasStepAborted,
  type NotificationResult,
} from "@holdfast/protocol";

import type { RunOptions, StepContext, UndoContext } from "../context.ts";

/**
 * The first completion id that is derived for undos. It is above any regular completion id. Each undo gets a range of ids,
 * because undoing a transaction takes several steps, and a call has two ids.
 */
export const UNDO_IDS_FROM = 1_000_000_000;
export const IDS_PER_UNDO = 10;

/** Runs one step of an undo. It starts after the executions of the step being undone have finished. */
export type UndoStepRunner = (
  name: string,
  run: (step: StepContext) => unknown,
  options: Pick<RunOptions<unknown>, "retry" | "timeout" | "stopTimeout"> & {
    readonly role: "undo" | "undo-ticket";
    readonly verifiesOutcome?: boolean;
  },
) => Promise<unknown>;

/**
 * The property key that marks an undo that runs its own steps, such as the undo of a transaction. All installed copies of
 * the SDK share this symbol.
 */
export const MULTI_STEP_UNDO_KEY: unique symbol = Symbol.for("holdfast.undo-steps");

export type StepUndo =
  | NonNullable<RunOptions<unknown>["undo"]>
  | { readonly [MULTI_STEP_UNDO_KEY]: (runStep: UndoStepRunner) => Promise<unknown> };

interface DoneStep {
  readonly name: string;
  readonly idempotencyKey: string;
  readonly outcome: NotificationResult | undefined;
}

export interface UndoableStep<Step = DoneStep> {
  readonly step: Step;
  readonly undo: StepUndo;
}

/** Returns the recorded names of the steps that undo this step. The undo of a transaction first issues a ticket. */
export function undoStepNames({ step, undo }: UndoableStep): string[] {
  const name = step.name.toWellFormed();
  return MULTI_STEP_UNDO_KEY in undo ? [UNDO_PREFIX + name, UNDO_TICKET_PREFIX + name] : [UNDO_PREFIX + name];
}

/** The failure records the decision, so that a replay makes the same one even if the options have changed. */
function skipsUndo(outcome: NotificationResult | undefined): boolean {
  return outcome?.kind === "failure" && !wasStepAborted(outcome.failure);
}

/** An older SDK did not report an unknown outcome, and may already have recorded the message of the invocation's failure. */
function isRecordedAsUnknown(outcome: NotificationResult | undefined): boolean {
  return (
    outcome?.kind === "failure" &&
    failureHasStepOutcome(outcome.failure) &&
    stepOutcomeOfFailure(outcome.failure) === "unknown"
  );
}

/**
 * Runs the undo of a step, if it is due. Returns "unknown" if the step may still be in effect, because it lacks `undoIfUnknown`.
 * Rejects if the undo fails or cannot decide. `readResult` is called once the step's function has returned.
 */
export async function undoStep(
  { step, undo }: UndoableStep,
  readResult: () => unknown,
  runStep: UndoStepRunner,
): Promise<"unknown" | undefined> {
  if (skipsUndo(step.outcome)) return isRecordedAsUnknown(step.outcome) ? "unknown" : undefined;
  const stepKey = step.idempotencyKey;
  const runWithKey: UndoStepRunner = (name, run, options) =>
    runStep(name, (execution) => run(Object.assign(execution, { stepKey })), options);
  await runUndo(step, undo, readResult, runWithKey);
  return undefined;
}

function runUndo(
  step: DoneStep,
  undo: StepUndo,
  readResult: () => unknown,
  runStep: UndoStepRunner,
): Promise<unknown> {
  if (MULTI_STEP_UNDO_KEY in undo) return undo[MULTI_STEP_UNDO_KEY](runStep);
  const { run: reverse, ...options } = typeof undo === "function" ? { run: undo } : undo;
  const run = (execution: StepContext): unknown => {
    // The step's failure can arrive after its undo was issued. A successful undo must mean that no effect is left.
    if (skipsUndo(step.outcome) && !isRecordedAsUnknown(step.outcome)) return undefined;
    return reverse(readResult(), execution as UndoContext);
  };
  return runStep(UNDO_PREFIX + step.name, run, { ...options, role: "undo" });
}

/** Converts a step's `undo` option into the steps that reverse it. */
import {
  failureHasStepOutcome,
  stepOutcomeOfFailure,
  UNDO_PREFIX,
  UNDO_TICKET_PREFIX,
  wasStepAborted,
  type NotificationResult,
} from "@holdfast/protocol";

import type { RunOptions, StepContext, Undo } from "../context.ts";
import { asTerminalError } from "../errors.ts";
import type { ValuePlace } from "./environment.ts";
import type { SessionSerde } from "./session-codec.ts";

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
  readonly location: ValuePlace;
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
function isUnknown(outcome: NotificationResult | undefined): boolean {
  return (
    outcome?.kind === "failure" &&
    failureHasStepOutcome(outcome.failure) &&
    stepOutcomeOfFailure(outcome.failure) === "unknown"
  );
}

/**
 * Undoes steps in reverse order. `failed` has one message for each step whose undo function threw a TerminalError. `skipped` names
 * the steps that may have taken effect, and are not undone because they lack `undoIfUnknown`.
 */
export async function undoAllSteps<Step extends DoneStep>(
  undoables: ReadonlyArray<UndoableStep<Step>>,
  values: SessionSerde,
  runStep: (step: Step, ...args: Parameters<UndoStepRunner>) => Promise<unknown>,
): Promise<{ readonly failed: readonly string[]; readonly skipped: readonly string[] }> {
  const [failed, skipped]: [string[], string[]] = [[], []];
  for (const { step, undo } of undoables.toReversed()) {
    if (skipsUndo(step.outcome)) {
      if (isUnknown(step.outcome)) skipped.push(step.name);
      continue;
    }
    try {
      await runUndo(step, undo, values, (...args) => runStep(step, ...args));
    } catch (error) {
      const outcome = asTerminalError(error);
      if (outcome === undefined) throw error;
      failed.push(`${step.name}: ${outcome.message}`);
    }
  }
  return { failed, skipped: skipped.toReversed() };
}

function runUndo(
  step: DoneStep,
  undo: StepUndo,
  values: SessionSerde,
  runStep: UndoStepRunner,
): Promise<unknown> {
  if (MULTI_STEP_UNDO_KEY in undo) return undo[MULTI_STEP_UNDO_KEY](runStep);
  const { run: take, ...options } = typeof undo === "function" ? { run: undo } : undo;
  const run = (execution: StepContext): unknown => {
    const { outcome } = step;
    // The step's failure can arrive after its undo was issued. A successful undo must mean that no effect is left.
    if (skipsUndo(outcome) && !isUnknown(outcome)) return undefined;
    const result =
      outcome === undefined || outcome.kind === "failure" ? undefined : values.reader(step.location)(outcome);
    return (take as Undo<unknown>)(result, execution);
  };
  return runStep(UNDO_PREFIX + step.name, run, { ...options, role: "undo" });
}

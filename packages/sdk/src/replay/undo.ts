/** Converts a step's `undo` option into the steps that reverse it. */
import { UNDO_PREFIX, type NotificationResult } from "@holdfast/protocol";

import type { RunOptions, StepContext, Undo } from "../context.ts";
import { terminalErrorOf } from "../errors.ts";
import type { ValuePlace } from "./environment.ts";
import { didNothing } from "./failure.ts";
import type { StoredValues } from "./stored-values.ts";

/** Runs one step of an undo. It starts after the executions of the step being undone have finished. */
export type RunUndoStep = (
  name: string,
  run: (step: StepContext) => unknown,
  options: RunOptions<unknown> & { readonly asksAfterTimeout?: boolean },
) => Promise<unknown>;

/**
 * The property key that marks an undo that runs its own steps, such as the undo of a transaction. All installed copies of
 * the SDK share this symbol.
 */
export const OWN_STEPS: unique symbol = Symbol.for("holdfast.undo-steps");

/** The name prefix of the step that issues a ticket for the undo of a transaction. */
export const UNDO_TICKET_PREFIX = `${UNDO_PREFIX}ticket: `;

export type StepUndo =
  | NonNullable<RunOptions<unknown>["undo"]>
  | { readonly [OWN_STEPS]: (runStep: RunUndoStep) => Promise<unknown> };

interface DoneStep {
  readonly name: string;
  readonly place: ValuePlace;
  readonly outcome: NotificationResult | undefined;
}

/** A step that is undone when the invocation fails. */
export interface Undoable<Step = DoneStep> {
  readonly step: Step;
  readonly undo: StepUndo;
}

/** Returns the recorded names of the steps that undo this step. The undo of a transaction first issues a ticket. */
export function undoNamesOf({ step, undo }: Undoable): string[] {
  const name = step.name.toWellFormed();
  return OWN_STEPS in undo ? [UNDO_PREFIX + name, UNDO_TICKET_PREFIX + name] : [UNDO_PREFIX + name];
}

/** Undoes steps in reverse order. Resolves with one message for each step whose undo function threw a TerminalError. */
export async function undoAll<Step extends DoneStep>(
  undoables: ReadonlyArray<Undoable<Step>>,
  values: StoredValues,
  runStep: (step: Step, ...args: Parameters<RunUndoStep>) => Promise<unknown>,
): Promise<string[]> {
  const notUndone: string[] = [];
  for (const { step, undo } of undoables.toReversed()) {
    if (didNothing(step.outcome)) continue;
    try {
      await runUndo(step, undo, values, (...args) => runStep(step, ...args));
    } catch (error) {
      const outcome = terminalErrorOf(error);
      if (outcome === undefined) throw error;
      notUndone.push(`${step.name}: ${outcome.message}`);
    }
  }
  return notUndone;
}

function runUndo(
  step: DoneStep,
  undo: StepUndo,
  values: StoredValues,
  runStep: RunUndoStep,
): Promise<unknown> {
  if (OWN_STEPS in undo) return undo[OWN_STEPS](runStep);
  const { run: take, ...options } = typeof undo === "function" ? { run: undo } : undo;
  const run = (execution: StepContext): unknown => {
    const { outcome } = step;
    if (didNothing(outcome)) return undefined; // The step function has finished in the meantime, and its failure was recorded.
    const result =
      outcome === undefined || outcome.kind === "failure" ? undefined : values.reader(step.place)(outcome);
    return (take as Undo<unknown>)(result, execution);
  };
  return runStep(UNDO_PREFIX + step.name, run, options);
}

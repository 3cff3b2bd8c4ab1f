/** The states of a step, and the data from which a session creates one. */
import type { StepContext } from "../context.ts";
import type { CapturedContext } from "./async-contexts.ts";
import type { ValuePlace } from "./environment.ts";
import type { StepOptions } from "./step-options.ts";

/**
 * - held: The replay is not over.
 * - waiting: An earlier execution must finish first.
 * - put off: The attempt is draining, so the next attempt executes the step.
 * - failed: The step's error ends the attempt, after other running steps have had time to finish.
 * - proposed: The result has been sent but not yet recorded.
 */
export type StepState =
  | "held"
  | "waiting"
  | "running"
  | "put off"
  | "backing off"
  | "failed"
  | "proposed"
  | "dropped";

export interface StepDefinition<Step> {
  readonly run: (step: StepContext) => unknown;
  readonly options: StepOptions | undefined;
  readonly place: ValuePlace;
  readonly completionId: number;
  readonly commandIndex: number;
  /** The value of `Receipts.position` when the handler started the step. */
  readonly receivedPosition: number;
  readonly undoIfUnknown: boolean;
  /** The caller's asynchronous context, if the function may be called after `ctx.run` returns. */
  readonly context: CapturedContext | undefined;
  /** For an undo, the step that it undoes. That step's executions must finish first. */
  readonly undoes: Step | undefined;
}

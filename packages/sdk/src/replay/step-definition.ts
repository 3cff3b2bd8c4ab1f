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
  /** The step's idempotency key, if it is not derived from the invocation id. */
  readonly keptKey: string | undefined;
  readonly commandIndex: number;
  readonly failures: number;
  /**
   * True if the step has an undo function, its command is already in the journal, and `start.retryCount` is positive. That
   * count excludes lost attempts, and is reset by a new command, a suspension or an operator's resume.
   */
  readonly mayNeedUndo: boolean;
  /** The remainder of a backoff that started in an earlier attempt. */
  readonly delayMs: number;
  /** The caller's asynchronous context, if the function may be called after `ctx.run` returns. */
  readonly context: CapturedContext | undefined;
  /** For an undo, the step that it undoes. That step's executions must finish first. */
  readonly undoes: Step | undefined;
}

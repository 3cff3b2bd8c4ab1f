/** Defines how the code that starts a step can control its retries, timeouts and undo. */
import type { RunOptions } from "../context.ts";
import type { StepUndo } from "./undo.ts";

export type StepOptions = Pick<RunOptions<unknown>, "retry" | "timeout" | "stopTimeout"> & {
  readonly undo?: StepUndo;
  /** If the last of the `attempts` times out, calls the function once more, without a timeout, to determine the outcome. */
  readonly asksAfterTimeout?: boolean;
};

/** Marks an error that ends the attempt regardless of the step's `retry`, because the step must not fail permanently yet. */
export const ENDS_ATTEMPT = Symbol.for("holdfast.ends-attempt");

/** Defines how the code that starts a step can control its retries, timeouts and undo. */
import type { StepRole } from "@holdfast/protocol";

import type { RunOptions } from "../context.ts";
import type { ValuePlace } from "./environment.ts";
import type { ResultReader } from "./operations.ts";
import type { StepUndo } from "./undo.ts";

export type StepOptions = Pick<RunOptions<unknown>, "retry" | "timeout" | "stopTimeout" | "undoIfUnknown"> & {
  readonly undo?: StepUndo;
  /** Default: "step". */
  readonly role?: StepRole;
  /**
   * The function throws a final error only if it has verified that no execution took effect. If the last of the `attempts` times
   * out, it is called once more, without a timeout, to determine the outcome.
   */
  readonly verifiesOutcome?: boolean;
  /** Replaces the reader of the step's result. */
  readonly readerOf?: (place: ValuePlace, completionId: number) => ResultReader<unknown>;
};

/** Marks an error that ends the attempt regardless of the step's `retry`, because the step must not fail permanently yet. */
export const ENDS_ATTEMPT = Symbol.for("holdfast.ends-attempt");

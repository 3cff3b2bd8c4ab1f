/**
 * Owns the phase of the handler in one attempt, and decides whether an operation may start.
 *
 * | phase       | meaning                                         | operations of the handler | those of its strict cleanup |
 * | ----------- | ----------------------------------------------- | ------------------------- | --------------------------- |
 * | `running`   |                                                 | start                     | start                       |
 * | `stopped`   | A cancellation was delivered, by the strict rule | are rejected              | start                       |
 * | `ended`     | The handler has returned or failed              | are ignored               | start until cleanup closes  |
 * | `unwinding` | Both, in either order                           | are rejected              | start until cleanup closes  |
 *
 * The rule "once" never stops a handler. It rejects single operations (`once-cancellation.ts`).
 */
import type { CancelReason, ErrorMessage } from "@holdfast/protocol";

import { CancelledError } from "../errors.ts";
import { AttemptCancellations } from "./attempt-cancellations.ts";
import type { CommandTracker } from "./command-tracker.ts";
import { DurableOp, type DurableOpKind } from "./durable-operations.ts";
import type { DurableOperationTable } from "./operation-table.ts";
import type { PendingSteps } from "./pending-steps.ts";
import type { PointsOfNoReturn } from "./points-of-no-return.ts";
import type { StrictCancellation } from "./strict-cancellation.ts";
import type { UndoStack } from "./undo-stack.ts";

type HandlerPhase = "running" | "stopped" | "ended" | "unwinding";

const TRANSITIONS: Record<"stop" | "end", Partial<Record<HandlerPhase, HandlerPhase>>> = {
  stop: { running: "stopped", ended: "unwinding" },
  end: { running: "ended", stopped: "unwinding" },
};

/** A rejected operation throws the cancellation. An ignored one never settles. Neither records a command. */
export type Admission = "start" | "reject" | "ignore";

export class HandlerLifecycle {
  /** False until the first cleanup or point of no return. Code that runs for every operation tests this before it calls `isInCleanup`. */
  mayBeInCleanup = false;
  /** Undefined until `cancellations` is first used, which most attempts never do. */
  existingCancellations: AttemptCancellations | undefined = undefined;
  #phase: HandlerPhase = "running";
  #strict: StrictCancellation | undefined = undefined;
  #isInCleanupCall = false;
  #points: PointsOfNoReturn | undefined = undefined;
  readonly #commands: CommandTracker;
  readonly #operations: DurableOperationTable;
  readonly #steps: PendingSteps;
  readonly #attempt: { readonly isOver: boolean; readonly undos: UndoStack };

  constructor(
    attempt: { readonly isOver: boolean; readonly undos: UndoStack },
    commands: CommandTracker,
    operations: DurableOperationTable,
    steps: PendingSteps,
  ) {
    this.#attempt = attempt;
    this.#commands = commands;
    this.#operations = operations;
    this.#steps = steps;
  }

  // -- queries ----------------------------------------------------------------------------------------------------------

  /** Defined if the invocation has the strict rule. */
  get strict(): StrictCancellation | undefined {
    return this.#strict;
  }

  get hasEnded(): boolean {
    return this.#phase === "ended" || this.#phase === "unwinding";
  }

  /** True during `runInCleanup`, and inside a point of no return. */
  get isInCleanup(): boolean {
    return this.#isInCleanupCall || this.#points?.isInside === true;
  }

  /** True if the strict rule rejects the calling code's new operations. */
  get isStopped(): boolean {
    return (this.#phase === "stopped" || this.#phase === "unwinding") && !this.isInCleanup;
  }

  /** True if the strict rule no longer starts the calling code's operations, but might start those of a cleanup. */
  get admitsOnlyCleanup(): boolean {
    return this.#strict !== undefined && this.#phase !== "running" && !this.isInCleanup;
  }

  /** True if a cancellation has arrived, but the handler has not received it yet. */
  get isCancelAhead(): boolean {
    return this.existingCancellations?.isQueued === true;
  }

  get isCancelDelivered(): boolean {
    return this.#commands.cancels > 0;
  }

  get isCancelled(): boolean {
    return this.isCancelAhead || this.isCancelDelivered;
  }

  get cancellations(): AttemptCancellations {
    const { undos } = this.#attempt;
    this.existingCancellations ??= new AttemptCancellations(
      this,
      this.#commands,
      this.#operations,
      this.#steps,
      undos,
    );
    return this.existingCancellations;
  }

  // -- transitions ------------------------------------------------------------------------------------------------------

  #advance(event: keyof typeof TRANSITIONS): void {
    const next = TRANSITIONS[event][this.#phase];
    if (next === undefined)
      throw new Error(`internal error: a handler that is ${this.#phase} cannot ${event}`);
    this.#phase = next;
  }

  /** Call before the handler starts. */
  useStrictRule(strict: StrictCancellation): void {
    this.#strict = strict;
    // Running steps of earlier attempts report later cancellations through this object.
    void this.cancellations;
  }

  /** Call before the first point of no return. Returns `points`. */
  usePoints(points: PointsOfNoReturn): PointsOfNoReturn {
    this.mayBeInCleanup = true;
    return (this.#points = points);
  }

  /** Treats the operations that `call` starts synchronously as cleanup. */
  runInCleanup<Value>(call: () => Value): Value {
    if (this.isInCleanup) return call();
    this.mayBeInCleanup = this.#isInCleanupCall = true;
    try {
      return call();
    } finally {
      this.#isInCleanupCall = false;
    }
  }

  /** Call when the handler has returned or thrown. */
  end(): void {
    this.#advance("end");
  }

  /** Rejects the in-flight operations, and aborts their steps and `ctx.cancelSignal`. The strict rule also stops the handler. */
  interrupt(reason: CancelReason | undefined = this.cancellations.reason): void {
    const error = new CancelledError(undefined, reason);
    const strict = this.#strict;
    if (strict?.isOpen === true && strict.error === undefined) {
      this.#advance("stop");
      strict.stop(error);
    }
    this.cancellations.abortWork(error);
  }

  /** Ends a cancelled invocation after a final failure. See `AttemptCancellations.beginEnding` for the result. */
  endAsCancelled(error: ErrorMessage): CancelledError | undefined {
    if (!this.hasEnded) this.end();
    const outcome = this.cancellations.beginEnding(error);
    if (outcome !== undefined && this.#strict !== undefined) this.interrupt();
    return outcome;
  }

  /** True if the strict rule could stop the calling code now, with a cancellation that is still queued. */
  get #canStopEarly(): boolean {
    return this.#phase === "running" && this.#strict !== undefined && !this.isInCleanup && this.isCancelAhead;
  }

  /**
   * Decides on an operation that has a command. If the next recorded command follows a cancellation, this first stops the handler:
   * the first run was stopped here, during an unrecorded wait that was shorter in this replay. The SDK's own commands start until the
   * attempt is over.
   */
  admit(isFromSdk = false): Admission {
    const isUndisturbed = this.#phase === "running" && this.existingCancellations?.isQueued !== true;
    if (!isUndisturbed && !isFromSdk) {
      if (this.#canStopEarly && (this.#commands.peek()?.cancelsBefore ?? 0) > 0) this.interrupt();
      if (this.isStopped) return "reject";
      if (this.hasEnded) return this.isInCleanup && this.#strict?.isOpen === true ? "start" : "ignore";
    }
    return this.#attempt.isOver ? "ignore" : "start";
  }

  /** Returns true if the discard with this number may be recorded. Throws if a cancellation came first. */
  admitDiscard(name: string, number: number): boolean {
    // After a pause, a replay can arrive here on results that precede an old cancellation.
    if (this.#canStopEarly && this.#attempt.undos.rejectEarly(number, this.#commands.remaining === 0))
      this.interrupt();
    const admission = this.admit();
    if (admission === "reject") this.rejectCommand(name);
    // The invocation began before its handler became strict.
    if (this.#strict === undefined && this.isCancelDelivered)
      throw new CancelledError(undefined, this.cancellations.reason);
    return admission === "start";
  }

  // -- rejections -------------------------------------------------------------------------------------------------------

  /** Throws the cancellation for a command that has no result, unless it is throttled. */
  rejectCommand(name: string): undefined {
    this.#steps.abandoned.push({ name, followsCancel: true, isOtherOperation: true });
    return this.#strict?.throwUnlessThrottled();
  }

  /** Returns a rejected operation. It uses no completion id. The invocation's failure lists `reportedName`. */
  rejectOperation<Value>(
    kind: DurableOpKind,
    name: string,
    reportedName: string | undefined,
  ): DurableOp<Value> {
    if (reportedName !== undefined)
      this.#steps.abandoned.push({
        name: reportedName,
        followsCancel: true,
        isOtherOperation: kind !== "run",
      });
    const operation = new DurableOp(kind, name, { kind: "completion", id: 0 }, () => undefined as Value);
    this.#strict?.reject(operation as DurableOp);
    return operation;
  }
}

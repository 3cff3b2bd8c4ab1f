/**
 * Manages the cancellations of one attempt: when the handler receives each one, and how the invocation ends if the handler
 * fails.
 *
 * A replay delivers notifications without waiting for promises that do not come from `ctx`, such as a library's timer. A
 * result that arrives early is kept until its command is issued. A cancellation that arrives early would interrupt a
 * different wait than it did originally. A cancellation is therefore held until the handler has reissued every command that
 * it originally issued before receiving the cancellation. The handler must also have started the same number of waits that
 * have no command, such as signal waits. That number is stored in the first command after the cancellation.
 *
 * A failure outside a step is not recorded, so a replay after a crash may fail elsewhere, or not at all. Recorded undo steps
 * and a recorded output therefore take precedence over the commands that the code issues at those positions.
 */
import {
  CANCEL_REASON_KEY,
  type CancelReason,
  type Command,
  getCompletionIds,
  type EngineMessage,
  type ErrorMessage,
  type Failure,
  isCommandType,
  isUndoStep,
  JOURNAL_MISMATCH_CODE,
  MessageType,
  type NotificationResult,
  type OutputCommand,
  readCancelReason,
} from "@holdfast/protocol";

import { CancelledError, isCausedByCancellation, type TerminalError } from "../errors.ts";
import { runAsAbortListener, safeAbortController } from "./abort-listeners.ts";
import type { CommandTracker } from "./command-tracker.ts";
import type { DurableOp } from "./durable-operations.ts";
import {
  toFailure,
  handlerAttemptError,
  isFromThrownError,
  logFailureAfterCancel,
} from "./error-conversion.ts";
import { DeliverOnceCancellation } from "./once-cancellation.ts";
import { watchAbortSignalUse } from "./once-signal-watcher.ts";
import type { DurableOperationTable } from "./operation-table.ts";
import type { PendingSteps } from "./pending-steps.ts";
import type { StrictCancellation } from "./strict-cancellation.ts";
import { IDS_PER_UNDO, UNDO_IDS_FROM, undoStepNames, type UndoableStep } from "./undo.ts";

/** The queries of `HandlerLifecycle`. */
interface Lifecycle {
  readonly strict: StrictCancellation | undefined;
  readonly hasEnded: boolean;
  readonly isCancelled: boolean;
  readonly isCancelDelivered: boolean;
}

interface Queued {
  readonly reason: CancelReason;
  /** The number of recorded commands that the handler issued before it received this cancellation. */
  commandsBefore: number;
  /**
   * The number of waits without a command that the handler started before it received this cancellation. It is 0 until a
   * later command records it.
   */
  waitsBefore: number;
  /** The number of commands that precede this cancellation in the journal. */
  readonly position: number;
  /** The completion ids of the results that follow this cancellation in the journal. */
  readonly laterResults: Set<number>;
}

/** Created on the first cancellation or the first use of `ctx.cancelSignal`, because most attempts have neither. */
export class AttemptCancellations {
  /** True if the next notification is a cancellation that is waiting for the preceding commands to be replayed. */
  isHeld = false;
  /** True if the handler has failed. The session then ends the invocation and ignores the handler. */
  isEnding = false;
  /**
   * The outcome to report once the cancellation is delivered. Set if the handler failed while the cancellation was still
   * queued.
   */
  waitingOutcome: CancelledError | undefined = undefined;
  #deliveredReason: CancelReason | undefined = undefined;
  readonly #lifecycle: Lifecycle;
  readonly #commands: CommandTracker;
  readonly #operations: DurableOperationTable;
  readonly #steps: PendingSteps;
  readonly #undos: { readonly steps: readonly UndoableStep[] };
  readonly #queued: Queued[] = [];
  /** The receipt of the last cancellation that interrupted the handler. */
  #receipt: DeliverOnceCancellation | undefined = undefined;
  /**
   * True while abort listeners are running synchronously. Used to detect listeners in runtimes without asynchronous
   * contexts.
   */
  #isAborting = false;
  #highestSkippedId = 0;
  #newest: Queued | undefined = undefined;
  #controller: AbortController | undefined = undefined;
  #reason: CancelledError | undefined = undefined;

  constructor(
    lifecycle: Lifecycle,
    commands: CommandTracker,
    operations: DurableOperationTable,
    steps: PendingSteps,
    undos: { readonly steps: readonly UndoableStep[] },
  ) {
    this.#lifecycle = lifecycle;
    this.#commands = commands;
    this.#operations = operations;
    this.#steps = steps;
    this.#undos = undos;
    steps.cancelledLater = (reason) => {
      if (steps.isClosed) this.#abortSignal(reason);
    };
  }

  // -- delivery ---------------------------------------------------------------------------------------------------------

  /** True if a cancellation is waiting to be delivered. */
  get isQueued(): boolean {
    return this.#queued.length > 0;
  }

  /** The reason of the last cancellation that was delivered, or else of the next one. */
  get reason(): CancelReason | undefined {
    return this.#deliveredReason ?? this.#queued[0]?.reason;
  }

  enqueue(reason: CancelReason = "request"): void {
    const position = this.#commands.recorded;
    this.#newest = { reason, commandsBefore: position, waitsBefore: 0, position, laterResults: new Set() };
    this.#queued.push(this.#newest);
  }

  /**
   * Call after each entry of the stored journal. A command that was in flight when the engine recorded a cancellation follows it in
   * the journal, although the handler issued the command first.
   */
  loaded(message: EngineMessage): void {
    const last = this.#queued.at(-1);
    if (last === undefined) return;
    if (!isCommandType(message.type)) {
      if ("completionId" in message) last.laterResults.add(message.completionId);
      return;
    }
    const { cancelsBefore, waitsBeforeCancel = 0, isAlongside, afterResult } = message as Command;
    const received = this.#queued[(cancelsBefore ?? 0) - 1];
    if (received !== undefined) received.waitsBefore = waitsBeforeCancel;
    if (last.commandsBefore === this.#commands.recorded - 1) {
      const wasInFlight =
        cancelsBefore === undefined
          ? isAlongside === true || (afterResult !== undefined && !last.laterResults.has(afterResult))
          : cancelsBefore < this.#queued.length;
      if (wasInFlight) last.commandsBefore += 1;
    }
  }

  /** Call when the next notification is a cancellation. Returns true if it must wait. */
  hold(): boolean {
    const { commandsBefore = 0, waitsBefore = 0 } = this.#queued[0] ?? {};
    const { replayed } = this.#commands;
    // Check the wait count only until the replay issues a later command. After that, the handler will never start the
    // missing waits.
    const lacksWaits = replayed === commandsBefore && this.#operations.waitsWithoutCommand < waitsBefore;
    this.isHeld = !this.isEnding && (replayed < commandsBefore || lacksWaits);
    return this.isHeld;
  }

  /**
   * Call when the replay is stuck. Returns true if this releases a held cancellation. This handles journals from older SDKs,
   * which could deliver a cancellation early during a replay and then mark the next command as if it had been in flight.
   */
  releases(): boolean {
    const next = this.#queued[0];
    if (!this.isHeld || next === undefined || this.#commands.replayed < next.position) return false;
    next.commandsBefore = this.#commands.replayed;
    next.waitsBefore = 0;
    return true;
  }

  /** Returns the outcome that was waiting for this delivery, if any. */
  dequeue(): CancelledError | undefined {
    const { waitingOutcome } = this;
    this.#deliveredReason = this.#queued.shift()?.reason;
    this.#commands.cancels += 1;
    this.#commands.waitsBeforeCancel = this.#operations.waitsWithoutCommand;
    this.waitingOutcome = undefined;
    return waitingOutcome;
  }

  /** Aborts the running steps and the signal. Under the rule "once", also rejects the in-flight operations. */
  abortWork(error: CancelledError): void {
    if (this.#lifecycle.strict !== undefined) {
      this.#steps.abandon(error);
      return this.#abortSignal(error);
    }
    const { turns } = this.#steps.environment;
    this.#receipt = new DeliverOnceCancellation(error, this.#operations, turns, {
      hasSignal: this.#controller !== undefined,
      beganOnOlderSdk: this.#commands.rules.beganOnOlderSdk,
    });
    this.#isAborting = true;
    this.#steps.abandon(error);
    this.#abortSignal(error);
    this.#isAborting = false;
    if (this.isEnding) this.#receipt = undefined;
  }

  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = safeAbortController(this.#steps);
      if (this.#lifecycle.strict === undefined)
        watchAbortSignalUse(this.#controller.signal, (use) => {
          // Ignore uses inside a step, because a step function does not run on replay.
          if (!this.#steps.isInside) this.#receipt?.signalUsed(use, this.#isInListener);
        });
      this.#abortSignal();
    }
    return this.#controller.signal;
  }

  #abortSignal(reason?: CancelledError): void {
    this.#reason ??= reason;
    if (this.#controller === undefined || this.#reason === undefined) return;
    this.#steps.cancelReason = this.#reason;
    runAsAbortListener(this.#steps, () => this.#controller?.abort(this.#reason));
  }

  /**
   * True if the calling code is an abort listener. Operations that a listener starts count as cleanup. They are not
   * rejected, and they leave the cancellation pending.
   */
  get #isInListener(): boolean {
    return this.#isAborting || this.#steps.environment.contexts?.abortListener() === this.#steps;
  }

  /** Rejects a new operation if a cancellation is pending. Returns true if its command must not be issued. */
  rejects(operation: DurableOp): boolean {
    return !this.#isInListener && this.#receipt?.rejects(operation, this.#commands.peek()) === true;
  }

  /**
   * If a callee's id arrives after its call was cancelled, returns the id so that the session can cancel the callee. An
   * older engine does not cancel a call that it records after the cancellation.
   */
  lateCallee({ call }: DurableOp, result: NotificationResult): string | undefined {
    if (this.#commands.rules.cancellation !== undefined) return undefined;
    // Do not cancel the callee if an undo step is next in the journal. In that case, an earlier attempt failed before it
    // reached the call, and recorded its undo steps without a cancel command.
    return result.kind === "invocation-id" && call?.isCancelled === true && !this.isUndoNext
      ? result.id
      : undefined;
  }

  // -- ending a cancelled invocation after a failure --------------------------------------------------------------------

  /**
   * Returns "final" if this failure outside a step ends the invocation. Otherwise only the attempt fails, with the returned
   * note if there is one.
   */
  classifyError(error: ErrorMessage): "final" | { readonly note: string } | undefined {
    const { start, environment, hasBegunUndo, isClosed } = this.#steps;
    if (!this.#lifecycle.isCancelled || this.isEnding || hasBegunUndo || isClosed) return undefined;
    const { code } = error;
    if (!isFromThrownError(error) && code !== JOURNAL_MISMATCH_CODE) return undefined;
    const unreached = this.#unreached();
    // Do not end the invocation in a replay check or under the test engine's `replay: "always"`. Their purpose is to report
    // code that cannot replay its journal.
    if (start.isTrial === true && unreached.length > 0) return undefined;
    if (code === JOURNAL_MISMATCH_CODE && (start.isTrial === true || environment.isWatched === true))
      return undefined;
    const { strict, hasEnded } = this.#lifecycle;
    if (strict !== undefined) {
      // `StrictCancellation` ends a stopped handler. An error that blocks a cleanup fails only the attempt.
      const isBlocked = strict.error !== undefined || (strict.isCleaningUp && !hasEnded);
      const hasReplayed = this.#commands.replayed >= (this.#queued[0]?.commandsBefore ?? 0);
      if (code !== JOURNAL_MISMATCH_CODE && hasReplayed && !isBlocked) return "final";
      return {
        note: `The invocation was cancelled, but cannot finish its cleanup. Fix the handler, or skip the cleanup: holdfast invocations kill ${start.invocationId}`,
      };
    }
    // If the handler had started its own cleanup, fail only the attempt. An operator can then restore the old code to let
    // the cleanup finish, whereas ending the invocation would skip the remaining cleanup. This does not apply if an undo
    // step or an output is recorded, because that shows that the handler already finished in an earlier attempt.
    const { replayed, recorded } = this.#commands;
    const isCleaningUp =
      replayed + unreached.length === recorded && recorded > (this.#newest?.commandsBefore ?? 0);
    if (code === JOURNAL_MISMATCH_CODE && isCleaningUp) return undefined;
    // A step's undo function is known only once the code has reached the step. An undo must never be skipped or run out of
    // order.
    const step = unreached.find(({ type, hasNoUndo, hasUndo }) =>
      type === MessageType.Run ? hasNoUndo !== true : hasUndo === true,
    );
    if (step === undefined) return "final";
    const what =
      "handler" in step
        ? `the call to ${step.service}/${step.handler}`
        : `step ${JSON.stringify(step.name ?? "")}`;
    const note =
      `The invocation was cancelled, but the replay failed before ${what}, which may have to be undone. ` +
      `Fix the handler, or kill the invocation to skip its undo steps: holdfast invocations kill ${start.invocationId}`;
    return { note };
  }

  /**
   * Call after a final failure. Returns the outcome if the undo steps can start now. Undo steps wait until the cancellation
   * is delivered, so that they see the same step results whether or not a later replay fails at this point again.
   */
  beginEnding(error: ErrorMessage): CancelledError | undefined {
    const outcome = cancelledOutcome(error, this.reason);
    logFailureAfterCancel(this.#steps, error);
    this.isEnding = true;
    this.#skipUnreached();
    this.#steps.abandon(outcome);
    if (!this.#lifecycle.isCancelDelivered) {
      this.waitingOutcome = outcome;
      return undefined;
    }
    // If the handler failed before the delivery, the signal has not been aborted yet, and steps may be waiting on it.
    if (this.#lifecycle.strict === undefined) this.#abortSignal(outcome);
    return outcome;
  }

  /** True if the next recorded command is an undo step, or the `EndCalls` that precedes them. */
  get isUndoNext(): boolean {
    const recorded = this.#commands.peek();
    return recorded !== undefined && this.#isUndo(recorded);
  }

  /**
   * Skips the commands that a failed handler has not reached. Returns the output that an earlier, interrupted attempt
   * recorded, if that output takes precedence over this attempt's outcome.
   */
  skipToRecordedOutput(): OutputCommand | undefined {
    this.#skipUnreached();
    const recorded = this.#commands.peek();
    return recorded?.type === MessageType.Output && (this.isEnding || this.#steps.hasBegunUndo)
      ? recorded
      : undefined;
  }

  /**
   * Call before each undo step, with the last completion id used and the id of the step to undo. Skips the commands that a
   * failed handler has not reached, and returns the id that precedes the undo step's id.
   */
  skipToUndo(lastId: number, undoneId: number): number {
    this.#skipUnreached();
    const recorded = this.#commands.peek();
    const isRun = recorded?.type === MessageType.Run;
    // Older SDKs let a pending cancellation reject the first undo step, which consumed a completion id without recording a
    // command.
    const wasRejected =
      this.#receipt?.isPendingForOlderSdk === true &&
      recorded !== undefined &&
      recorded.cancelsBefore === undefined &&
      !(isRun && recorded.completionId === lastId + 1);
    if (wasRejected) return lastId;
    this.#receipt = undefined;
    if (recorded === undefined) return this.#idBeforeNewUndo(lastId, undoneId);
    return isRun && this.#isUndo(recorded) ? recorded.completionId - 1 : lastId;
  }

  /**
   * Returns the completion id that precedes the id of a new undo step.
   *
   * A crash can lose the command of an undo step that has already run, and the next attempt may stop at a different point.
   * The next free id would then differ, and so would the idempotency key. After a cancellation, the id of an undo step is
   * therefore derived from the step that it undoes.
   *
   * Unless the rule is strict, the next free id is still used in two cases, because a lost undo step may already have used it:
   * the handler threw a TerminalError before the cancellation was delivered, or an older SDK started the invocation.
   */
  #idBeforeNewUndo(lastId: number, undoneId: number): number {
    const isDerived = this.#steps.hasBegunUndo
      ? lastId > UNDO_IDS_FROM
      : this.isEnding || (this.#lifecycle.isCancelDelivered && !this.#commands.rules.beganOnOlderSdk);
    if (!isDerived && this.#lifecycle.strict === undefined) return Math.max(lastId, this.#highestSkippedId);
    const first = UNDO_IDS_FROM + undoneId * IDS_PER_UNDO;
    return lastId > first && lastId < first + IDS_PER_UNDO ? lastId : first;
  }

  /** Returns the handler's recorded commands that the code has not reissued. Recorded undo steps and the output follow them. */
  #unreached(): readonly Command[] {
    return this.#commands.unreached(
      (command) => command.type === MessageType.Output || this.#isUndo(command),
    );
  }

  /**
   * Returns true if the command is an undo step or a compensating call. Older SDKs recorded no role, so the whole name is
   * compared. A handler may have given one of its own steps a name that starts with the undo prefix.
   */
  #isUndo(command: Command): boolean {
    const { type, undoes, name = "" } = command;
    if (type === MessageType.EndCalls) return true;
    if (this.#lifecycle.strict !== undefined || type === MessageType.Call) return undoes !== undefined;
    return (
      type === MessageType.Run &&
      isUndoStep(command) &&
      this.#undos.steps.some((undoable) => undoStepNames(undoable).includes(name))
    );
  }

  #skipUnreached(): void {
    if (!this.isEnding || this.#lifecycle.strict !== undefined) return;
    const commands = this.#unreached();
    for (const id of commands.flatMap(getCompletionIds))
      this.#highestSkippedId = Math.max(this.#highestSkippedId, id);
    this.#commands.skip(commands.length);
  }
}

/** The maximum length, in characters, of the message and the stack that are stored in a CancelledError's `cause`. */
const CAUSE_LENGTH_MAX = 1_000;

/**
 * Returns the outcome of a cancelled invocation whose handler failed. The message is constant, so that a replay with a
 * different error has the same output. The cause is a copy without custom fields, because some libraries attach whole
 * requests to their errors.
 */
export function cancelledOutcome(
  { message, stacktrace }: ErrorMessage,
  reason: CancelReason | undefined,
): CancelledError {
  const cause = new Error(message.slice(0, CAUSE_LENGTH_MAX).toWellFormed());
  cause.stack = stacktrace.slice(0, CAUSE_LENGTH_MAX).toWellFormed();
  return Object.defineProperty(new CancelledError(undefined, reason), "cause", { value: cause });
}

/**
 * Returns a storable failure for a cancelled invocation. An error whose data cannot be stored would otherwise pause the
 * invocation. An error that wraps the cancellation gets its reason, because a failure without one counts as a failed cleanup.
 */
export function cancellationToFailure(error: TerminalError, reason: CancelReason | undefined): Failure {
  try {
    const failure = toFailure(error);
    if (reason === undefined || readCancelReason(failure) !== undefined || !isCausedByCancellation(error))
      return failure;
    return { ...failure, metadata: [...(failure.metadata ?? []), [CANCEL_REASON_KEY, reason]] };
  } catch (unstorable) {
    return toFailure(cancelledOutcome(handlerAttemptError(unstorable, undefined), reason));
  }
}

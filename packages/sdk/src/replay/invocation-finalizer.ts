/**
 * Ends an invocation once its handler has returned or thrown. A failure waits for the cleanup, then for the callees, and then
 * runs the undo steps. See docs/reference/stopping.md.
 */
import { MessageType, type Result } from "@holdfast/protocol";

import {
  asTerminalError,
  CancelledError,
  findInCauses,
  PauseError,
  type TerminalError,
  toSafelyReadableError,
} from "../errors.ts";
import { schemaIssuesText, type StandardResult, type StandardSchema } from "../standard-schema.ts";
import { withAbandonedSteps, withSkippedUndos } from "./abandoned-steps.ts";
import { abortedExecutions, whenStepsStopped } from "./aborted-steps.ts";
import {
  cancelledOutcome,
  cancellationToFailure,
  type AttemptCancellations,
} from "./attempt-cancellations.ts";
import type { CommandTracker } from "./command-tracker.ts";
import type { CompensationHost } from "./compensating-calls.ts";
import { hasDevelopmentWarnings, warnOfSwallowedCancellation } from "./development-warnings.ts";
import type { UnconsumedHandleTracker } from "./development/unconsumed-handles.ts";
import { DurableOp } from "./durable-operations.ts";
import {
  addOutcomeToFailure,
  toFailure,
  handlerAttemptError,
  logFailureAfterCancel,
  logWarning,
  errorString,
  withFailedUndos,
  markThrownBySchema,
} from "./error-conversion.ts";
import { FailedBranchTracker } from "./failed-branches.ts";
import type { HandlerLifecycle } from "./handler-lifecycle.ts";
import type { InvocationRules } from "./invocation-rules.ts";
import type { NativeRaces } from "./native-races.ts";
import type { DurableOperationTable } from "./operation-table.ts";
import type { PendingSteps } from "./pending-steps.ts";
import { type ValidationNoteTracker, ValidationTimeout } from "./schema-notes.ts";
import type { StrictCancellation } from "./strict-cancellation.ts";
import { findUnawaited, unawaitedOperationError, warnOfAbandonedWork } from "./unawaited-operations.ts";
import type { UndoStack } from "./undo-stack.ts";

/** The completion id of `EndCalls`. It is fixed, so that the ids and keys of undo steps do not depend on that command. */
const END_CALLS_ID = 999_999_999;

// Created once, because capturing a stack would cost more than the rest of an attempt.
export const HANDLER_RETURNED_ERROR: Error = new Error("the handler has returned");

export interface FinalizerOptions {
  readonly output: StandardSchema | undefined;
  readonly warnings?: boolean | undefined;
}

/** The members of `Session` that an ending uses. */
interface Host extends CompensationHost {
  readonly undos: UndoStack;
  readonly notes: ValidationNoteTracker;
  readonly lifecycle: HandlerLifecycle;
  readonly rules: InvocationRules;
  readonly unconsumed: UnconsumedHandleTracker | undefined;
  readonly nativeRaces: NativeRaces;
  readonly isOver: boolean;
  /** Checks that can reject the handler's result before it is first recorded. */
  readonly successChecks: ReadonlyArray<() => Promise<void>> | undefined;
  beforeOutput: (() => Promise<void>) | undefined;
  whenQuiet(): Promise<void>;
  inTurn(work: Promise<void>): Promise<void>;
  complete(): void;
  failWith(error: unknown): void;
}

type Outcome =
  | { readonly kind: "returned"; readonly value: unknown }
  /** The invocation fails with this error. */
  | { readonly kind: "failed"; readonly error: TerminalError }
  /** The attempt fails. The invocation is retried or paused. */
  | { readonly kind: "threw"; readonly error: unknown };

export class InvocationFinalizer {
  /** True if the handler has finished and will not be retried, and no later `ctx` call has been logged yet. */
  reportsLateCall = false;
  /** Cancels the wait for aborted steps. Call when the attempt ends. */
  stopWaiting: (() => void) | undefined = undefined;
  readonly #host: Host;
  readonly #lifecycle: HandlerLifecycle;
  readonly #options: FinalizerOptions;
  readonly #commands: CommandTracker;
  readonly #operations: DurableOperationTable;
  readonly #steps: PendingSteps;
  #hasCancelledCalls = false;
  #hasEndedCalls = false;
  #hasLoggedAbandonment = false;
  #failedBranches: FailedBranchTracker | undefined = undefined;
  #reportsFailedBranches = false;

  constructor(
    host: Host,
    options: FinalizerOptions,
    commands: CommandTracker,
    operations: DurableOperationTable,
    steps: PendingSteps,
  ) {
    this.#host = host;
    this.#lifecycle = host.lifecycle;
    this.#options = options;
    this.#commands = commands;
    this.#operations = operations;
    this.#steps = steps;
  }

  /** Undefined unless a cancellation has arrived. */
  get #cancelled(): AttemptCancellations | undefined {
    const { existingCancellations } = this.#lifecycle;
    return existingCancellations && this.#lifecycle.isCancelled ? existingCancellations : undefined;
  }

  /** True if the next recorded command belongs to the ending. */
  get isRecorded(): boolean {
    return this.#commands.peek()?.type === MessageType.Output || this.#lifecycle.cancellations.isUndoNext;
  }

  /** Call when the handler has returned or thrown. */
  finish(result: Outcome): void {
    if (this.#host.isOver || this.#lifecycle.hasEnded) return;
    const { strict } = this.#lifecycle;
    if (result.kind === "returned" && strict?.isCleaningUp === true && strict.maySucceed) {
      // The handler counts as running until its cleanup has finished, and no branch starts more. Nothing here rejects.
      void strict
        .whenIdle()
        .then(() => this.#host.inTurn(Promise.resolve()))
        .then(() => this.finish(result));
      return;
    }
    this.#lifecycle.end();
    this.#conclude(this.#toOutcome(result)).catch((error: unknown) => this.#host.failWith(error));
  }

  branchRejected(promise: Promise<unknown>, error: object): void {
    if (this.#host.start.isTrial === true) return;
    (this.#failedBranches ??= new FailedBranchTracker(this.#host)).add(promise, error);
    // A replay can reach the end of the handler before the runtime reports the rejection.
    if (this.#reportsFailedBranches) this.#failedBranches.report();
  }

  /** Ends a stopped handler without waiting for its remaining branches. */
  abandon(why?: string): void {
    if (why !== undefined && !this.#hasLoggedAbandonment) {
      this.#hasLoggedAbandonment = true;
      this.#lifecycle.strict?.failures.push(
        `any remaining cleanup: the handler was abandoned, because ${why}`,
      );
      logWarning(
        this.#host,
        `the cancelled handler was abandoned, because ${why}. Its remaining cleanup may not run.`,
      );
    }
    const { strict } = this.#lifecycle;
    if (strict !== undefined) strict.hasInterrupted = true;
    this.finish({ kind: "returned", value: undefined });
  }

  /** Ends the invocation with an outcome that the handler did not throw. */
  fail(error: TerminalError): void {
    this.#failTerminally(error).catch((thrown: unknown) => this.#host.failWith(thrown));
  }

  #toOutcome(result: Outcome): Outcome {
    const { strict } = this.#lifecycle;
    const stop = strict?.error;
    if (result.kind !== "threw")
      return stop === undefined || strict?.maySucceed === true ? result : { kind: "failed", error: stop };
    const error = toSafelyReadableError(result.error);
    const terminal = asTerminalError(error);
    if (stop === undefined)
      return terminal === undefined ? { kind: "threw", error } : { kind: "failed", error: terminal };
    if (terminal === stop) return { kind: "failed", error: stop };
    const cause = handlerAttemptError(error, undefined);
    if (terminal === undefined && findInCauses(error, stop) === undefined)
      logFailureAfterCancel(this.#host, cause);
    return { kind: "failed", error: cancelledOutcome(cause, stop.cancelReason) };
  }

  async #conclude(outcome: Outcome): Promise<void> {
    const host = this.#host;
    if (outcome.kind === "threw") return host.failWith(outcome.error);
    const { strict } = this.#lifecycle;
    if (outcome.kind === "failed") this.#steps.abandon(outcome.error);
    else strict?.close();
    this.reportsLateCall = strict?.isOpen !== true;
    // An attempt may have been lost between its output and its End message. Schemas may give different results now, and a
    // cancellation may arrive at a different point, so keep the recorded output.
    const mayDiffer =
      this.#options.output !== undefined ||
      host.notes.hasValidated ||
      (strict && this.#cancelled) !== undefined;
    const recorded = mayDiffer ? this.#commands.peek() : undefined;
    if (recorded?.type === MessageType.Output) {
      host.issue(recorded);
      host.complete();
    } else if (outcome.kind === "returned") await this.#succeedOrCancel(outcome.value);
    else await this.#failTerminally(outcome.error);
  }

  /** Records the result. If that fails and a cancellation has arrived, ends the invocation as cancelled. */
  async #succeedOrCancel(value: unknown): Promise<void> {
    try {
      // If an earlier attempt started the undo steps, continue them, even if the result is now valid.
      if (this.#cancelled?.isUndoNext !== true) return await this.#succeed(value);
    } catch (error) {
      if (this.#cancelled === undefined) throw error;
      logWarning(
        this.#host,
        `ending as cancelled, because the result cannot be recorded: ${errorString(error)}`,
      );
    }
    const { isEnding, reason } = this.#lifecycle.cancellations;
    if (!this.#host.isOver && !isEnding)
      await this.#conclude({ kind: "failed", error: new CancelledError(undefined, reason) });
  }

  async #succeed(value: unknown): Promise<void> {
    const host = this.#host;
    const { output } = this.#options;
    if (
      this.#lifecycle.isCancelDelivered &&
      this.#lifecycle.strict === undefined &&
      hasDevelopmentWarnings(host, this.#options)
    )
      warnOfSwallowedCancellation(host);
    // A replay can know of more failures than the attempt that recorded the output.
    const includesFailed = host.rules.isV1 && this.#commands.remaining === 0;
    // Before reporting an unawaited operation, let runnable code finish. Another branch may be about to await it.
    if (findUnawaited(this.#operations, includesFailed) !== undefined) await host.whenQuiet();
    if (this.#cancelled === undefined) host.unconsumed?.handlerReturned();
    const unawaited = findUnawaited(this.#operations, includesFailed);
    if (unawaited !== undefined) throw unawaitedOperationError(unawaited, host.start.invocationId);
    this.#reportsFailedBranches = this.#cancelled === undefined;
    if (this.#reportsFailedBranches) this.#failedBranches?.report();
    // In development, `unconsumed` has reported these operations, with their locations.
    if (this.#reportsFailedBranches && host.unconsumed === undefined && this.#options.warnings !== false)
      warnOfAbandonedWork(host, this.#operations);
    this.#withdrawWaits();
    host.undos.warnOfLostRaces();
    const { values } = this.#steps;
    const checked = output === undefined ? value : (await validateOutput(host.notes, output, value)).value;
    const bytes = values.encode(checked, "result of the handler", values.output());
    if (host.successChecks !== undefined && this.#commands.remaining === 0)
      for (const check of host.successChecks) await check();
    if (this.#cancelled?.isEnding !== true) this.#output({ kind: "value", value: bytes });
  }

  async #failTerminally(error: TerminalError): Promise<void> {
    const host = this.#host;
    if (this.#lifecycle.strict !== undefined) await this.#finishCleanup(this.#lifecycle.strict, error);
    this.#withdrawWaits();
    const recorded = this.#cancelled?.skipToRecordedOutput();
    if (recorded !== undefined) return this.#output(recorded.result);
    const calls = !this.#hasEndedCalls && this.#needs(MessageType.EndCalls) ? this.#endCalls() : undefined;
    // Await the steps first. Awaiting the calls can suspend the attempt, and another process cannot see these functions.
    const aborted = this.#waitsForSteps ? abortedExecutions(this.#steps) : [];
    if (aborted.length > 0)
      await new Promise<void>(
        (resolve) => void (this.stopWaiting = whenStepsStopped(this.#steps, aborted, resolve)),
      );
    if (calls !== undefined && !host.undos.isConcurrent) await calls;
    const { failed, unknown, hasRemainingEffect } = await host.undos.runAll(calls);
    const notUndone = [...new Set(this.#lifecycle.strict?.failures), ...failed];
    if (notUndone.length > 0) logWarning(host, `these steps were not undone: ${notUndone.join("; ")}`);
    const cancelled = this.#cancelled;
    const failure =
      cancelled === undefined ? toFailure(error) : cancellationToFailure(error, cancelled.reason);
    const extendsMessage = cancelled !== undefined && error instanceof CancelledError;
    // A replay can know of more results than the attempt that recorded the message.
    const next =
      extendsMessage || unknown.length > 0 || calls !== undefined ? this.#commands.peek() : undefined;
    if (next?.type === MessageType.Output) return this.#output(next.result);
    // Without this mark, the caller assumes that the invocation has undone its work.
    const marked = hasRemainingEffect ? addOutcomeToFailure(failure, "unknown", false) : failure;
    const reported = withSkippedUndos(withFailedUndos(marked, notUndone), unknown);
    this.#output({
      kind: "failure",
      failure: withAbandonedSteps(reported, this.#steps.abandoned, {
        extendsMessage,
        isV1: this.#host.rules.isV1,
      }),
    });
  }

  /**
   * True if the undo steps and the outcome wait for aborted step functions. Released programs rely on failing immediately after a
   * `Promise.race` or a requested cancellation, so the default rule waits only for the other reasons.
   */
  get #waitsForSteps(): boolean {
    if (
      this.#host.rules.cancellation === undefined ||
      this.#commands.remaining > 0 ||
      this.#host.start.isTrial === true
    )
      return false;
    return this.#lifecycle.strict !== undefined || (this.#cancelled?.reason ?? "request") !== "request";
  }

  async #finishCleanup(strict: StrictCancellation, error: TerminalError): Promise<void> {
    // After a cancellation, the engine has already cancelled the calls.
    this.#hasCancelledCalls = strict.error !== undefined;
    if (strict.error === undefined) this.#lifecycle.interrupt("failure");
    await strict.finish(() => {
      if (!this.#hasCancelledCalls && this.#needs(MessageType.CancelCalls))
        this.#host.issue({ type: MessageType.CancelCalls, call: 0 });
      this.#hasCancelledCalls = true;
    });
    this.reportsLateCall = true;
    this.#steps.abandon(error, true);
  }

  /** Returns true if the command is due. A replay follows the journal, because the calls may have completed since then. */
  #needs(type: typeof MessageType.CancelCalls | typeof MessageType.EndCalls): boolean {
    const recorded = this.#commands.peek();
    if (recorded !== undefined) return recorded.type === type && recorded.isCleanup !== true;
    const { rules, start } = this.#host;
    return this.#commands.pendingCalls > 0 && rules.cancellation !== undefined && start.endsCalls === true;
  }

  #endCalls(): Promise<unknown> {
    this.#hasEndedCalls = true;
    const operation = new DurableOp<unknown>(
      "call",
      "",
      { kind: "completion", id: END_CALLS_ID },
      () => undefined,
    );
    if (this.#host.issue({ type: MessageType.EndCalls, completionId: END_CALLS_ID }) !== undefined)
      this.#host.register(operation);
    return operation.promise;
  }

  /** Withdraws all waits. The handler has returned, so no code should resume when they complete. */
  #withdrawWaits(): void {
    for (const operation of this.#operations.unsettled()) operation.withdraw();
  }

  #output(result: Result): void {
    const host = this.#host;
    const { beforeOutput } = host;
    const recorded = this.#cancelled?.skipToRecordedOutput();
    // If the next recorded command is a step, the output is a mismatch and the undo steps will run. Skip `beforeOutput` in
    // that case, because it deletes rows that the undo steps need.
    const { type: next, undoes } = this.#commands.peek() ?? {};
    if (
      beforeOutput === undefined ||
      (this.#cancelled !== undefined &&
        (next === MessageType.Run || next === MessageType.EndCalls || undoes !== undefined))
    ) {
      if (host.issue(recorded ?? { type: MessageType.Output, result }) !== undefined) host.complete();
    } else {
      host.beforeOutput = undefined;
      this.#steps.close(HANDLER_RETURNED_ERROR, false);
      beforeOutput()
        .then(() => this.#output(result))
        .catch((error: unknown) => host.failWith(error));
    }
  }
}

// Checks the result of a handler against its output schema.

/** Resolves with the output of the schema. Rejects with a PauseError if the schema rejects the result. */
async function validateOutput(
  notes: ValidationNoteTracker,
  schema: StandardSchema,
  value: unknown,
): Promise<{ readonly value: unknown }> {
  let checked: StandardResult<unknown>;
  try {
    const result = notes.validate(schema, value);
    checked = await (result instanceof Promise ? notes.withTimeout(result, "the result") : result);
  } catch (error) {
    throw error instanceof ValidationTimeout ? error : markThrownBySchema(error);
  }
  if (checked.issues === undefined) return checked;
  throw new PauseError(
    `the result does not match the handler's output schema: ${schemaIssuesText(checked.issues)}`,
  );
}

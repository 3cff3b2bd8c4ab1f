/** Implements one step (`ctx.run`): when its function starts, how it is retried, and how its result is proposed. */
import {
  ABORT_REASON_CONNECTION_LOST,
  ErrorBehavior,
  type ErrorMessage,
  formatDuration,
  type InheritedCommand,
  MessageType,
  type NotificationResult,
  type Result,
  type SdkMessage,
  type StartMessage,
  stepIdempotencyKey,
  type StepRole,
  type StreamWrite,
} from "@holdfast/protocol";

import type { RunOptions, StepContext } from "../context.ts";
import { retryErrorDelayMs, retryDelayMs, type StepRetryPolicy } from "../definition/retry-policy.ts";
import {
  findInCauses,
  CancelledError,
  isError,
  safeInstanceOf,
  isPauseError,
  OUTCOME_UNKNOWN_CODE,
  PauseError,
  RetryableError,
  StepExhaustedError,
  asTerminalError,
  TerminalError,
  TimeoutError,
} from "../errors.ts";
import { abortedExecutions, whenStepsStopped } from "./aborted-steps.ts";
import type { CapturedAsyncContext } from "./async-contexts.ts";
import type { DurableOp, ResultDecoder } from "./durable-operations.ts";
import { backoffTime, type Environment, type ValuePlace } from "./environment.ts";
import {
  stepOverlapWarning,
  toStepExecutionFailure,
  toFailure,
  logWarning,
  errorString,
  blockedUndoReason,
  errorStack,
  USER_ERROR_CODE,
  addOutcomeToFailure,
  CommitQuestionError,
  withLegacyRetryMarker,
} from "./error-conversion.ts";
import { inheritedStepResult } from "./inherited-commands.ts";
import type { InterruptedAttempts } from "./interrupted-attempts.ts";
import { omitResult } from "./omitted-results.ts";
import type { SessionCodec } from "./session-codec.ts";
import {
  type PriorExecutionEffect,
  type StepCaller,
  StepExecution,
  type FencingTokenSource,
  type StepOwnerAttempt,
  isStepRunning,
  whenStepsFinished,
  type StepFunctionResult,
} from "./step-executions.ts";
import { isSameOrigin, type StateReads, type StepOrigin } from "./step-origin.ts";
import { DEFAULT_STEP_POLICY, type StepPolicy, toStepPolicy } from "./step-policy.ts";
import type { StepUndo } from "./undo.ts";
import { unstoredResultError } from "./unstored-result.ts";

/** Defines how the code that starts a step can control its retries, timeouts and undo. */
export type ParsedStepOptions = Pick<
  RunOptions<unknown>,
  "retry" | "timeout" | "stopTimeout" | "undoIfUnknown"
> & {
  readonly undo?: StepUndo;
  /** The value of `HandlerSession.follows` when the work began, if that was before this step. */
  readonly follows?: number | undefined;
  /** Default: "step". */
  readonly role?: StepRole;
  /**
   * The function throws a final error only if it has verified that no execution took effect. If the last of the `attempts` times
   * out, it is called once more, without a timeout, to determine the outcome.
   */
  readonly verifiesOutcome?: boolean;
  /** Replaces the reader of the step's result. */
  readonly readerOf?: (location: ValuePlace, completionId: number) => ResultDecoder<unknown>;
};

/** Marks an error that ends the attempt regardless of the step's `retry`, because the step must not fail permanently yet. */
export const ENDS_ATTEMPT_SYMBOL = Symbol.for("holdfast.ends-attempt");

// Looks up the values of individual steps in the lists of a Start message.

type StepValues = ReadonlyArray<readonly [completionId: number, value: number]>;

const indexes = new WeakMap<StepValues, ReadonlyMap<number, number>>();

/** Returns a step's value, or 0 if it has none. */
function stepStartValue(values: StepValues | undefined, completionId: number): number {
  if (values === undefined || values.length === 0) return 0;
  let index = indexes.get(values);
  if (index === undefined) indexes.set(values, (index = new Map(values)));
  return index.get(completionId) ?? 0;
}

/** The members of `Steps` that a step uses. */
interface Attempt extends StepOwnerAttempt, StepCaller {
  readonly start: StartMessage;
  readonly environment: Environment;
  readonly invocationId: string;
  readonly group: string;
  readonly values: SessionCodec;
  readonly fencingTokens: FencingTokenSource;
  readonly interruptedAttempts: InterruptedAttempts | undefined;
  readonly stateReads: StateReads | undefined;
  readonly isDraining: boolean;
  readonly cancelReason: TerminalError | undefined;
  send(message: SdkMessage): void;
  changed(step: StepRunner): void;
  omitted(step: StepRunner): void;
  drain(): void;
  keyOf(name: string, role: StepRole, completionId: number): string | undefined;
  hasUnknownKey(keptKey: string): boolean;
}

/** One `ctx.run` call. It executes the function, retries it, and proposes its result for the journal. */
export class StepRunner {
  readonly name: string;
  readonly operation: DurableOp;
  readonly completionId: number;
  readonly location: ValuePlace;
  /** The position of the step's command. The input is at position 0. */
  readonly commandIndex: number;
  readonly context: CapturedAsyncContext | undefined;
  state: StepState = "held";
  followsCancel = false;
  /** True if the last execution threw an ordinary error, which the handler never receives because the step has no retry limit. */
  hasUncatchableError = false;
  /** Set if a restart keeps the result. The function is then never called. */
  kept: InheritedCommand | undefined = undefined;
  /** The result that this attempt has sent. */
  proposal: Result | undefined = undefined;
  /** The recorded result, once it has been delivered. */
  outcome: NotificationResult | undefined = undefined;
  /** While backing off, the start time of the next execution on the clock of `backoffTime`. */
  retryAt = 0;
  /** While backing off, the error of the last execution. */
  lastError: unknown = undefined;
  /** In the "failed" state, the message that will end the attempt, and the failure time on the `elapsed` clock. */
  failure: { readonly error: ErrorMessage; readonly since: number } | undefined = undefined;
  /** The number of failed executions across all attempts. */
  failures: number;
  readonly #steps: Attempt;
  readonly #function: (step: StepContext) => unknown;
  readonly #policy: StepPolicy;
  readonly #wasInterrupted: boolean;
  readonly #undoIfUnknown: boolean;
  readonly #undoes: StepRunner | undefined;
  readonly #keptKey: string | undefined;
  #execution: StepExecution | undefined = undefined;
  /** The latest execution, even if it has ended. */
  #lastExecution: StepExecution | undefined = undefined;
  /** How the latest execution ended, unless it is running or its value has been proposed. */
  #lastFailure: StepFunctionResult | undefined = undefined;
  #stopTimer: (() => void) | undefined = undefined;
  #earlier: PriorExecutionEffect;
  #delayMs: number;
  #cancellation: CancelledError | undefined = undefined;

  constructor(steps: Attempt, operation: DurableOp, step: StepDefinition<StepRunner>) {
    const { options } = step;
    this.#steps = steps;
    this.name = operation.name;
    this.operation = operation;
    this.completionId = step.completionId;
    this.location = step.location;
    this.commandIndex = step.commandIndex;
    this.context = step.context;
    this.failures = stepStartValue(steps.start.stepFailures, step.completionId);
    // Ignore the remaining backoff if the engine acknowledges results within the attempt. In that mode, an attempt rarely
    // starts before the backoff is over.
    this.#delayMs = steps.environment.acknowledges
      ? 0
      : stepStartValue(steps.start.stepDelays, step.completionId);
    this.#function = step.run;
    this.#policy = options === undefined ? DEFAULT_STEP_POLICY : toStepPolicy(options, steps.environment);
    const keptKey =
      steps.start.keptKeys && steps.keyOf(this.name, options?.role ?? "step", step.completionId);
    this.#keptKey = keptKey;
    const { interruptedAttempts } = steps;
    this.#wasInterrupted = this.failures > 0 || interruptedAttempts?.follow(step.commandIndex) === true;
    // An `atMostOnce` step cannot have run without a recorded command.
    const mayBeLost =
      !this.#policy.isAtMostOnce && interruptedAttempts?.mayHaveReached(step.receivedPosition) === true;
    // The causes of earlier failures are unknown here, so assume that one of them may have been a timeout.
    if (this.#wasInterrupted) this.#earlier = this.#policy.timeoutMs === undefined ? "unknown" : "timed-out";
    else
      this.#earlier =
        mayBeLost || (keptKey !== undefined && steps.hasUnknownKey(keptKey)) ? "unknown" : "none";
    this.#undoIfUnknown = step.undoIfUnknown;
    this.#undoes = step.undoes;
  }

  get idempotencyKey(): string {
    return this.#keptKey ?? stepIdempotencyKey(this.#steps.invocationId, this.completionId);
  }

  /** The result of a successful execution. A cancellation can start the undo before that result is acknowledged. */
  get success(): NotificationResult | undefined {
    const result = this.outcome ?? this.proposal;
    return result?.kind === "failure" ? undefined : result;
  }

  /** Executions of this step that were started in an earlier attempt, or aborted, and may still be running. */
  get #orphans(): readonly StepExecution[] {
    const { environment, group, invocationId } = this.#steps;
    const left = environment.left.of(group);
    return left.filter((one) => one.invocationId === invocationId && one.completionId === this.completionId);
  }

  get #origin(): StepOrigin {
    const { start, stateReads = [] } = this.#steps;
    return {
      name: this.name,
      journalId: start.journalId,
      followsCancel: this.followsCancel,
      reads: stateReads,
    };
  }

  /** The execution whose function is running. */
  get execution(): StepExecution | undefined {
    return this.#execution;
  }

  get hasLostRace(): boolean {
    return this.#cancellation !== undefined;
  }

  /** Aborts the step, and records `error` as its result. A held step may still get its result from the journal. */
  cancel(error: CancelledError): void {
    this.#cancellation = error;
    if (this.state !== "held" && this.state !== "proposed" && this.state !== "dropped") this.start();
  }

  start(): void {
    if (this.kept !== undefined) return this.#proposeInherited(this.kept);
    if (this.#cancellation !== undefined) {
      this.drop(this.#cancellation);
      this.failure = undefined;
      return this.#propose({
        kind: "failure",
        failure: addOutcomeToFailure(toFailure(this.#cancellation), "unknown", true),
      });
    }
    const { environment, group } = this.#steps;
    if (this.#delayMs === 0 && environment.left.of(group).length === 0) this.#execute();
    else this.#startAfterEarlierAttempts();
  }

  /** Starts a step that may still be backing off, or whose group has executions from earlier attempts. */
  #startAfterEarlierAttempts(): void {
    const { environment } = this.#steps;
    for (const execution of this.#orphans) {
      if (execution.isAborted || this.#canUse(execution)) continue;
      execution.abort(new Error("the result of this execution is no longer needed"), environment.elapsed());
      if (execution.end !== undefined) environment.left.take(execution);
    }
    const requested = this.#orphans.find(({ isAborted }) => !isAborted);
    if (requested?.output?.isComplete === false) {
      requested.abort(new Error("the output of this execution was withdrawn"), environment.elapsed());
      this.#keepLateResult(requested);
      if (requested.end !== undefined) environment.left.take(requested);
    } else if (requested !== undefined) {
      this.#adopt(requested);
      return;
    }
    if (this.#delayMs > 0) {
      this.#backOff(this.#delayMs, FAILED_EARLIER);
      this.#delayMs = 0;
      return;
    }
    const aborted = this.operation.isCleanup ? abortedExecutions(this.#steps) : [];
    if (aborted.length > 0) {
      this.state = "waiting";
      this.#stopTimer = whenStepsStopped(this.#steps, aborted, () => this.start());
      return;
    }
    const blocking = this.#blocking();
    const undone = this.#undoes === undefined ? [] : this.#undoes.#orphans.filter(isStepRunning);
    if (blocking.length + undone.length === 0) this.#execute();
    else this.#startAfter(blocking, undone);
  }

  #canUse(execution: StepExecution): boolean {
    if (!this.#hasStarted(execution)) return false;
    const { end, unconfirmed, attempt } = execution;
    const { journalId, lostEntries } = this.#steps.start;
    if (unconfirmed !== undefined && (journalId === undefined || lostEntries === 0)) return false;
    // The failure is already recorded, or another process has failed since. A transaction also relies on knowing its last execution.
    return end?.kind === "returned" || attempt > this.failures;
  }

  /** Returns true if an earlier attempt started the execution for this step. */
  #hasStarted({ origin }: StepExecution): boolean {
    return origin === undefined || isSameOrigin(origin, this.#origin);
  }

  /** Returns the earlier executions that must finish first, from this step or from earlier calls for the same key. */
  #blocking(): readonly StepExecution[] {
    const { environment, group, invocationId } = this.#steps;
    const now = environment.elapsed();
    const earlierCalls = environment.left.of(group).filter((one) => one.invocationId !== invocationId);
    // An invocation that was killed between two attempts could not abort its executions, so they are aborted here.
    for (const execution of earlierCalls) {
      const blockMs = execution.blocksLaterCalls ? execution.stopTimeoutMs : 0;
      execution.abort(new Error("the invocation has completed"), now, blockMs);
      if (execution.end !== undefined) environment.left.take(execution);
    }
    return [...this.#orphans, ...earlierCalls].filter((one) => isStepRunning(one) && one.blocksUntil > now);
  }

  /** Adopts an execution from an earlier attempt that ended for an unrelated reason, and uses its result for this step. */
  #adopt(execution: StepExecution): void {
    const { left, elapsed } = this.#steps.environment;
    left.take(execution);
    // An execution from the previous attempt records what preceded it, so it overrides the constructor's assumption. An older
    // execution does not, because another process may have executed the step since then.
    if (execution.ownedIn === this.#steps.start.attempt - 1) this.#earlier = execution.earlier;
    else if (execution.earlier === "timed-out" || this.#earlier === "none") this.#earlier = execution.earlier;
    this.failures = Math.max(this.failures, execution.attempt - 1);
    this.state = "running";
    this.#own(execution);
    execution.output?.resend();
    const result = execution.unconfirmed?.result;
    if (result !== undefined) {
      // The engine may have given up on this attempt too, while its request waited for the process. The result therefore stays.
      this.#endExecution(undefined);
      this.#lastExecution = undefined;
      this.#leaveExecution(execution);
      this.#propose(result);
    } else if (execution.end !== undefined) this.executionEnded(execution, execution.end);
    else if (this.#policy.timeoutMs !== undefined)
      this.#startClock(execution, this.#policy.timeoutMs, elapsed() - execution.startedAt);
  }

  /**
   * Executes the step once the `blocking` executions and the executions of the step being undone have finished. If a
   * blocking function ignores its signal, the step starts anyway at that function's `blocksUntil`. If the function being
   * undone ignores its signal, the invocation pauses until an operator resumes it.
   */
  #startAfter(blocking: readonly StepExecution[], undone: readonly StepExecution[]): void {
    this.state = "waiting";
    const { timers, elapsed } = this.#steps.environment;
    const until = Math.max(
      ...blocking.map(({ blocksUntil }) => blocksUntil),
      ...undone.map(({ stopBy }) => stopBy),
    );
    this.#stopTimer = whenStepsFinished(
      [...blocking, ...undone],
      Math.max(0, until - elapsed()),
      timers,
      () => {
        this.#stopTimer = undefined;
        if (this.state !== "waiting") return;
        const executing = undone.find(isStepRunning);
        if (executing !== undefined) {
          const message = blockedUndoReason(this.#undoes?.name ?? "", executing.stopTimeoutMs);
          this.#endAttempt(new PauseError(message), ErrorBehavior.Pause);
          return;
        }
        if (blocking.some(isStepRunning)) logWarning(this.#steps, stepOverlapWarning(this.name));
        this.#execute();
      },
    );
  }

  #execute(): void {
    if (this.#policy.isAtMostOnce && this.#wasInterrupted) return this.#failOnce("was interrupted");
    if (this.#steps.isDraining) {
      this.state = "put off";
      this.#steps.changed(this);
      return;
    }
    this.hasUncatchableError = false;
    this.state = "running";
    const { group, invocationId, environment } = this.#steps;
    const execution = new StepExecution({
      startedBy: this.#steps,
      group,
      invocationId,
      completionId: this.completionId,
      keptKey: this.#keptKey,
      attempt: this.failures + 1,
      fencingToken: this.#steps.fencingTokens.next(),
      startedAt: environment.elapsed(),
      stopTimeoutMs: this.#policy.stopTimeoutMs,
    });
    this.#own(execution);
    if (this.#policy.timeoutMs !== undefined) this.#startClock(execution, this.#policy.timeoutMs, 0);
    if (this.context === undefined) execution.begin(this.#steps, this.#function);
    else this.#beginIn(this.context, execution);
  }

  /** False for a transaction, an undo and an at-most-once step. */
  get isRepeatable(): boolean {
    return !this.#policy.isSafeToRepeat && !this.#policy.isAtMostOnce && this.#undoes === undefined;
  }

  /** Executes the function once more, although the step has a recorded result. Its streams already have their items. */
  repeat(signal: AbortSignal): Promise<unknown> {
    const { group, invocationId, environment, fencingTokens } = this.#steps;
    const { timeoutMs, stopTimeoutMs } = this.#policy;
    const execution = new StepExecution({
      startedBy: this.#steps,
      group,
      invocationId,
      completionId: this.completionId,
      keptKey: this.#keptKey,
      attempt: this.failures + 2,
      fencingToken: fencingTokens.next(),
      startedAt: environment.elapsed(),
      stopTimeoutMs,
    });
    return new Promise((resolve, reject) => {
      const abort = (reason: unknown): void => {
        if (execution.end !== undefined || execution.isAborted) return;
        execution.abort(reason, environment.elapsed(), this.#blockMs(reason));
        environment.left.add(execution, environment.elapsed());
        stopTimer?.();
        reject(reason);
      };
      const stopTimer =
        timeoutMs === undefined
          ? undefined
          : environment.timers.set(timeoutMs, () =>
              abort(new TimeoutError(`took longer than ${formatDuration(timeoutMs)}`)),
            );
      signal.addEventListener("abort", () => abort(signal.reason));
      execution.whenFinished(() => {
        stopTimer?.();
        const end = execution.end as StepFunctionResult;
        if (end.kind === "threw") reject(end.error);
        else resolve(end.value);
      });
      if (this.context === undefined) execution.begin(this.#steps, this.#function);
      else this.#beginIn(this.context, execution);
    });
  }

  #beginIn(context: CapturedAsyncContext, execution: StepExecution): void {
    context.runInAsyncScope(() => execution.begin(this.#steps, this.#function));
  }

  #own(execution: StepExecution): void {
    this.#execution = this.#lastExecution = execution;
    this.#lastFailure = undefined;
    execution.owner = this;
    execution.ownedIn = this.#steps.start.attempt;
    execution.earlier = this.#earlier;
  }

  executionEnded(execution: StepExecution, end: StepFunctionResult): void {
    if (this.#execution !== execution || this.state !== "running") return;
    if (end.kind === "threw") return this.#fail(end.error);
    execution.output?.flush();
    this.#succeed(end.value);
  }

  executionFailed(execution: StepExecution, error: unknown): void {
    if (this.#execution === execution && this.state === "running") this.#fail(error);
    else execution.abort(error, this.#steps.environment.elapsed());
  }

  executionWrote(execution: StepExecution, write: StreamWrite): void {
    if (this.#execution !== execution || this.state !== "running") return;
    this.#steps.send({ type: MessageType.StepOutput, ...write, completionId: this.completionId });
  }

  /**
   * Drops the step, which aborts its signal and discards its result. If `blocks` is true, later executions wait until its
   * function has finished.
   */
  drop(reason: unknown, blocks = true): void {
    if (this.state === "dropped") return;
    if (this.state === "held") {
      const { left, elapsed } = this.#steps.environment;
      for (const execution of this.#orphans) {
        if (blocks && !execution.isAborted && this.#hasStarted(execution)) this.#keepLateResult(execution);
        execution.abort(reason, elapsed());
        if (!blocks || execution.end !== undefined) left.take(execution);
      }
    }
    const output = this.#execution?.output;
    if (output !== undefined && safeInstanceOf(reason, CancelledError)) {
      output.flush();
      this.#steps.send({ type: MessageType.StepStopped, completionId: this.completionId });
    }
    this.state = "dropped";
    this.#endExecution(reason, blocks);
  }

  /** Call when the attempt ends for an unrelated reason. The function keeps running, and the next attempt uses its result. */
  leave(): void {
    const execution = this.#execution;
    this.#execution = undefined;
    if (execution !== undefined) this.#leaveExecution(execution);
    this.#stopTimer?.();
    this.#stopTimer = undefined;
    this.state = "dropped";
  }

  #leaveExecution(execution: StepExecution): void {
    execution.origin = this.#origin;
    this.#steps.environment.left.add(execution, this.#steps.environment.elapsed());
  }

  /**
   * Call when the attempt ends, and the engine may have missed its last messages. If the function has finished, the next attempt
   * in this process reports its outcome again. Unless the loss is certain, an outcome is repeated only once.
   */
  keepOutcome(isLossCertain: boolean): void {
    const [last, failure, result] = [this.#lastExecution, this.#lastFailure, this.proposal];
    if (last === undefined || this.hasLostRace || (last.unconfirmed !== undefined && !isLossCertain)) return;
    const execution = failure === undefined ? last : last.copyWith(failure);
    if (failure !== undefined) execution.unconfirmed = {};
    else if (result?.kind === "value") execution.unconfirmed = { result };
    else return;
    this.#lastExecution = undefined;
    execution.earlier = this.#earlier;
    this.#leaveExecution(execution);
  }

  /**
   * Like `leave`, but another process may have taken over. The function is therefore aborted unless an attempt in this process
   * adopts it soon. Returns the execution that continues.
   */
  leaveBriefly(): StepExecution | undefined {
    const execution = this.#execution;
    if (execution === undefined) return undefined;
    this.leave();
    execution.blocksLaterCalls = true;
    const { timers, elapsed } = this.#steps.environment;
    const { ownedIn, startedAt } = execution;
    const ms = Math.min(ADOPTION_WAIT_MS, startedAt + (this.#policy.timeoutMs ?? Infinity) - elapsed());
    whenStepsFinished([execution], Math.max(0, ms), timers, () => {
      if (execution.ownedIn !== ownedIn || execution.isAborted || !isStepRunning(execution)) return;
      execution.abort(new Error(`the attempt was aborted: ${ABORT_REASON_CONNECTION_LOST}`), elapsed());
      this.#keepLateResult(execution);
    });
    return execution;
  }

  #succeed(value: unknown): void {
    this.#endExecution(undefined);
    let bytes: Uint8Array;
    try {
      bytes = this.#steps.values.encode(
        value,
        `result of ctx.run(${JSON.stringify(this.name)})`,
        this.location,
      );
    } catch (error) {
      const substitute = this.#substituteResult(value, error);
      if (substitute === undefined) {
        this.#lastFailure = { kind: "returned", value };
        this.#pauseWithoutResult(error);
        return;
      }
      bytes = substitute;
    }
    this.#propose({ kind: "value", value: bytes });
  }

  /** Returns what is recorded instead of a result that cannot be stored, if anything. No code receives the result of an undo. */
  #substituteResult(value: unknown, cause: unknown): Uint8Array | undefined {
    if (this.#undoes !== undefined && !this.#policy.isSafeToRepeat) {
      try {
        return this.#steps.values.encode(undefined, "the result of an undo", this.location);
      } catch {
        // The codec itself has failed, which `cause` reports.
      }
    }
    const omitted = omitResult(this.#steps, value, cause);
    if (omitted !== undefined) this.#steps.omitted(this);
    return omitted;
  }

  #pauseWithoutResult(cause: unknown): void {
    const error = this.errorMessage(cause, ErrorBehavior.Pause);
    if (this.#policy.isSafeToRepeat) return this.#endAttemptWith(error);
    this.#endAttemptWith(
      unstoredResultError(error, {
        invocationId: this.#steps.invocationId,
        commandIndex: this.commandIndex,
        isAtMostOnce: this.#policy.isAtMostOnce,
      }),
    );
  }

  #fail(error: unknown): void {
    this.#lastFailure = { kind: "threw", error };
    // The stream may keep the output of a failed execution, whose last lines usually explain the failure.
    this.#execution?.output?.flush();
    this.#endExecution(error);
    // An error caused by `ctx.cancelSignal` is terminal. The signal stays aborted, so a retry would fail the same way.
    const outcome = asTerminalError(error) ?? findInCauses(error, this.#steps.cancelReason);
    const isRejection = outcome !== undefined && outcome !== this.#steps.cancelReason;
    // The undo of a step without a result reports on that step, and has had no effect of its own.
    const isAboutOtherStep = this.#undoes !== undefined && this.#undoes.success === undefined;
    const isUnknown = !isRejection || (outcome.code === OUTCOME_UNKNOWN_CODE && !isAboutOtherStep);
    if (isUnknown && this.#earlier === "none") this.#earlier = "unknown";
    const isOrdinary =
      outcome === undefined && !isPauseError(error) && !safeInstanceOf(error, RetryableError);
    this.hasUncatchableError =
      isOrdinary && this.#undoes === undefined && !Number.isFinite(this.#policy.retry?.attempts);
    if (outcome !== undefined) this.#proposeFailure(outcome, isRejection);
    else if (isPauseError(error)) this.#endAttempt(error, ErrorBehavior.Pause);
    else if (this.#policy.isAtMostOnce) this.#failOnce(`failed with ${errorString(error)}`, { cause: error });
    else if (this.#policy.retry === undefined || (isError(error) && ENDS_ATTEMPT_SYMBOL in error))
      this.#endAttempt(error, ErrorBehavior.Retry, this.#retryAfterMs(error));
    else this.#retry(this.#policy.retry, error);
  }

  #retryAfterMs(error: unknown): number | undefined {
    return retryErrorDelayMs(error, this.#steps.environment.now(), (problem) =>
      logWarning(this.#steps, problem),
    );
  }

  #retry(policy: StepRetryPolicy, error: unknown): void {
    this.failures += 1;
    const { failures } = this;
    const isLast = failures >= policy.attempts;
    if (isLast && !(this.#policy.verifiesOutcome && error instanceof TimeoutError)) {
      const attempts = failures === 1 ? "1 attempt" : `${failures} attempts`;
      const message = `step ${JSON.stringify(this.name)} failed after ${attempts}: ${errorString(error)}`;
      this.#proposeFailure(new StepExhaustedError(message, { cause: error }), true);
      return;
    }
    const delay = isLast ? 0 : (this.#retryAfterMs(error) ?? retryDelayMs(policy, failures));
    this.#steps.send({
      type: MessageType.RunAttemptFailed,
      completionId: this.completionId,
      failure: toStepExecutionFailure(error),
      failures,
      nextDelayMs: delay,
    });
    this.#backOff(delay, error);
    this.#steps.changed(this);
  }

  #backOff(ms: number, error: unknown): void {
    this.state = "backing off";
    this.lastError = error;
    this.retryAt = backoffTime(this.#steps.environment) + ms;
    if (this.#steps.environment.isClockStopped === true && ms > 0) return;
    this.#stopTimer = this.#steps.environment.timers.set(ms, () => {
      this.#stopTimer = undefined;
      if (this.state !== "backing off") return;
      if (this.#steps.start.isMetered === true && error !== FAILED_EARLIER) this.#steps.drain();
      else this.start();
    });
  }

  /** Fails an `atMostOnce` step that would otherwise be executed again. */
  #failOnce(how: string, options?: ErrorOptions): void {
    const message = `step ${JSON.stringify(this.name)} may have taken effect, and is not retried because of atMostOnce: it ${how}`;
    this.#proposeFailure(new TerminalError(message, { ...options, code: OUTCOME_UNKNOWN_CODE }), false);
  }

  #proposeInherited(kept: InheritedCommand): void {
    try {
      this.#propose(inheritedStepResult(kept, this.#steps.environment.codec, this.location));
    } catch (unreadable) {
      this.#endAttempt(unreadable, ErrorBehavior.Pause);
    }
  }

  /** `isVerifiable` is true if the function ended with a final error of its own. See `ParsedStepOptions.verifiesOutcome`. */
  #proposeFailure(error: TerminalError, isVerifiable: boolean): void {
    const isUnknown = this.#earlier !== "none" && !(isVerifiable && this.#policy.verifiesOutcome);
    const needsUndo = isUnknown && (this.#undoIfUnknown || this.#earlier === "timed-out");
    try {
      const plain = this.failures > 0 ? withLegacyRetryMarker(toFailure(error)) : toFailure(error);
      const failure = addOutcomeToFailure(plain, isUnknown ? "unknown" : "no-effect", needsUndo);
      this.#propose({ kind: "failure", failure });
    } catch (unstorable) {
      this.#endAttempt(unstorable, ErrorBehavior.Pause);
    }
  }

  #propose(result: Result): void {
    this.state = "proposed";
    this.proposal = result;
    this.#steps.send({ type: MessageType.ProposeRunCompletion, completionId: this.completionId, result });
    this.#steps.changed(this);
  }

  /** Fails the step. The attempt ends later, since other steps may soon finish and the handler might not need this one. */
  #endAttempt(error: unknown, behavior: ErrorBehavior, nextRetryDelayMs?: number): void {
    this.#endAttemptWith(this.errorMessage(error, behavior, nextRetryDelayMs));
  }

  #endAttemptWith(error: ErrorMessage): void {
    this.state = "failed";
    this.failure = { error, since: this.#steps.environment.elapsed() };
    this.#steps.changed(this);
  }

  /** Returns the message that ends the attempt because of this step. */
  errorMessage(error: unknown, behavior: ErrorBehavior, nextRetryDelayMs?: number): ErrorMessage {
    return {
      type: MessageType.Error,
      code: USER_ERROR_CODE,
      message: `step ${JSON.stringify(this.name)}: ${errorString(error)}`,
      stacktrace: errorStack(error),
      relatedCommandIndex: this.commandIndex,
      relatedCommandName: this.name,
      relatedCommandType: MessageType.Run,
      behavior,
      ...(error instanceof CommitQuestionError && { commitQuestion: error.question }),
      ...(nextRetryDelayMs === undefined ? {} : { nextRetryDelayMs }),
    };
  }

  #startClock(execution: StepExecution, timeout: number, elapsedMs: number): void {
    if (this.#policy.verifiesOutcome && this.failures >= (this.#policy.retry?.attempts ?? Infinity)) return;
    this.#stopTimer = this.#steps.environment.timers.set(Math.max(0, timeout - elapsedMs), () => {
      this.#stopTimer = undefined;
      if (this.#execution !== execution || this.state !== "running") return;
      this.#earlier = "timed-out";
      this.#fail(new TimeoutError(`took longer than ${formatDuration(timeout)}`));
    });
  }

  /**
   * Ends the current execution and discards its result. While its function is still running, the step is neither retried nor
   * undone.
   */
  #endExecution(abortReason: unknown, blocks = true): void {
    this.#stopTimer?.();
    this.#stopTimer = undefined;
    const execution = this.#execution;
    this.#execution = undefined;
    if (abortReason === undefined || execution === undefined) return;
    const now = this.#steps.environment.elapsed();
    execution.abort(abortReason, now, this.#blockMs(abortReason));
    if (!blocks || execution.end !== undefined) return;
    this.#keepLateResult(execution);
    this.#steps.environment.left.add(execution, now);
  }

  #keepLateResult(execution: StepExecution): void {
    if (this.#policy.keepsLateResult)
      this.#steps.environment.left.keepLateResult(this.#steps.start, execution);
  }

  /**
   * Returns how long the next execution waits for an aborted one to finish, in milliseconds. After a step timeout, it waits
   * at most one more `timeout`, because that option specifies when an execution may be replaced. In all other cases it waits
   * for `stopTimeout`.
   */
  #blockMs(abortReason: unknown): number {
    if (!(abortReason instanceof TimeoutError)) return this.#policy.stopTimeoutMs;
    return Math.min(this.#policy.stopTimeoutMs, this.#policy.timeoutMs ?? 0);
  }
}

/** How long a function keeps running after a silent connection has closed. The engine usually reconnects within a second. */
const ADOPTION_WAIT_MS = 10_000;

const FAILED_EARLIER = new Error("the step failed in an earlier attempt and is still backing off");

// The states of a step, and the data from which a session creates one.

/**
 * - held: The replay is not over.
 * - waiting: An earlier execution must finish first.
 * - put off: The attempt is draining, so the next attempt executes the step.
 * - failed: The step's error ends the attempt, after other running steps have had time to finish.
 * - proposed: The result has been sent but not yet recorded.
 */
type StepState =
  | "held"
  | "waiting"
  | "running"
  | "put off"
  | "backing off"
  | "failed"
  | "proposed"
  | "dropped";

interface StepDefinition<Step> {
  readonly run: (step: StepContext) => unknown;
  readonly options: ParsedStepOptions | undefined;
  readonly location: ValuePlace;
  readonly completionId: number;
  readonly commandIndex: number;
  /** The value of `SettledOperationCounter.position` when the handler started the step. */
  readonly receivedPosition: number;
  /** False for a step without an undo. */
  readonly undoIfUnknown: boolean;
  /** The caller's asynchronous context, if the function may be called after `ctx.run` returns. */
  readonly context: CapturedAsyncContext | undefined;
  /** For an undo, the step that it undoes. That step's executions must finish first. */
  readonly undoes: Step | undefined;
}

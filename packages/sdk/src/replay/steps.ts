/** Implements steps (`ctx.run`): when their functions start, how they are retried, and how their results are proposed. */
import {
  ErrorBehavior,
  formatDuration,
  MessageType,
  StepKeys,
  type ErrorMessage,
  type NotificationResult,
  type Result,
  type SdkMessage,
  type StartMessage,
  type StreamWrite,
} from "@holdfast/protocol";

import type { StepContext } from "../context.ts";
import { intervalMs, waitMs } from "../definition/durations.ts";
import { retryAfterMs, retryDelayMs, stepRetryPolicy, type StepRetryPolicy } from "../definition/retry.ts";
import {
  amongCauses,
  CancelledError,
  isError,
  isInstance,
  isPauseError,
  PauseError,
  StepExhaustedError,
  terminalErrorOf,
  TimeoutError,
  type TerminalError,
} from "../errors.ts";
import type { CapturedContext } from "./async-contexts.ts";
import type { Environment, ValuePlace } from "./environment.ts";
import {
  defaultStopTimeoutMs,
  Execution,
  FencingTokens,
  isExecuting,
  whenAllAtRest,
  type ExecutionEnd,
} from "./executions.ts";
import {
  besideEarlier,
  describeError,
  failureOf,
  logFailedListener,
  logWarning,
  markRetried,
  markUnsure,
  messageOf,
  notUndone,
  stackOf,
  USER_ERROR,
} from "./failure.ts";
import type { Operation } from "./operations.ts";
import type { SchemaNotes } from "./schema-notes.ts";
import type { StepDefinition, StepState } from "./step-definition.ts";
import { ENDS_ATTEMPT } from "./step-options.ts";
import { StepOutput } from "./step-output.ts";
import type { StoredValues } from "./stored-values.ts";

/** The steps of an attempt that have no recorded result, and their shared state. */
export class Steps {
  readonly start: StartMessage;
  readonly environment: Environment;
  /** The group whose executions must not run concurrently. See `LeftExecutions`. */
  readonly group: string;
  readonly values: StoredValues;
  readonly fencingTokens: FencingTokens;
  readonly send: (message: SdkMessage) => void;
  /** Called when the state of a step changes, because that can affect when the attempt ends. */
  readonly changed: (step: RunStep) => void;
  /** Ends the attempt as soon as the running functions have finished. */
  readonly drain: () => void;
  /** True if no more step functions may start in this attempt. */
  isDraining = false;
  hasBegunUndo = false;
  /** The abort reason of `ctx.cancelSignal`. Set once the handler has accessed that signal and the signal has aborted. */
  cancelReason: TerminalError | undefined = undefined;
  /** Called when a later attempt cancels a step function that this attempt started. */
  cancelledLater: ((reason: TerminalError) => void) | undefined = undefined;
  /** While `#notes.holdsSteps` is true, steps are held even after the replay is over. `release` starts them. */
  readonly #notes: SchemaNotes;
  /** Steps that have started and are neither settled nor dropped. */
  readonly #active = new Set<RunStep>();
  #held: RunStep[] = [];
  #mayStart = false;
  #isClosed = false;
  #callDepth = 0;
  #keys: StepKeys | undefined = undefined;

  constructor(
    of: Pick<Steps, "start" | "environment" | "group" | "values" | "send" | "changed" | "drain">,
    notes: SchemaNotes,
  ) {
    this.start = of.start;
    this.environment = of.environment;
    this.group = of.group;
    this.values = of.values;
    this.fencingTokens = new FencingTokens(of.start);
    this.send = of.send;
    this.changed = of.changed;
    this.drain = of.drain;
    this.#notes = notes;
  }

  get invocationId(): string {
    return this.start.invocationId;
  }

  listenerFailed(error: unknown): void {
    logFailedListener(this, error);
  }

  createOutput(send: (write: StreamWrite) => void): StepOutput {
    return new StepOutput(this, send);
  }

  /** True once the attempt has ended, or has nothing left to do but send its output. */
  get isClosed(): boolean {
    return this.#isClosed;
  }

  get active(): readonly RunStep[] {
    return [...this.#active];
  }

  /** True if the replay is over. Steps then start immediately. */
  get mayStart(): boolean {
    return this.#mayStart;
  }

  /** Starts a step once the replay is over. Until then, a later journal entry may contain its result. */
  add(step: RunStep): void {
    if (this.#mayStart && !this.#notes.holdsSteps) this.#start(step);
    else this.#held.push(step);
  }

  /** Call when the replay is over. Starts the held steps. */
  release(): void {
    this.#mayStart = true;
    if (this.#notes.holdsSteps) return;
    const held = this.#held;
    this.#held = [];
    for (const step of held) {
      if (this.#isClosed) return; // Starting an earlier step in this loop ended the attempt.
      if (!step.operation.isSettled && step.state === "held") this.#start(step);
    }
  }

  /** Returns `awaited` plus the steps that a schema note is blocking. Without the note, those steps would be running. */
  withHeld(awaited: readonly Operation[]): readonly Operation[] {
    if (!this.#notes.holdsSteps) return awaited;
    const held = this.#held.map(({ operation }) => operation).filter(({ isSettled }) => !isSettled);
    return [...new Set([...awaited, ...held])];
  }

  /** Call when the result of a step is recorded. If the step's function is still running, the step is dropped. */
  settled(step: RunStep): void {
    this.#active.delete(step);
    if (step.state !== "proposed") step.drop(RECORDED);
  }

  /** Drops all steps. If `blocks` is true, later executions wait until these steps' functions have finished. */
  drop(reason: unknown, blocks = true): void {
    for (const step of this.#active) step.drop(reason, blocks);
    for (const step of this.#held) step.drop(reason, blocks);
    this.#active.clear();
    this.#held = [];
  }

  /** Drops all steps, and starts no more. */
  close(reason: unknown, blocks: boolean): void {
    this.#isClosed = true;
    this.drop(reason, blocks);
  }

  /** Starts no more steps. Running functions continue, and the next attempt uses their results. */
  leave(): void {
    this.#isClosed = true;
    for (const step of this.#active) step.leave();
    this.#active.clear();
    this.#held = [];
  }

  /** Call once for each step. Returns its idempotency key, or undefined if the key is derived from the invocation id. */
  keyOf(name: string, completionId: number): string | undefined {
    const { invocationId, keptKeys } = this.start;
    if (keptKeys === undefined || completionId === 0) return undefined;
    this.#keys ??= new StepKeys(invocationId, keptKeys);
    return this.#keys.next(name, completionId);
  }

  /** Calls a step function in a way that detects any use of `ctx` inside it. */
  call(run: (step: StepContext) => unknown, step: StepContext): unknown {
    const { contexts } = this.environment;
    this.#callDepth += 1;
    try {
      return contexts === undefined ? run(step) : contexts.runStep(this, run, step);
    } finally {
      this.#callDepth -= 1;
    }
  }

  /** True if the calling code belongs to the function of one of these steps. */
  get isInside(): boolean {
    return this.#callDepth > 0 || this.environment.contexts?.step() === this;
  }

  #start(step: RunStep): void {
    this.#active.add(step);
    step.start();
  }
}

const RECORDED = new Error("the result of this step has already been recorded");

/** One `ctx.run` call. It executes the function, retries it, and proposes its result for the journal. */
export class RunStep {
  readonly name: string;
  readonly operation: Operation;
  readonly completionId: number;
  /** The location of the step's result. */
  readonly place: ValuePlace;
  /** The position of the step's command. The input is at position 0. */
  readonly commandIndex: number;
  readonly context: CapturedContext | undefined;
  state: StepState = "held";
  /** The recorded result, once it has been delivered. */
  outcome: NotificationResult | undefined = undefined;
  /** While backing off, the start time of the next execution on the `Environment.elapsed` clock. */
  retryAt = 0;
  /** While backing off, the error of the last execution. */
  lastError: unknown = undefined;
  /** In the "failed" state, the message that will end the attempt, and the failure time on the `elapsed` clock. */
  failure: { readonly error: ErrorMessage; readonly since: number } | undefined = undefined;
  /** The number of failed executions across all attempts. */
  failures: number;
  readonly #steps: Steps;
  readonly #function: (step: StepContext) => unknown;
  readonly #timeoutMs: number | undefined;
  readonly #stopTimeoutMs: number;
  readonly #retryPolicy: StepRetryPolicy | undefined;
  readonly #asksAfterTimeout: boolean;
  readonly #undoes: RunStep | undefined;
  readonly #keptKey: string | undefined;
  #execution: Execution | undefined = undefined;
  #stopTimer: (() => void) | undefined = undefined;
  #proposal: Result | undefined = undefined;
  #hasTimedOut: boolean;
  #delayMs: number;

  constructor(steps: Steps, operation: Operation, step: StepDefinition<RunStep>) {
    const { options } = step;
    this.#steps = steps;
    this.name = operation.name;
    this.operation = operation;
    this.completionId = step.completionId;
    this.place = step.place;
    this.commandIndex = step.commandIndex;
    this.context = step.context;
    this.failures = step.failures;
    this.#delayMs = step.delayMs;
    this.#function = step.run;
    this.#timeoutMs =
      options?.timeout === undefined
        ? undefined
        : waitMs(options.timeout, "timeout", steps.environment.now());
    // The causes of earlier failures are unknown here, so assume that one of them may have been a timeout.
    this.#hasTimedOut = this.#timeoutMs !== undefined && (step.failures > 0 || step.mayNeedUndo);
    this.#stopTimeoutMs =
      intervalMs(options?.stopTimeout, "stopTimeout") ?? defaultStopTimeoutMs(options?.undo !== undefined);
    this.#retryPolicy = options?.retry === undefined ? undefined : stepRetryPolicy(options.retry);
    this.#asksAfterTimeout = options?.asksAfterTimeout === true;
    this.#undoes = step.undoes;
    this.#keptKey = step.keptKey;
  }

  /** The result proposed in this attempt. */
  get proposal(): Result | undefined {
    return this.#proposal;
  }

  /** Executions of this step that were started in an earlier attempt, or aborted, and may still be running. */
  get #left(): readonly Execution[] {
    const { environment, group, invocationId } = this.#steps;
    const left = environment.left.of(group);
    return left.filter((one) => one.invocationId === invocationId && one.completionId === this.completionId);
  }

  start(): void {
    const { environment, group } = this.#steps;
    if (this.#delayMs === 0 && environment.left.of(group).length === 0) {
      this.#execute();
      return;
    }
    const wanted = this.#left.find(({ isAborted }) => !isAborted);
    if (wanted?.output?.isComplete === false) {
      wanted.abort(new Error("the output of this execution was withdrawn"), environment.elapsed());
      if (wanted.end !== undefined) environment.left.take(wanted);
    } else if (wanted !== undefined) {
      this.#adopt(wanted);
      return;
    }
    if (this.#delayMs > 0) {
      this.#backOff(this.#delayMs, FAILED_EARLIER);
      this.#delayMs = 0;
      return;
    }
    const blocking = this.#blocking();
    const undone = this.#undoes === undefined ? [] : this.#undoes.#left.filter(isExecuting);
    if (blocking.length + undone.length === 0) this.#execute();
    else this.#startAfter(blocking, undone);
  }

  /** Returns the earlier executions that must finish first, from this step or from earlier calls for the same key. */
  #blocking(): readonly Execution[] {
    const { environment, group, invocationId } = this.#steps;
    const now = environment.elapsed();
    const earlierCalls = environment.left.of(group).filter((one) => one.invocationId !== invocationId);
    // An invocation that was killed between two attempts could not abort its executions, so they are aborted here.
    for (const execution of earlierCalls) execution.abort(new Error("the invocation has completed"), now, 0);
    return [...this.#left, ...earlierCalls].filter((one) => isExecuting(one) && one.blocksUntil > now);
  }

  /** Adopts an execution from an earlier attempt that ended for an unrelated reason, and uses its result for this step. */
  #adopt(execution: Execution): void {
    const { left, elapsed } = this.#steps.environment;
    left.take(execution);
    // An execution from the previous attempt records whether a timeout preceded it, so it overrides the constructor's
    // assumption. An older execution does not, because the step may have timed out in another process since then.
    if (execution.ownedIn === this.#steps.start.attempt - 1) this.#hasTimedOut = execution.followsTimeout;
    this.state = "running";
    this.#own(execution);
    execution.output?.resend();
    if (execution.end !== undefined) this.executionEnded(execution, execution.end);
    else this.#startClock(execution, elapsed() - execution.startedAt);
  }

  /**
   * Executes the step once the `blocking` executions and the executions of the step being undone have finished. If a
   * blocking function ignores its signal, the step starts anyway at that function's `blocksUntil`. If the function being
   * undone ignores its signal, the invocation pauses until an operator resumes it.
   */
  #startAfter(blocking: readonly Execution[], undone: readonly Execution[]): void {
    this.state = "waiting";
    const { timers, elapsed } = this.#steps.environment;
    const until = Math.max(
      ...blocking.map(({ blocksUntil }) => blocksUntil),
      ...undone.map(({ stopBy }) => stopBy),
    );
    this.#stopTimer = whenAllAtRest([...blocking, ...undone], Math.max(0, until - elapsed()), timers, () => {
      this.#stopTimer = undefined;
      if (this.state !== "waiting") return;
      const executing = undone.find(isExecuting);
      if (executing !== undefined) {
        const message = notUndone(this.#undoes?.name ?? "", executing.stopTimeoutMs);
        this.#endAttempt(new PauseError(message), ErrorBehavior.Pause);
        return;
      }
      if (blocking.some(isExecuting)) logWarning(this.#steps, besideEarlier(this.name));
      this.#execute();
    });
  }

  #execute(): void {
    if (this.#steps.isDraining) {
      this.state = "put off";
      this.#steps.changed(this);
      return;
    }
    this.state = "running";
    const { group, invocationId, environment } = this.#steps;
    const execution = new Execution({
      startedBy: this.#steps,
      group,
      invocationId,
      completionId: this.completionId,
      keptKey: this.#keptKey,
      attempt: this.failures + 1,
      fencingToken: this.#steps.fencingTokens.next(),
      startedAt: environment.elapsed(),
      stopTimeoutMs: this.#stopTimeoutMs,
    });
    this.#own(execution);
    this.#startClock(execution, 0);
    const run = (): unknown => this.#steps.call(this.#function, execution);
    if (this.context === undefined) execution.begin(run);
    else this.context.runInAsyncScope(() => execution.begin(run));
  }

  #own(execution: Execution): void {
    this.#execution = execution;
    execution.owner = this;
    execution.ownedIn = this.#steps.start.attempt;
    execution.followsTimeout = this.#hasTimedOut;
  }

  executionEnded(execution: Execution, end: ExecutionEnd): void {
    if (this.#execution !== execution || this.state !== "running") return;
    if (end.kind === "threw") return this.#fail(end.error);
    execution.output?.flush();
    this.#succeed(end.value);
  }

  executionWrote(execution: Execution, write: StreamWrite): void {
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
      for (const execution of this.#left) {
        execution.abort(reason, elapsed());
        if (!blocks || execution.end !== undefined) left.take(execution);
      }
    }
    const output = this.#execution?.output;
    if (output !== undefined && isInstance(reason, CancelledError)) {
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
    if (execution !== undefined)
      this.#steps.environment.left.add(execution, this.#steps.environment.elapsed());
    this.#stopTimer?.();
    this.#stopTimer = undefined;
    this.state = "dropped";
  }

  #succeed(value: unknown): void {
    this.#endExecution(undefined);
    let bytes: Uint8Array;
    try {
      bytes = this.#steps.values.encode(value, `result of ctx.run(${JSON.stringify(this.name)})`, this.place);
    } catch (error) {
      this.#endAttempt(error, ErrorBehavior.Pause);
      return;
    }
    this.#propose({ kind: "value", value: bytes });
  }

  #fail(error: unknown): void {
    this.#endExecution(error);
    // An error caused by `ctx.cancelSignal` is terminal. The signal stays aborted, so a retry would fail the same way.
    const outcome = terminalErrorOf(error) ?? amongCauses(error, this.#steps.cancelReason);
    if (outcome !== undefined) this.#proposeFailure(outcome);
    else if (isPauseError(error)) this.#endAttempt(error, ErrorBehavior.Pause);
    else if (this.#retryPolicy === undefined || (isError(error) && ENDS_ATTEMPT in error))
      this.#endAttempt(error, ErrorBehavior.Retry, this.#retryAfterMs(error));
    else this.#retry(this.#retryPolicy, error);
  }

  #retryAfterMs(error: unknown): number | undefined {
    return retryAfterMs(error, this.#steps.environment.now(), (problem) => logWarning(this.#steps, problem));
  }

  #retry(policy: StepRetryPolicy, error: unknown): void {
    this.failures += 1;
    const { failures } = this;
    const isLast = failures >= policy.attempts;
    if (isLast && !(this.#asksAfterTimeout && error instanceof TimeoutError)) {
      const attempts = failures === 1 ? "1 attempt" : `${failures} attempts`;
      const message = `step ${JSON.stringify(this.name)} failed after ${attempts}: ${messageOf(error)}`;
      this.#proposeFailure(new StepExhaustedError(message, { cause: error }));
      return;
    }
    const delay = isLast ? 0 : (this.#retryAfterMs(error) ?? retryDelayMs(policy, failures));
    this.#steps.send({
      type: MessageType.RunAttemptFailed,
      completionId: this.completionId,
      failure: describeError(error),
      failures,
      nextDelayMs: delay,
    });
    this.#backOff(delay, error);
    this.#steps.changed(this);
  }

  #backOff(ms: number, error: unknown): void {
    this.state = "backing off";
    this.lastError = error;
    this.retryAt = this.#steps.environment.elapsed() + ms;
    this.#stopTimer = this.#steps.environment.timers.set(ms, () => {
      this.#stopTimer = undefined;
      if (this.state !== "backing off") return;
      if (this.#steps.start.isMetered === true && error !== FAILED_EARLIER) this.#steps.drain();
      else this.start();
    });
  }

  #proposeFailure(error: TerminalError): void {
    try {
      const failure = this.failures > 0 ? markRetried(failureOf(error)) : failureOf(error);
      this.#propose({ kind: "failure", failure: this.#hasTimedOut ? markUnsure(failure) : failure });
    } catch (unstorable) {
      this.#endAttempt(unstorable, ErrorBehavior.Pause);
    }
  }

  #propose(result: Result): void {
    this.state = "proposed";
    this.#proposal = result;
    this.#steps.send({ type: MessageType.ProposeRunCompletion, completionId: this.completionId, result });
    this.#steps.changed(this);
  }

  /** Fails the step. The attempt ends later, since other steps may soon finish and the handler might not need this one. */
  #endAttempt(error: unknown, behavior: ErrorBehavior, nextRetryDelayMs?: number): void {
    this.state = "failed";
    const since = this.#steps.environment.elapsed();
    this.failure = { error: this.errorMessage(error, behavior, nextRetryDelayMs), since };
    this.#steps.changed(this);
  }

  /** Returns the message that ends the attempt because of this step. */
  errorMessage(error: unknown, behavior: ErrorBehavior, nextRetryDelayMs?: number): ErrorMessage {
    return {
      type: MessageType.Error,
      code: USER_ERROR,
      message: `step ${JSON.stringify(this.name)}: ${messageOf(error)}`,
      stacktrace: stackOf(error),
      relatedCommandIndex: this.commandIndex,
      relatedCommandName: this.name,
      relatedCommandType: MessageType.Run,
      behavior,
      ...(nextRetryDelayMs === undefined ? {} : { nextRetryDelayMs }),
    };
  }

  #startClock(execution: Execution, elapsedMs: number): void {
    const timeout = this.#timeoutMs;
    if (timeout === undefined) return;
    if (this.#asksAfterTimeout && this.failures >= (this.#retryPolicy?.attempts ?? Infinity)) return;
    this.#stopTimer = this.#steps.environment.timers.set(Math.max(0, timeout - elapsedMs), () => {
      this.#stopTimer = undefined;
      if (this.#execution !== execution || this.state !== "running") return;
      this.#hasTimedOut = true;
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
    if (blocks && execution.end === undefined) this.#steps.environment.left.add(execution, now);
  }

  /**
   * Returns how long the next execution waits for an aborted one to finish, in milliseconds. After a step timeout, it waits
   * at most one more `timeout`, because that option specifies when an execution may be replaced. In all other cases it waits
   * for `stopTimeout`.
   */
  #blockMs(abortReason: unknown): number {
    if (!(abortReason instanceof TimeoutError)) return this.#stopTimeoutMs;
    return Math.min(this.#stopTimeoutMs, this.#timeoutMs ?? 0);
  }
}

const FAILED_EARLIER = new Error("the step failed in an earlier attempt and is still backing off");

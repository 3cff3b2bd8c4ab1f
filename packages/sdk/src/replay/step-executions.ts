/**
 * Tracks executions of step functions. An execution can outlive the attempt that started it, so nothing here depends on a
 * session.
 */
import {
  HighChurnMap,
  stepIdempotencyKey,
  type Result,
  type StartMessage,
  type StreamWrite,
} from "@holdfast/protocol";

import type { StepContext } from "../context.ts";
import { CancelledError, safeInstanceOf, toSafelyReadableError } from "../errors.ts";
import type { StreamOptions, StreamWriter } from "../stream-types.ts";
import { safeAbortController, type AbortListenerHost } from "./abort-listeners.ts";
import { LateResultStore } from "./late-results.ts";
import type { StepOrigin } from "./step-origin.ts";

export type StepFunctionResult =
  | { readonly kind: "returned"; readonly value: unknown }
  | { readonly kind: "threw"; readonly error: unknown };

/** "unknown": An earlier execution may have had an effect. "timed-out": It may also have exceeded the step's `timeout`. */
export type PriorExecutionEffect = "none" | "unknown" | "timed-out";

/** Returns the default `stopTimeout`. It is longer for a step with an undo, because a blocked undo pauses the invocation. */
export function defaultStopTimeoutMs(hasUndo: boolean): number {
  return hasUndo ? 30_000 : 10_000;
}

export function isStepRunning({ end }: StepExecution): boolean {
  return end === undefined;
}

/** The stream items of an execution. See `StepOutput`. */
export interface StepStreamOutput {
  /** True if `resend` can repeat everything that the execution has written. */
  readonly isComplete: boolean;
  /** Throws if the name or an option is invalid. The writer throws if it cannot encode an item. */
  writer(name: string, options: StreamOptions | undefined): StreamWriter;
  flush(): void;
  /** Call when a later attempt has adopted the execution. */
  resend(): void;
}

interface Owner {
  executionEnded(execution: StepExecution, end: StepFunctionResult): void;
  executionWrote(execution: StepExecution, write: StreamWrite): void;
  /** The function is still running, but its result will not count. */
  executionFailed(execution: StepExecution, error: unknown): void;
}

export interface StepOwnerAttempt extends AbortListenerHost {
  readonly environment: AbortListenerHost["environment"] & { readonly process: object };
  createOutput(send: (write: StreamWrite) => void): StepStreamOutput;
  readonly cancelledLater?: ((reason: CancelledError) => void) | undefined;
}

export interface StepCaller {
  call(run: (step: StepContext) => unknown, step: StepContext): unknown;
}

/** One execution of a step function. It is also the argument that the function receives. */
export class StepExecution implements StepContext {
  /** Executions in the same group must not run concurrently. See `OrphanedExecutions`. */
  readonly group: string;
  readonly invocationId: string;
  readonly completionId: number;
  readonly #keptKey: string | undefined;
  readonly attempt: number;
  readonly fencingToken: number;
  /** The start time, on the `Environment.elapsed` clock. */
  readonly startedAt: number;
  /** How long the function may keep running after it is aborted. */
  readonly stopTimeoutMs: number;
  /**
   * After an abort, the time until which the next execution waits for this one to finish. This field and `stopBy` use the
   * same clock as `startedAt`.
   */
  blocksUntil = 0;
  /** After an abort, the time until which the step's undo waits for this execution to finish. */
  stopBy = 0;
  /** True if the function outlived a lost connection. Its invocation may then have ended in another process, even without a kill. */
  blocksLaterCalls = false;
  /** What is known about the earlier executions of the same step. */
  earlier: PriorExecutionEffect = "none";
  /** The number of the last attempt in which a step owned this execution. */
  ownedIn = 0;
  /** Set when the execution is left to a later attempt. */
  origin: StepOrigin | undefined = undefined;
  /** Set if the function had finished, and the message about its outcome may have been lost. `result` is the encoded value. */
  unconfirmed: { readonly result?: Result } | undefined = undefined;
  /** The step that receives the result, or undefined if no step needs it any longer. */
  owner: Owner | undefined = undefined;
  /** Created when the function first uses a stream. */
  output: StepStreamOutput | undefined = undefined;
  #end: StepFunctionResult | undefined = undefined;
  /** Set by `fail`. It replaces the result of the function. */
  #forcedFailure: StepFunctionResult | undefined = undefined;
  /** Created when the function first reads its signal, because an AbortController is expensive. */
  #controller: AbortController | undefined = undefined;
  #abortReason: unknown = undefined;
  #restListeners: Array<() => void> | undefined = undefined;
  readonly #attempt: StepOwnerAttempt;

  constructor(of: {
    readonly startedBy: StepOwnerAttempt;
    readonly group: string;
    readonly invocationId: string;
    readonly completionId: number;
    readonly keptKey?: string | undefined;
    readonly attempt: number;
    readonly fencingToken: number;
    readonly startedAt: number;
    readonly stopTimeoutMs: number;
  }) {
    this.#attempt = of.startedBy;
    this.group = of.group;
    this.invocationId = of.invocationId;
    this.completionId = of.completionId;
    this.#keptKey = of.keptKey;
    this.attempt = of.attempt;
    this.fencingToken = of.fencingToken;
    this.startedAt = of.startedAt;
    this.stopTimeoutMs = of.stopTimeoutMs;
  }

  get signal(): AbortSignal {
    if (this.#controller === undefined) {
      this.#controller = safeAbortController(this.#attempt);
      if (this.isAborted) this.#controller.abort(this.#abortReason);
    }
    return this.#controller.signal;
  }

  get idempotencyKey(): string {
    return this.#keptKey ?? stepIdempotencyKey(this.invocationId, this.completionId);
  }

  /** A getter, so that it also works after destructuring. */
  get stream(): StepContext["stream"] {
    return (name, options) => {
      const output = (this.output ??= this.#attempt.createOutput((write) =>
        this.owner?.executionWrote(this, write),
      ));
      const writer = this.#guarded(() => output.writer(name, options));
      return { write: (item) => this.#guarded(() => writer?.write(item)) };
    };
  }

  /**
   * Fails the execution instead of throwing. Output is often written from an event listener, where an exception would end
   * the process. Does nothing once the execution has ended.
   */
  #guarded<Value>(run: () => Value): Value | undefined {
    if (this.#end !== undefined || this.isAborted || this.#forcedFailure !== undefined) return undefined;
    try {
      return run();
    } catch (thrown) {
      this.fail(toSafelyReadableError(thrown));
      return undefined;
    }
  }

  /** Makes `error` the outcome of the execution, whatever its function does. Does nothing once the function has finished. */
  fail(error: unknown): void {
    this.#forcedFailure ??= { kind: "threw", error };
    // The owner must not be called while the function is on the stack.
    queueMicrotask(() => (this.#end === undefined ? this.owner?.executionFailed(this, error) : undefined));
  }

  /** `process` is an `Environment.process`, which identifies an endpoint. */
  wasStartedBy(process: object): boolean {
    return this.#attempt.environment.process === process;
  }

  get isAborted(): boolean {
    return this.#abortReason !== undefined;
  }

  /** The result of the function, or `undefined` while it is running. */
  get end(): StepFunctionResult | undefined {
    return this.#end;
  }

  /** Returns a finished copy that has not been aborted. After a timeout, the function of the original may still be running. */
  copyWith(end: StepFunctionResult): StepExecution {
    const { group, invocationId, completionId, attempt, fencingToken, startedAt, stopTimeoutMs } = this;
    const fields = { group, invocationId, completionId, attempt, fencingToken, startedAt, stopTimeoutMs };
    const copy = new StepExecution({ ...fields, startedBy: this.#attempt });
    copy.#end = end;
    copy.ownedIn = this.ownedIn;
    return copy;
  }

  /** Calls the function through `caller`. If it is synchronous, the owner receives the result before this method returns. */
  begin(caller: StepCaller, run: (step: StepContext) => unknown): void {
    try {
      const value = caller.call(run, this);
      if (isThenable(value)) this.#await(value);
      else this.#settle({ kind: "returned", value });
    } catch (error) {
      this.#settle({ kind: "threw", error });
    }
  }

  /** This is equivalent to `await`, and works for any thenable. */
  #await(value: PromiseLike<unknown>): void {
    Promise.resolve(value).then(
      (result) => this.#settle({ kind: "returned", value: result }),
      (error: unknown) => this.#settle({ kind: "threw", error }),
    );
  }

  /** `blockMs` is how long the next execution waits for this one to finish. */
  abort(reason: unknown, now: number, blockMs = this.stopTimeoutMs): void {
    // Forward a cancellation to the attempt that started this execution. The function may be watching that attempt's
    // `ctx.cancelSignal`, and an attempt that has ended no longer receives cancellations from the engine.
    if (safeInstanceOf(reason, CancelledError) && reason.cancelReason !== "race")
      this.#attempt.cancelledLater?.(reason);
    if (this.isAborted) return;
    this.blocksUntil = now + blockMs;
    this.stopBy = now + this.stopTimeoutMs;
    this.#abortReason = reason ?? new Error("aborted");
    this.#controller?.abort(this.#abortReason);
  }

  /** Calls `callback` when the function has finished, or immediately if it already has. */
  whenFinished(callback: () => void): void {
    if (this.#end === undefined) (this.#restListeners ??= []).push(callback);
    else callback();
  }

  #settle(result: StepFunctionResult): void {
    const own = result.kind === "threw" ? { ...result, error: toSafelyReadableError(result.error) } : result;
    const end = this.#forcedFailure ?? own;
    this.#end = end;
    const listeners = this.#restListeners;
    this.#restListeners = undefined;
    this.owner?.executionEnded(this, end);
    if (listeners !== undefined) for (const listener of listeners) listener();
  }
}

export function isThenable(value: unknown): value is PromiseLike<unknown> {
  if (value === null || (typeof value !== "object" && typeof value !== "function")) return false;
  return typeof (value as { readonly then?: unknown }).then === "function";
}

/**
 * The minimum time for which an execution is kept after its attempt ends. It is not kept indefinitely, because the next
 * attempt may run in another process, and an aborted function may never finish.
 */
const RETENTION_MS = 15 * 60_000;

export const ABORT_REASON_SUPERSEDED = "a newer attempt has started";

interface RunningAttempt {
  readonly start: Pick<StartMessage, "invocationId" | "attempt" | "deployment">;
  readonly undos?: { recordLateResult(completionId: number): void };
  abort(reason: string): void;
}

interface Orphan {
  readonly execution: StepExecution;
  readonly overdueAt: number;
}

/** Returns the group of an attempt's executions: the object key for exclusive handlers, and the invocation for all others. */
export function stepExecutionGroupKey(
  { deployment, service, scope, key, invocationId }: StartMessage,
  isExclusive: boolean,
): string {
  if (!isExclusive) return `${deployment}/${invocationId}`;
  // Only the last part, the key, may contain a slash, so the name is unambiguous.
  return `${deployment}/${service}/${scope === undefined ? "" : encodeURIComponent(scope)}/${key}`;
}

/**
 * Tracks the step executions whose attempt has ended, for all handlers in this process.
 *
 * A running function cannot be stopped from outside. Its signal can only ask it to stop. A step is therefore retried or
 * undone only after its earlier executions have finished. A step in an object handler also waits for the executions of
 * earlier calls for the same key. If an attempt ends because one step failed, the other step functions keep running, and the
 * next attempt uses their results. It also uses the results that a lost connection kept from being recorded.
 *
 * Executions are grouped by object key, or otherwise by invocation. A group's name starts with the deployment id, because
 * workflows and calls with an idempotency key have the same invocation ids in every engine.
 */
export class OrphanedExecutions {
  /**
   * The newest attempt of each invocation. An older attempt may still be open if the connection to its engine was lost
   * silently.
   */
  readonly #attempts = new HighChurnMap<string, RunningAttempt>();
  /** Executions by group, oldest first. */
  readonly #orphans = new Map<string, Orphan[]>();
  readonly lateResults: LateResultStore = new LateResultStore();

  /** Keeps the value that an aborted execution returns, and lets the invocation's open attempt record it. */
  keepLateResult(start: RunningAttempt["start"], execution: StepExecution): void {
    execution.whenFinished(() => {
      const { end, completionId } = execution;
      if (end?.kind !== "returned" || end.value === undefined) return;
      this.lateResults.add(start, completionId, end.value);
      this.#attempts.get(start.invocationId)?.undos?.recordLateResult(completionId);
    });
  }

  attemptBegins(attempt: RunningAttempt): void {
    const { invocationId, deployment } = attempt.start;
    const known = this.#attempts.get(invocationId);
    const isOlder = known?.start.deployment === deployment && known.start.attempt < attempt.start.attempt;
    if (isOlder) known.abort(ABORT_REASON_SUPERSEDED);
    this.#attempts.set(invocationId, attempt);
  }

  /** Returns true if this attempt, or a newer attempt of the same invocation, is running. */
  isOpen({ invocationId, deployment, attempt }: RunningAttempt["start"]): boolean {
    const known = this.#attempts.get(invocationId)?.start;
    return known !== undefined && known.deployment === deployment && known.attempt >= attempt;
  }

  attempts(): Iterable<RunningAttempt> {
    return this.#attempts.values();
  }

  attemptEnds(attempt: RunningAttempt): void {
    const { invocationId } = attempt.start;
    if (this.#attempts.get(invocationId) === attempt) this.#attempts.delete(invocationId);
  }

  /** Returns the invocations that have a function that is still running, or whose result no attempt has consumed yet. */
  invocationIds(): readonly string[] {
    const ids = new Set<string>();
    for (const left of this.#orphans.values())
      for (const { execution } of left) ids.add(execution.invocationId);
    return [...ids];
  }

  isExecuting(invocationId: string): boolean {
    for (const left of this.#orphans.values())
      if (left.some(({ execution }) => execution.invocationId === invocationId)) return true;
    return false;
  }

  /** Returns the invocation's aborted executions that are still running and still block the next execution. */
  blocking(invocationId: string, now: number): readonly StepExecution[] {
    return [...this.#orphans.values()]
      .flatMap((left) => left.map(({ execution }) => execution))
      .filter((one) => one.invocationId === invocationId && one.end === undefined && one.blocksUntil > now);
  }

  of(group: string): readonly StepExecution[] {
    if (this.#orphans.size === 0) return NONE;
    return this.#orphans.get(group)?.map(({ execution }) => execution) ?? NONE;
  }

  /** Keeps an execution until `take` is called. An aborted execution is kept only until its function finishes. */
  add(execution: StepExecution, now: number): void {
    execution.owner = undefined;
    if (execution.isAborted && execution.end !== undefined) return;
    this.#dropOverdue(now);
    const left = { execution, overdueAt: Math.max(now + RETENTION_MS, execution.stopBy) };
    const others = this.#orphans.get(execution.group);
    if (others === undefined) this.#orphans.set(execution.group, [left]);
    else others.push(left);
    execution.whenFinished(() => {
      if (execution.isAborted) this.take(execution);
    });
  }

  /** Removes an execution that a newer attempt has adopted, or that is no longer needed. */
  take(execution: StepExecution): void {
    const left = this.#orphans.get(execution.group);
    const index = left?.findIndex((one) => one.execution === execution) ?? -1;
    if (left === undefined || index < 0) return;
    left.splice(index, 1);
    if (left.length === 0) this.#orphans.delete(execution.group);
  }

  /** Aborts the running executions of an endpoint that has closed. Other endpoints in this process keep theirs. */
  abortStartedBy(process: object, reason: Error, now: number): void {
    for (const { execution } of [...this.#orphans.values()].flat())
      if (isStepRunning(execution) && execution.wasStartedBy(process)) execution.abort(reason, now);
  }

  /** Removes the executions of a completed invocation that has its own group. No later step can conflict with them. */
  forget(group: string): void {
    this.#orphans.delete(group);
  }

  /**
   * Drops expired executions. This runs when an execution is added rather than on a timer, which would keep the process
   * alive.
   */
  #dropOverdue(now: number): void {
    for (const left of this.#orphans.values()) {
      const overdue = left.filter(({ overdueAt }) => overdueAt <= now);
      if (overdue.length === 0) return; // The remaining groups are newer, so they have not expired either.
      for (const { execution } of overdue) {
        execution.abort(new Error("no attempt requested the result of this execution"), now);
        this.take(execution);
      }
    }
  }
}

const NONE: readonly StepExecution[] = [];

/**
 * Calls `callback` when all executions have finished, or after `ms` at the latest. Returns a function that cancels the
 * callback.
 */
export function whenStepsFinished(
  executions: readonly StepExecution[],
  ms: number,
  timers: { set(ms: number, callback: () => void): () => void },
  callback: () => void,
): () => void {
  let missing = executions.length;
  let isOver = false;
  const end = (): void => {
    if (isOver) return;
    isOver = true;
    stopTimer();
    callback();
  };
  const stopTimer = timers.set(ms, end);
  for (const execution of executions) {
    execution.whenFinished(() => {
      missing -= 1;
      if (missing === 0) end();
    });
  }
  return () => {
    isOver = true;
    stopTimer();
  };
}

/** The number of tokens per log position. Executions beyond this number share the last token. */
const TOKENS_PER_POSITION = 4096;

/**
 * Generates fencing tokens for the executions of one attempt. The tokens are greater than those of all earlier attempts, and
 * smaller than those of all later attempts.
 *
 * Each token is based on a log position. An attempt starts at the position `fence`, and the next attempt starts at a later
 * position. Within an attempt, the position is incremented when the engine acknowledges a result that was proposed after the
 * previous increment. Such an acknowledgement proves that the log has grown by at least one position. A position is
 * therefore never used before the log has reached it, no matter how many steps run concurrently.
 */
export class FencingTokenSource {
  #position: number;
  #executions = 0;
  /** False if the engine sends no position. In that case tokens are ordered only by attempt. */
  readonly #isPosition: boolean;
  /** The step whose acknowledgement proves that the log has reached the next position. */
  #witness: number | undefined = undefined;

  constructor({ fence, attempt }: Pick<StartMessage, "fence" | "attempt">) {
    this.#position = fence ?? attempt;
    this.#isPosition = fence !== undefined;
  }

  next(): number {
    this.#executions = Math.min(this.#executions + 1, TOKENS_PER_POSITION - 1);
    return this.#position * TOKENS_PER_POSITION + this.#executions;
  }

  proposed(completionId: number): void {
    this.#witness ??= completionId;
  }

  acknowledged(completionId: number): void {
    if (!this.#isPosition || completionId !== this.#witness) return;
    this.#witness = undefined;
    this.#position += 1;
    this.#executions = 0;
  }
}

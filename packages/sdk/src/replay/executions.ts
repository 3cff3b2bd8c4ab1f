/** Executions of steps' functions. One can outlive the attempt that started it, so nothing here depends on a session. */
import { BusyMap, stepKey, type StartMessage } from "@holdfast/protocol";

import type { StepContext } from "../context.ts";
import { CancelledError, isInstance, readable } from "../errors.ts";
import { guardedController, type ListenerHost } from "./abort-listeners.ts";

/** How the function ended. */
export type ExecutionEnd =
  | { readonly kind: "returned"; readonly value: unknown }
  | { readonly kind: "threw"; readonly error: unknown };

/** The attempt that started an execution. */
interface StartingAttempt extends ListenerHost {
  readonly cancelledLater?: ((reason: CancelledError) => void) | undefined;
}

/** One execution, and the argument that its function gets. */
export class Execution implements StepContext {
  /** Executions of the same group must not run at the same time, see `LeftExecutions`. */
  readonly group: string;
  readonly invocationId: string;
  readonly completionId: number;
  readonly #keptKey: string | undefined;
  readonly attempt: number;
  readonly fencingToken: number;
  /** Start, as `Environment.elapsed` counts. */
  readonly startedAt: number;
  /** How long it may go on after it was aborted. */
  readonly stopTimeoutMs: number;
  /**
   * After an abort: the next execution waits for the end of this one until then. Counted like `startedAt`, as is `stopBy`.
   */
  blocksUntil = 0;
  /** After an abort: the undo of the step waits for the end of this execution until then. */
  stopBy = 0;
  /** The step that gets the result, unless none needs it any more. */
  owner: { executionEnded(execution: Execution, end: ExecutionEnd): void } | undefined = undefined;
  #end: ExecutionEnd | undefined = undefined;
  /** Created when the function first reads its signal, because an AbortController is expensive. */
  #controller: AbortController | undefined = undefined;
  #abortReason: unknown = undefined;
  #restListeners: Array<() => void> | undefined = undefined;
  readonly #attempt: StartingAttempt;

  constructor(of: {
    readonly startedBy: StartingAttempt;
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
      this.#controller = guardedController(this.#attempt);
      if (this.isAborted) this.#controller.abort(this.#abortReason);
    }
    return this.#controller.signal;
  }

  get idempotencyKey(): string {
    return this.#keptKey ?? stepKey(this.invocationId, this.completionId);
  }

  get isAborted(): boolean {
    return this.#abortReason !== undefined;
  }

  /** How the function ended; `undefined` while it is running. */
  get end(): ExecutionEnd | undefined {
    return this.#end;
  }

  /** Calls the function. A synchronous function ends, and its owner gets the result, before this returns. */
  begin(run: () => unknown): void {
    try {
      const value = run();
      if (!isThenable(value)) {
        this.#settle({ kind: "returned", value });
        return;
      }
      // The same as `await`, for any thenable.
      Promise.resolve(value).then(
        (result) => this.#settle({ kind: "returned", value: result }),
        (error: unknown) => this.#settle({ kind: "threw", error }),
      );
    } catch (error) {
      this.#settle({ kind: "threw", error });
    }
  }

  /** `blockMs`: how long the next execution waits for the end of this one. */
  abort(reason: unknown, now: number, blockMs = this.stopTimeoutMs): void {
    // The function may watch `ctx.cancelSignal` of an attempt that has ended, and that no cancellation reaches.
    if (isInstance(reason, CancelledError)) this.#attempt.cancelledLater?.(reason);
    if (this.isAborted) return;
    this.blocksUntil = now + blockMs;
    this.stopBy = now + this.stopTimeoutMs;
    this.#abortReason = reason ?? new Error("aborted");
    this.#controller?.abort(this.#abortReason);
  }

  /** Calls back when the function has ended, immediately if it already has. */
  whenAtRest(callback: () => void): void {
    if (this.#end === undefined) (this.#restListeners ??= []).push(callback);
    else callback();
  }

  #settle(result: ExecutionEnd): void {
    const end = result.kind === "threw" ? { ...result, error: readable(result.error) } : result;
    this.#end = end;
    const listeners = this.#restListeners;
    this.#restListeners = undefined;
    this.owner?.executionEnded(this, end);
    if (listeners !== undefined) for (const listener of listeners) listener();
  }
}

function isThenable(value: unknown): value is PromiseLike<unknown> {
  if (value === null || (typeof value !== "object" && typeof value !== "function")) return false;
  return typeof (value as { readonly then?: unknown }).then === "function";
}

/**
 * Shortest time for which an execution is kept. It has an end, because another process may make the next attempt, and an aborted
 * function may never end.
 */
const KEPT_MS = 15 * 60_000;

interface RunningAttempt {
  readonly start: Pick<StartMessage, "invocationId" | "attempt" | "deployment">;
  abort(reason: string): void;
}

interface Left {
  readonly execution: Execution;
  readonly overdueAt: number;
}

/** Group of an attempt's executions: the object's key for exclusive handlers, the invocation for all others. */
export function groupOf(
  { deployment, service, scope, key, invocationId }: StartMessage,
  isExclusive: boolean,
): string {
  if (!isExclusive) return `${deployment}/${invocationId}`;
  // Only the last part, the key, may contain a slash, so the name is unambiguous.
  return `${deployment}/${service}/${scope === undefined ? "" : encodeURIComponent(scope)}/${key}`;
}

/**
 * Executions of steps whose attempt has ended, for all handlers of this process.
 *
 * A running function cannot be stopped from outside, only asked to stop by its signal. So a step is executed again, or undone,
 * only after its earlier executions have ended, and a step of an object only after those of earlier calls for the same key. If an
 * attempt ended because another step failed, the function continues, and the next attempt takes its result.
 *
 * Executions are grouped by the key of an object, or else by invocation. A group's name begins with the deployment, because the
 * ids of workflows and of calls with an idempotency key are the same in every engine.
 */
export class LeftExecutions {
  /**
   * The newest attempt of each invocation. An older one may still be open, if the connection of its engine was lost without
   * notice.
   */
  readonly #attempts = new BusyMap<string, RunningAttempt>();
  /** Executions by group, the oldest first. */
  readonly #left = new Map<string, Left[]>();

  attemptBegins(attempt: RunningAttempt): void {
    const { invocationId, deployment } = attempt.start;
    const known = this.#attempts.get(invocationId);
    const isOlder = known?.start.deployment === deployment && known.start.attempt < attempt.start.attempt;
    if (isOlder) known.abort("a newer attempt began");
    this.#attempts.set(invocationId, attempt);
  }

  /** True if this attempt, or a newer one of the same invocation, is running. */
  isOpen({ invocationId, deployment, attempt }: RunningAttempt["start"]): boolean {
    const known = this.#attempts.get(invocationId)?.start;
    return known !== undefined && known.deployment === deployment && known.attempt >= attempt;
  }

  attemptEnds(attempt: RunningAttempt): void {
    const { invocationId } = attempt.start;
    if (this.#attempts.get(invocationId) === attempt) this.#attempts.delete(invocationId);
  }

  /** Invocations with a function that is still running, or whose result no attempt has taken yet. */
  invocationIds(): readonly string[] {
    const ids = new Set<string>();
    for (const left of this.#left.values()) for (const { execution } of left) ids.add(execution.invocationId);
    return [...ids];
  }

  isAtWork(invocationId: string): boolean {
    for (const left of this.#left.values())
      if (left.some(({ execution }) => execution.invocationId === invocationId)) return true;
    return false;
  }

  /** Aborted functions of the invocation that are still running, and have time left to end. */
  blocking(invocationId: string, now: number): readonly Execution[] {
    return [...this.#left.values()]
      .flatMap((left) => left.map(({ execution }) => execution))
      .filter((one) => one.invocationId === invocationId && one.end === undefined && one.blocksUntil > now);
  }

  of(group: string): readonly Execution[] {
    if (this.#left.size === 0) return NONE;
    return this.#left.get(group)?.map(({ execution }) => execution) ?? NONE;
  }

  /** Keeps an execution until `take`. An aborted one is kept until it has ended. */
  add(execution: Execution, now: number): void {
    execution.owner = undefined;
    if (execution.isAborted && execution.end !== undefined) return;
    this.#dropOverdue(now);
    const left = { execution, overdueAt: Math.max(now + KEPT_MS, execution.stopBy) };
    const others = this.#left.get(execution.group);
    if (others === undefined) this.#left.set(execution.group, [left]);
    else others.push(left);
    execution.whenAtRest(() => {
      if (execution.isAborted) this.take(execution);
    });
  }

  /** Removes an execution, because a newer attempt has taken it over or nothing needs it. */
  take(execution: Execution): void {
    const left = this.#left.get(execution.group);
    const index = left?.findIndex((one) => one.execution === execution) ?? -1;
    if (left === undefined || index < 0) return;
    left.splice(index, 1);
    if (left.length === 0) this.#left.delete(execution.group);
  }

  /** Call when an invocation has ended that is a group of its own: no later step can collide with its functions. */
  forget(group: string): void {
    this.#left.delete(group);
  }

  /** Called when another execution is added, instead of by a timer, which would keep the process from ending. */
  #dropOverdue(now: number): void {
    for (const left of this.#left.values()) {
      const overdue = left.filter(({ overdueAt }) => overdueAt <= now);
      if (overdue.length === 0) return; // Later groups are younger.
      for (const { execution } of overdue) {
        execution.abort(new Error("no attempt has asked for the result of this execution"), now);
        this.take(execution);
      }
    }
  }
}

const NONE: readonly Execution[] = [];

/** Calls back when all executions have ended, after `ms` at the latest. Returns a function that cancels the callback. */
export function whenAllAtRest(
  executions: readonly Execution[],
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
    execution.whenAtRest(() => {
      missing -= 1;
      if (missing === 0) end();
    });
  }
  return () => {
    isOver = true;
    stopTimer();
  };
}

/** Tokens per position. Executions beyond that number share the last one. */
const TOKENS_PER_POSITION = 4096;

/**
 * Fencing tokens for the executions of one attempt: greater than those of all earlier attempts, smaller than those of all later
 * ones.
 *
 * An attempt starts at a position of the log, its `fence`, and the next attempt at a later one. Within an attempt, the position
 * may be counted up when the engine acknowledges a result that was proposed after the last count: the log has then grown by at
 * least one position. So no position is used before the log has reached it, however many steps run at once.
 */
export class FencingTokens {
  #position: number;
  #executions = 0;
  /** False if the engine sends no position. Then tokens are ordered by attempt only. */
  readonly #isPosition: boolean;
  /** Step whose acknowledgement proves that the log has reached the next position. */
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

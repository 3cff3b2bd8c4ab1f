/** One execution of a step's function. It can outlive the attempt that started it, so it does not depend on a session. */
import { stepKey } from "@holdfast/protocol";

import type { StepContext } from "../context.ts";
import { readable } from "../errors.ts";

/** How the function ended. */
export type ExecutionEnd =
  | { readonly kind: "returned"; readonly value: unknown }
  | { readonly kind: "threw"; readonly error: unknown };

/** The step that receives the result of an execution. */
export interface ExecutionOwner {
  executionEnded(execution: Execution, end: ExecutionEnd): void;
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
  /** Gets the result, unless no step needs it any more. */
  owner: ExecutionOwner | undefined = undefined;
  #end: ExecutionEnd | undefined = undefined;
  /** Created when the function first reads its signal, because an AbortController is expensive. */
  #controller: AbortController | undefined = undefined;
  #abortReason: unknown = undefined;
  #restListeners: Array<() => void> | undefined = undefined;

  constructor(of: {
    readonly group: string;
    readonly invocationId: string;
    readonly completionId: number;
    readonly keptKey?: string | undefined;
    readonly attempt: number;
    readonly fencingToken: number;
    readonly startedAt: number;
    readonly stopTimeoutMs: number;
  }) {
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
      this.#controller = new AbortController();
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

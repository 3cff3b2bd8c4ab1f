/** An operation is anything that a handler can wait for. A `ctx` call creates an operation, and a notification settles it. */
import type { NotificationResult } from "@holdfast/protocol";

import { markIgnorableError } from "./async-contexts.ts";
import { linkDerivedPromise, suppressUnhandledRejection } from "./derived-promise.ts";
import { AttemptOver } from "./error-conversion.ts";
import { queueMicrotask } from "./microtask-drain.ts";

/** Counts the operations whose outcome the handler has received. */
export interface SettledOperationCounter {
  count: number;
  /** The highest `Operation.position` among those outcomes, apart from cancellations. */
  position: number;
  /** Called before an operation reads its result. */
  onResult: ((operation: DurableOp, result: NotificationResult) => void) | undefined;
}

/**
 * A native promise that tracks whether it is being awaited. A plain promise cannot distinguish "suspend until this
 * completes" from "started and forgotten".
 */
export class DurablePromise<Value> extends Promise<Value> {
  /** True if `then` was called, whether by `await`, by a combinator, or directly. */
  awaited = false;
  onAwaited: (() => void) | undefined = undefined;
  /** The counter of outcomes that the handler has received, and its value when this promise was last awaited. */
  receipts: SettledOperationCounter | undefined = undefined;
  receiptsBefore = 0;
  /** Private, because `JSON.stringify` would fail on the cycle. */
  readonly #operation: DurableOp | undefined;

  constructor(executor: ConstructorParameters<typeof Promise<Value>>[0], operation?: DurableOp) {
    super(executor);
    this.#operation = operation;
  }

  get operation(): DurableOp | undefined {
    return this.#operation;
  }

  /** `then` and the combinators return native promises. */
  static override get [Symbol.species](): PromiseConstructor {
    return Promise;
  }

  // oxlint-disable-next-line unicorn/no-thenable -- this class is a promise
  override then<Fulfilled = Value, Rejected = never>(
    onFulfilled?: ((value: Value) => Fulfilled | PromiseLike<Fulfilled>) | null,
    onRejected?: ((reason: unknown) => Rejected | PromiseLike<Rejected>) | null,
  ): Promise<Fulfilled | Rejected> {
    const operation = this.#operation;
    this.markAwaited();
    if (operation === undefined) return super.then(onFulfilled, onRejected);
    operation.use();
    operation.subscribed(onFulfilled, onRejected);
    const delay = operation.throttle?.();
    if (delay !== undefined) return delay.then(() => super.then(onFulfilled, onRejected));
    return linkDerivedPromise(super.then(onFulfilled, onRejected), operation, 1);
  }

  markAwaited(): void {
    this.awaited = true;
    this.receiptsBefore = this.receipts?.count ?? 0;
    this.onAwaited?.();
  }
}

/**
 * Returns a promise that never settles. Every `ctx` call returns one after the attempt has ended, so the handler never
 * resumes and is garbage-collected.
 */
export function neverSettles(): Promise<never> {
  return new DurablePromise<never>(() => undefined);
}

export type DurableOpKind =
  | "run"
  | "sleep"
  | "call"
  | "call id"
  | "send"
  | "promise"
  | "peek"
  | "settle"
  | "awakeable"
  | "signal"
  | "waitFor"
  | "event request"
  | "attach"
  | "output"
  | "state"
  | "reschedule";

/**
 * Converts the result in a notification to the value of the promise. If the reader throws, the promise is rejected. A reader
 * that returns a promise must pass it through `Session.inTurn`.
 */
export type ResultDecoder<Value> = (
  result: NotificationResult,
  operation?: DurableOp,
) => Value | Promise<Value>;

/** The notification that an operation waits for, in the form used in a suspension message. */
export type AwaitedNotification =
  | { readonly kind: "completion"; readonly id: number }
  | { readonly kind: "signal"; readonly index: number }
  | { readonly kind: "named signal"; readonly name: string };

export class DurableOp<Value = unknown> {
  readonly kind: DurableOpKind;
  /** The name to use in messages, e.g. the name of the step or of the called handler. */
  readonly name: string;
  readonly awaits: AwaitedNotification;
  readonly promise: DurablePromise<Value>;
  /** The promise that the handler holds. This is `promise`, unless the SDK awaits `promise` itself. See `wrap`. */
  exposed: DurablePromise<unknown>;
  isSettled = false;
  /** The round in which the operation started. No notification is delivered between operations of the same round. */
  round = 0;
  /** For a sleep, its end time on the `Environment.elapsed` clock. */
  endsAt = 0;
  /** For a `ctx.run` operation, the step. The step keeps the recorded result even if the operation is never awaited. */
  step: { outcome: NotificationResult | undefined } | undefined = undefined;
  /** True if the operation was rejected because the invocation was cancelled. */
  isCancelled = false;
  /** For the operation that waits for a callee's invocation id, the operation that waits for the call's result. */
  call: DurableOp | undefined = undefined;
  /** For a call and for its callee's id, the recorded result. An undo needs it even if the operation was rejected or withdrawn. */
  callResult: NotificationResult | undefined = undefined;
  /** True for a call that `cancelLosers` has cancelled. */
  isCancelledLoser = false;
  /** False if the operation never started, so that no notification will arrive for it. */
  isRegistered = false;
  isCleanup = false;
  /** See `StrictCancellation.throttle`. */
  throttle: (() => Promise<void> | undefined) | undefined = undefined;
  /** For a wait with a timeout, the sleep. */
  timeout: DurableOp | undefined = undefined;
  /** For a wait with a timeout, the promise that the handler holds. */
  timedPromise: Promise<unknown> | undefined = undefined;
  /** The position of the result among the journal's notifications. `Infinity` if a cancellation rejected the operation. */
  position: number | undefined = undefined;
  /** How often code has called `await` or `then` on `promise`, or on a promise that derives from it. See `excludeRaceFromUseCount`. */
  uses = 0;
  /** The uses without a rejection handler, which only pass a failure on to a derived promise. */
  #forwardingUses = 0;
  /** The error with which the operation was rejected. */
  failure: unknown = undefined;
  /** True if the handler need not await the operation, because a race or `transaction` deals with its outcome. */
  isExempt = false;
  /** Receives the first argument of each `then`. Set only for development warnings. */
  onSubscribed: ((onFulfilled: unknown) => void) | undefined = undefined;
  /** The callbacks of the undecided races that contain the operation. */
  races: Set<() => void> | undefined = undefined;
  /** Called once, when the handler first asks for the result. */
  onNeeded: (() => void) | undefined = undefined;
  /** Called when a paused operation resumes. */
  onResumed: (() => void) | undefined = undefined;
  /** Set while the operation is paused. A result that arrives during that time is kept here. */
  #pause: { readonly restore: () => void; result?: NotificationResult } | undefined = undefined;
  readonly #read: ResultDecoder<Value>;
  #resolve!: (value: Value) => void;
  #reject!: (reason: unknown) => void;

  constructor(kind: DurableOpKind, name: string, awaits: AwaitedNotification, read: ResultDecoder<Value>) {
    this.kind = kind;
    this.name = name;
    this.awaits = awaits;
    this.#read = read;
    this.promise = new DurablePromise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    }, this as DurableOp);
    this.exposed = this.promise;
  }

  /** The operations whose result ends the wait for this one. */
  get parts(): readonly DurableOp[] {
    return this.timeout === undefined ? [this as DurableOp] : [this as DurableOp, this.timeout];
  }

  /** The promise that `ctx` returned, as opposed to one that the handler has derived from it. */
  get handle(): Promise<unknown> {
    return this.timedPromise ?? this.exposed;
  }

  /** True for an unsettled step or call, and for a wait on which a branch of the handler may be blocked. */
  get isInFlight(): boolean {
    const { kind } = this;
    if (this.isSettled || kind === "call id" || kind === "event request") return false;
    return kind === "run" || kind === "call" || (this.exposed.awaited && !this.isPaused);
  }

  /** True if the operation lost a race, and the handler has not awaited it since. */
  get isPaused(): boolean {
    return this.#pause !== undefined;
  }

  pause(restore: () => void): void {
    this.#pause = { restore };
    this.promise.awaited = false;
  }

  resume(): void {
    const { onNeeded } = this;
    this.onNeeded = undefined;
    onNeeded?.();
    const pause = this.#pause;
    if (pause === undefined) return;
    this.#pause = undefined;
    this.promise.markAwaited();
    try {
      pause.restore();
    } catch (error) {
      this.#pause = pause;
      throw error;
    }
    if (pause.result !== undefined) this.settle(pause.result, this.position ?? 0);
    this.onResumed?.();
  }

  use(): void {
    this.uses += 1;
    const { timeout } = this;
    if (timeout?.position !== undefined && timeout.position < (this.position ?? 0)) timeout.resume();
    this.resume();
    if (this.position === undefined) timeout?.resume();
  }

  subscribed(onFulfilled: unknown, onRejected: unknown): void {
    if (typeof onRejected !== "function") this.#forwardingUses += 1;
    this.onSubscribed?.(onFulfilled);
  }

  /** True if the operation has failed, and no `await`, combinator or rejection handler has asked for its error. */
  get hasIgnoredFailure(): boolean {
    if (this.failure === undefined || this.isExempt || this.isCancelled) return false;
    // These kinds are parts of a call or a wait, which has its own outcome.
    return this.uses <= this.#forwardingUses && this.kind !== "call id" && this.kind !== "event request";
  }

  enterRace(onResult: () => void): void {
    (this.races ??= new Set()).add(onResult);
    this.resume();
    this.promise.markAwaited();
  }

  #arrive(position: number): void {
    this.position ??= position;
    if (this.races !== undefined) for (const onResult of this.races) onResult();
  }

  /**
   * Like `promise.then`, but the SDK's own `then` call does not count as receiving a cancellation. The handler receives the
   * cancellation only if it awaits the returned promise.
   */
  wrap<Wrapped>(convert: (value: Value) => Wrapped | Promise<Wrapped>): Promise<Wrapped> {
    const { onAwaited, receipts } = this.promise;
    this.promise.onAwaited = undefined;
    const wrapped = new DurablePromise<Wrapped>((resolve, reject) => {
      const settle = (value: Value): void => {
        try {
          resolve(convert(value));
        } catch (error) {
          reject(error);
        }
      };
      this.promise.then(settle, (error: unknown) => {
        if (this.isCancelled) suppressUnhandledRejection(wrapped);
        reject(error);
      });
    });
    wrapped.onAwaited = onAwaited;
    wrapped.receipts = receipts;
    this.exposed = wrapped;
    return wrapped;
  }

  /** Settles the operation with the result of a notification. Later results are ignored. */
  settle(result: NotificationResult, position: number): void {
    if (this.isSettled) return;
    this.#arrive(position);
    if (this.#pause !== undefined) {
      this.#pause.result ??= result;
      return;
    }
    this.promise.receipts?.onResult?.(this as DurableOp, result);
    let value: Value | Promise<Value>;
    try {
      value = this.#read(result, this as DurableOp);
    } catch (error) {
      this.#readFailed(error);
      return;
    }
    // `instanceof` alone would read the placeholder of an omitted result.
    if ((value as Promise<Value> | undefined)?.then !== undefined && value instanceof Promise)
      this.#settleLater(value);
    else this.resolve(value as Value);
  }

  /** Call from a reader that then throws `AttemptOver`. Reads `result` again once `ready` has resolved. */
  readAgain(ready: Promise<unknown>, result: NotificationResult): void {
    this.#settleLater(ready.then(() => this.#read(result, this as DurableOp)));
  }

  #settleLater(value: Promise<Value>): void {
    value.then(
      (late) => this.resolve(late),
      (error: unknown) => this.#readFailed(error),
    );
  }

  #readFailed(error: unknown): void {
    // `AttemptOver` leaves the promise pending. Either the attempt has ended, or a cancellation will settle the promise.
    if (!(error instanceof AttemptOver)) this.reject(error);
  }

  resolve(value: Value): void {
    if (this.isSettled) return;
    this.isSettled = true;
    this.#resolve(value);
    this.#countReceipt();
  }

  /**
   * Withdraws an operation whose result is no longer needed. Its promise never settles, and it does not prevent the attempt
   * from suspending.
   */
  withdraw(): void {
    this.isSettled = true;
  }

  reject(error: unknown): void {
    if (this.isSettled) return;
    this.isSettled = true;
    this.failure = error;
    this.#arrive(Infinity);
    suppressUnhandledRejection(this.promise);
    markIgnorableError(error);
    this.#reject(error);
    this.#countReceipt();
  }

  #countReceipt(): void {
    const { receipts, awaited } = this.exposed;
    if (receipts === undefined) return;
    if (awaited) this.#receive(receipts);
    // Each later await also receives the outcome. Counting is deferred, so that the other promises of the same
    // `Promise.race` are awaited first.
    this.exposed.onAwaited = () => queueMicrotask(() => this.#receive(receipts));
  }

  #receive(receipts: SettledOperationCounter): void {
    const { position = 0 } = this;
    receipts.count += 1;
    if (position > receipts.position && position !== Infinity) receipts.position = position;
  }
}

/** Describes an operation, e.g. `ctx.run("pay")`. */
export function describeOperation({ kind, name }: DurableOp): string {
  return `ctx.${kind}(${name === "" ? "" : JSON.stringify(name)})`;
}

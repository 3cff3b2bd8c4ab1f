/** An operation is anything that a handler can wait for. A `ctx` call creates an operation, and a notification settles it. */
import {
  CANCEL_SIGNAL,
  type AwaitingSet,
  type NotificationResult,
  type Result,
  type SignalNotification,
} from "@holdfast/protocol";

import { excuseError } from "./async-contexts.ts";
import { AttemptOver } from "./failure.ts";
import { queueMicrotask } from "./turns.ts";

/** Counts the operations whose outcome the handler has received. */
interface Receipts {
  count: number;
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
  receipts: Receipts | undefined = undefined;
  receiptsBefore = 0;

  /** `then` and the combinators return plain promises, which need no tracking. */
  static override get [Symbol.species](): PromiseConstructor {
    return Promise;
  }

  // oxlint-disable-next-line unicorn/no-thenable -- this class is a promise
  override then<Fulfilled = Value, Rejected = never>(
    onFulfilled?: ((value: Value) => Fulfilled | PromiseLike<Fulfilled>) | null,
    onRejected?: ((reason: unknown) => Rejected | PromiseLike<Rejected>) | null,
  ): Promise<Fulfilled | Rejected> {
    this.awaited = true;
    this.receiptsBefore = this.receipts?.count ?? 0;
    this.onAwaited?.();
    return super.then(onFulfilled, onRejected);
  }
}

/** Prevents the runtime from reporting a rejection that the handler may still await. It does not set `awaited`. */
function excuseRejection(promise: Promise<unknown>): void {
  void Promise.prototype.then.call(promise, undefined, ignore);
}

function ignore(): void {
  // Ignoring the rejection here does not hide it: a later `await` of the promise still throws.
}

/**
 * Returns a promise that never settles. Every `ctx` call returns one after the attempt has ended, so the handler never
 * resumes and is garbage-collected.
 */
export function neverSettles(): Promise<never> {
  return new DurablePromise<never>(ignore);
}

export type OperationKind =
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
export type Reader<Value> = (result: NotificationResult) => Value | Promise<Value>;

/** The notification that an operation waits for, in the form used in a suspension message. */
export type Awaited =
  | { readonly kind: "completion"; readonly id: number }
  | { readonly kind: "signal"; readonly index: number }
  | { readonly kind: "named signal"; readonly name: string };

export class Operation<Value = unknown> {
  readonly kind: OperationKind;
  /** The name to use in messages, e.g. the name of the step or of the called handler. */
  readonly name: string;
  readonly awaits: Awaited;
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
  call: Operation | undefined = undefined;
  readonly #read: Reader<Value>;
  #resolve!: (value: Value) => void;
  #reject!: (reason: unknown) => void;

  constructor(kind: OperationKind, name: string, awaits: Awaited, read: Reader<Value>) {
    this.kind = kind;
    this.name = name;
    this.awaits = awaits;
    this.#read = read;
    this.promise = new DurablePromise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
    this.exposed = this.promise;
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
      this.promise.then(settle, reject);
    });
    wrapped.onAwaited = onAwaited;
    wrapped.receipts = receipts;
    this.exposed = wrapped;
    return wrapped;
  }

  /** Settles the operation with the result of a notification. Later results are ignored. */
  settle(result: NotificationResult): void {
    if (this.isSettled) return;
    let value: Value | Promise<Value>;
    try {
      value = this.#read(result);
    } catch (error) {
      this.#readFailed(error);
      return;
    }
    if (value instanceof Promise)
      value.then(
        (late) => this.resolve(late),
        (error: unknown) => this.#readFailed(error),
      );
    else this.resolve(value);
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
    excuseRejection(this.promise);
    excuseError(error);
    this.#reject(error);
    this.#countReceipt();
  }

  #countReceipt(): void {
    const { receipts, awaited } = this.exposed;
    if (receipts === undefined) return;
    if (awaited) receipts.count += 1;
    // Each later await also receives the outcome. Counting is deferred, so that the other promises of the same
    // `Promise.race` are awaited first.
    this.exposed.onAwaited = () => queueMicrotask(() => void (receipts.count += 1));
  }
}

/** Describes an operation, e.g. `ctx.run("pay")`. */
export function describeOperation({ kind, name }: Operation): string {
  return `ctx.${kind}(${name === "" ? "" : JSON.stringify(name)})`;
}

const PRUNE_AT_MIN = 64;

/** Holds all operations of an attempt, and maps each notification to the operation that it settles. */
export class OperationTable {
  readonly #byCompletion: Array<Operation | undefined> = [];
  readonly #bySignal = new Map<number, Operation>();
  readonly named = new NamedSignals();
  /** The number of the current round. Every delivery starts a new round. */
  round = 0;
  readonly receipts: Receipts = { count: 0 };
  /** The number of signal waits and awakeables that the handler has started. The journal has no commands for them. */
  waitsWithoutCommand = 0;
  /** Results that arrived before the code issued their operation. */
  readonly #earlyCompletions = new Map<number, NotificationResult>();
  readonly #earlySignals = new Map<number, Result>();
  /** Unsettled operations in creation order. Settled operations remain until the next pruning. */
  #live: Operation[] = [];
  #pruneAt = PRUNE_AT_MIN;

  beginRound(): void {
    this.round += 1;
  }

  /** Registers an operation, and settles it immediately if its notification has already arrived. */
  add(operation: Operation): void {
    if (this.#live.length >= this.#pruneAt) this.#prune();
    this.#live.push(operation);
    operation.round = this.round;
    operation.promise.receipts = this.receipts;
    const { awaits } = operation;
    if (awaits.kind !== "completion") this.waitsWithoutCommand += 1;
    if (awaits.kind === "completion") this.#addCompletion(awaits.id, operation);
    else if (awaits.kind === "signal") this.#addSignal(awaits.index, operation);
    else this.named.add(awaits.name, operation);
  }

  byCompletion(id: number): Operation | undefined {
    return this.#byCompletion[id];
  }

  deliverSignal(signal: SignalNotification): void {
    const { signalName, index, result } = signal;
    if (signalName !== undefined) {
      this.named.deliver(signalName, signal);
    } else if (index !== undefined) {
      const operation = this.#bySignal.get(index);
      if (operation === undefined) this.#earlySignals.set(index, result);
      else operation.settle(result);
    }
  }

  /**
   * Settles the operation with this completion id and returns it. Keeps the result if the code has not issued the operation yet.
   */
  complete(completionId: number, result: NotificationResult): Operation | undefined {
    const operation = this.#byCompletion[completionId];
    if (operation === undefined) {
      this.#earlyCompletions.set(completionId, result);
      return undefined;
    }
    this.#byCompletion[completionId] = undefined;
    if (operation.step !== undefined) operation.step.outcome = result;
    operation.settle(result);
    return operation;
  }

  /** Returns the unsettled operations in creation order. */
  unsettled(): readonly Operation[] {
    return this.#live.filter((operation) => !operation.isSettled);
  }

  /** Returns the unsettled operations that the handler is awaiting. */
  awaited(): readonly Operation[] {
    return this.#live.filter((operation) => !operation.isSettled && operation.promise.awaited);
  }

  /**
   * Returns true if the handler has awaited one of these operations since it last received a result. Such an operation cannot
   * have lost a race.
   */
  isBlockedOn(awaited: readonly Operation[]): boolean {
    return awaited.some(({ exposed }) => exposed.awaited && exposed.receiptsBefore === this.receipts.count);
  }

  /** Returns the notifications that wake a handler that is waiting for these operations. A cancellation always wakes it. */
  awaitingSet(operations: readonly Operation[]): AwaitingSet {
    const completions: number[] = [];
    const signals: number[] = [CANCEL_SIGNAL];
    const namedSignals = new Map<string, number>();
    for (const operation of operations) {
      const awaits =
        (operation.kind === "waitFor" && this.named.requests.get(operation.name)) || operation.awaits;
      if (awaits.kind === "completion") completions.push(awaits.id);
      else if (awaits.kind === "signal") signals.push(awaits.index);
      else namedSignals.set(awaits.name, this.named.consumed(awaits.name));
    }
    return { completions, signals, namedSignals: [...namedSignals] };
  }

  #addCompletion(id: number, operation: Operation): void {
    this.#byCompletion[id] = operation;
    if (this.#earlyCompletions.size === 0) return;
    const early = this.#earlyCompletions.get(id);
    if (early === undefined) return;
    // If the result is a callee id, keep it in the map. A call starts waiting for that id before its command is compared
    // with the journal. After a mismatch, an undo step may need the result for the same completion id.
    if (operation.kind !== "call id") this.#earlyCompletions.delete(id);
    this.complete(id, early);
  }

  #addSignal(index: number, operation: Operation): void {
    this.#bySignal.set(index, operation);
    const early = this.#earlySignals.get(index);
    if (early !== undefined) operation.settle(early);
  }

  #prune(): void {
    this.#live = this.#live.filter((operation) => !operation.isSettled);
    this.#pruneAt = Math.max(PRUNE_AT_MIN, this.#live.length * 2);
  }
}

/**
 * Decides which wait receives a named signal.
 *
 * A wait that lost a `Promise.race` is indistinguishable from one that is still needed. A signal therefore goes to the waits
 * from the newest round. Waits in the same round receive signals in creation order. Signals that arrive before their wait
 * are delivered one at a time, like notifications. If several waits race for signals that have already arrived, only the
 * winner consumes one.
 *
 * A signal that an older engine recorded without `toNewest` goes immediately to the oldest wait, as it originally did.
 */
export class NamedSignals {
  readonly #byName = new Map<string, Waits>();
  /** Signals that have arrived but that no wait has consumed. */
  #arrived: Array<{ readonly name: string; readonly result: Result }> = [];
  #receivedNames: Set<string> | undefined = undefined;
  #requests: Map<string, Awaited> | undefined = undefined;

  /** For the waits of `ctx.waitFor`, the completion that brings the next event. See `EventWaits`. */
  get requests(): Map<string, Awaited> {
    return (this.#requests ??= new Map());
  }

  /** Returns the number of signals with this name that the handler has received. */
  consumed(name: string): number {
    return this.#byName.get(name)?.consumed ?? 0;
  }

  /** Returns the names of the signals that the handler has received since the last call. */
  takeReceivedNames(): ReadonlySet<string> | undefined {
    const names = this.#receivedNames;
    this.#receivedNames = undefined;
    return names;
  }

  /** Returns true if there is a pending wait for this name. */
  isAwaited(name: string): boolean {
    return this.#byName.get(name)?.open.some(({ isSettled }) => !isSettled) === true;
  }

  /** Returns true if this name has more pending waits than signals that have arrived for them. */
  needs(name: string): boolean {
    const waits = this.#waits(name);
    waits.open = waits.open.filter(({ isSettled }) => !isSettled);
    return waits.open.length > this.#arrived.filter((signal) => signal.name === name).length;
  }

  add(name: string, operation: Operation): void {
    const waits = this.#waits(name);
    const early = waits.early.shift();
    if (early === undefined) waits.open.push(operation);
    else this.#settle(waits, operation, early);
  }

  deliver(name: string, { result, toNewest }: Pick<SignalNotification, "result" | "toNewest">): void {
    const waits = this.#waits(name);
    const operation = toNewest === true ? takeNewest(waits) : takeOldest(waits);
    if (operation !== undefined) this.#settle(waits, operation, result);
    else if (toNewest === true) this.#arrived.push({ name, result });
    else waits.early.push(result);
  }

  /** True if a signal that arrived earlier now has a wait that can consume it. */
  get hasWanted(): boolean {
    return this.#arrived.length > 0 && this.#firstWanted() >= 0;
  }

  /** Delivers the oldest buffered signal that the handler is now waiting for. */
  deliverWanted(): void {
    const index = this.#firstWanted();
    const signal = this.#arrived[index];
    if (signal === undefined) return;
    this.#arrived.splice(index, 1);
    const waits = this.#waits(signal.name);
    const operation = takeNewest(waits);
    if (operation !== undefined) this.#settle(waits, operation, signal.result);
  }

  #firstWanted(): number {
    return this.#arrived.findIndex(({ name }) => this.isAwaited(name));
  }

  #settle(waits: Waits, operation: Operation, result: Result): void {
    waits.consumed += 1;
    (this.#receivedNames ??= new Set()).add(operation.name);
    operation.settle(result);
  }

  #waits(name: string): Waits {
    let waits = this.#byName.get(name);
    if (waits === undefined) this.#byName.set(name, (waits = { open: [], early: [], consumed: 0 }));
    return waits;
  }
}

interface Waits {
  /** The waits in creation order. A timeout or a cancellation may have settled some of them. */
  open: Operation[];
  /** Signals from older engines that arrived before their wait. */
  readonly early: Result[];
  consumed: number;
}

function takeOldest(waits: Waits): Operation | undefined {
  let first = waits.open.shift();
  while (first?.isSettled === true) first = waits.open.shift();
  return first;
}

/** Removes and returns the first wait of the newest round, preferring waits that the handler is awaiting. */
function takeNewest(waits: Waits): Operation | undefined {
  waits.open = waits.open.filter(({ isSettled }) => !isSettled);
  const { open } = waits;
  const awaited = open.filter(({ promise }) => promise.awaited);
  const candidates = awaited.length === 0 ? open : awaited;
  const newest = candidates.at(-1)?.round;
  const taken = candidates.find(({ round }) => round === newest);
  if (taken !== undefined) open.splice(open.indexOf(taken), 1);
  return taken;
}

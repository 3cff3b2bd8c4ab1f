/** What a handler can wait for: an operation is created by a call of `ctx`, and settled by a notification. */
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
 * A native promise that knows whether anything awaits it. A plain promise cannot tell the two cases apart: "suspend until this is
 * done" and "started and forgotten".
 */
export class DurablePromise<Value> extends Promise<Value> {
  /** Whether `then` was called: by await, by a combinator, or by hand. */
  awaited = false;
  onAwaited: (() => void) | undefined = undefined;
  /** The outcomes that the handler has received, and their number when this promise was last awaited. */
  receipts: Receipts | undefined = undefined;
  receiptsBefore = 0;

  /** `then` and the combinators return plain promises, which need no such flag. */
  static override get [Symbol.species](): PromiseConstructor {
    return Promise;
  }

  // oxlint-disable-next-line unicorn/no-thenable -- it is a promise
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

/** Keeps the runtime from reporting a rejection that the handler may still await. It does not set `awaited`. */
function excuseRejection(promise: Promise<unknown>): void {
  void Promise.prototype.then.call(promise, undefined, ignore);
}

function ignore(): void {
  // A later `await` of the promise still throws the rejection.
}

/** Result of every call of `ctx` after the attempt has ended. The handler never continues, and is garbage-collected. */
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
  | "attach"
  | "output"
  | "state"
  | "reschedule";

/**
 * Converts the result in a notification to the value of the promise. What it throws rejects the promise. One that returns a promise
 * has to pass it through `Session.inTurn`.
 */
export type Reader<Value> = (result: NotificationResult) => Value | Promise<Value>;

/** What an operation waits for, in the form that a suspension lists. */
export type Awaited =
  | { readonly kind: "completion"; readonly id: number }
  | { readonly kind: "signal"; readonly index: number }
  | { readonly kind: "named signal"; readonly name: string };

export class Operation<Value = unknown> {
  readonly kind: OperationKind;
  /** Name for messages, e.g. that of the step or of the handler called. */
  readonly name: string;
  readonly awaits: Awaited;
  readonly promise: DurablePromise<Value>;
  /** The promise that the handler holds: `promise`, unless the SDK awaits that one itself. See `wrap`. */
  exposed: DurablePromise<unknown>;
  isSettled = false;
  /** Round in which the operation began. Nothing was delivered between operations of the same round. */
  round = 0;
  /** For a sleep: its end, as `Environment.elapsed` counts. */
  endsAt = 0;
  /** For a run: its step, which keeps the recorded result even if nothing awaits the operation. */
  step: { outcome: NotificationResult | undefined } | undefined = undefined;
  /** Rejected because the invocation was cancelled. */
  isCancelled = false;
  /** For the id of a called invocation: the operation of the call. */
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

  /** Like `promise.then`, but the operation receives a cancellation for the handler only if the handler awaits the result. */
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

  /** Settles with the result in a notification. Later ones are ignored. */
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
    // The attempt has ended, or a cancel will settle the promise.
    if (!(error instanceof AttemptOver)) this.reject(error);
  }

  resolve(value: Value): void {
    if (this.isSettled) return;
    this.isSettled = true;
    this.#resolve(value);
    this.#countReceipt();
  }

  /** Nothing needs the result any more: the promise never settles, and does not keep the attempt from suspending. */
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
    // Each later await receives the outcome too. Deferred, so that the other promises of the same `Promise.race` are awaited first.
    this.exposed.onAwaited = () => queueMicrotask(() => void (receipts.count += 1));
  }
}

/** E.g. `ctx.run("pay")`. */
export function describeOperation({ kind, name }: Operation): string {
  return `ctx.${kind}(${name === "" ? "" : JSON.stringify(name)})`;
}

const PRUNE_AT_MIN = 64;

/** All operations of an attempt, and the lookup from a notification to the operation that it settles. */
export class OperationTable {
  readonly #byCompletion: Array<Operation | undefined> = [];
  readonly #bySignal = new Map<number, Operation>();
  readonly named = new NamedSignals();
  /** Number of the present round. Every delivery starts a new one. */
  round = 0;
  readonly receipts: Receipts = { count: 0 };
  /** Number of signal waits and awakeables that the handler has begun. The journal has no commands for them. */
  waitsWithoutCommand = 0;
  /** Results that arrived before the code issued their operation. */
  readonly #earlyCompletions = new Map<number, NotificationResult>();
  readonly #earlySignals = new Map<number, Result>();
  /** Unsettled operations in the order of creation, and settled ones until the next pruning. */
  #live: Operation[] = [];
  #pruneAt = PRUNE_AT_MIN;

  beginRound(): void {
    this.round += 1;
  }

  /** Registers an operation, and settles it at once if its notification has already arrived. */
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

  /** In the order of creation. */
  unsettled(): readonly Operation[] {
    return this.#live.filter((operation) => !operation.isSettled);
  }

  /** Unsettled operations that the handler awaits. */
  awaited(): readonly Operation[] {
    return this.#live.filter((operation) => !operation.isSettled && operation.promise.awaited);
  }

  /** What wakes a handler that waits for these operations. A cancel always does. */
  awaitingSet(operations: readonly Operation[]): AwaitingSet {
    const completions: number[] = [];
    const signals: number[] = [CANCEL_SIGNAL];
    const namedSignals = new Map<string, number>();
    for (const { awaits } of operations) {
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
    // A call registers its id before its command is compared. After a mismatch, an undo step may need this result.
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
 * Decides which wait gets a named signal.
 *
 * A wait that lost a `Promise.race` looks like any other. So a signal goes to the waits of the newest round, and not to those of
 * an earlier one. Waits of the same round get signals in the order in which they were created. A signal that arrives before its
 * wait is delivered like a notification, one at a time: if several waits race for signals that have arrived, only the winner
 * consumes one.
 *
 * Signals that older engines recorded without `toNewest` go to the oldest wait, at once, as they did then.
 */
export class NamedSignals {
  readonly #byName = new Map<string, Waits>();
  /** Signals that have arrived and that no wait has taken. */
  #arrived: Array<{ readonly name: string; readonly result: Result }> = [];
  #receivedNames: Set<string> | undefined = undefined;

  /** Number of signals of this name that the handler has received. */
  consumed(name: string): number {
    return this.#byName.get(name)?.consumed ?? 0;
  }

  /** The names of the signals that the handler has received since the last call. */
  takeReceivedNames(): ReadonlySet<string> | undefined {
    const names = this.#receivedNames;
    this.#receivedNames = undefined;
    return names;
  }

  /** True if a wait for this name is open. */
  isAwaited(name: string): boolean {
    return this.#byName.get(name)?.open.some(({ isSettled }) => !isSettled) === true;
  }

  add(name: string, operation: Operation): void {
    const waits = this.#waits(name);
    const early = waits.early.shift();
    if (early === undefined) waits.open.push(operation);
    else this.#settle(waits, operation, early);
  }

  deliver(name: string, { result, toNewest }: SignalNotification): void {
    const waits = this.#waits(name);
    const operation = toNewest === true ? takeNewest(waits) : takeOldest(waits);
    if (operation !== undefined) this.#settle(waits, operation, result);
    else if (toNewest === true) this.#arrived.push({ name, result });
    else waits.early.push(result);
  }

  /** True if a wait has been created for a signal that had arrived before it. */
  get hasWanted(): boolean {
    return this.#arrived.length > 0 && this.#firstWanted() >= 0;
  }

  /** Delivers the first signal for which there is a wait now. */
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
  /** In the order of creation. A timeout or a cancel may have settled some. */
  open: Operation[];
  /** Signals of older engines that arrived before their wait. */
  readonly early: Result[];
  consumed: number;
}

function takeOldest(waits: Waits): Operation | undefined {
  let first = waits.open.shift();
  while (first?.isSettled === true) first = waits.open.shift();
  return first;
}

/** The first wait of the newest round, preferably one that the handler awaits. */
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

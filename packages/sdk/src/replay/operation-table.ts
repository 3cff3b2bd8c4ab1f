import {
  CANCEL_SIGNAL_INDEX,
  type AwaitedIds,
  type NotificationResult,
  type SignalNotification,
} from "@holdfast/protocol";

import type { DurableOp, SettledOperationCounter } from "./durable-operations.ts";
import { NamedSignalDispatcher } from "./named-signals.ts";

type EarlyResult = readonly [result: NotificationResult, position: number];

const PRUNE_AT_MIN = 64;

/** Holds all operations of an attempt, and maps each notification to the operation that it settles. */
export class DurableOperationTable {
  readonly #byCompletion: Array<DurableOp | undefined> = [];
  #bySignal: Map<number, DurableOp> | undefined = undefined;
  /** The number of notifications that have been delivered. */
  position = 0;
  /** The number of failures that have been delivered. */
  failures = 0;
  readonly named: NamedSignalDispatcher = new NamedSignalDispatcher(this);
  /** The number of the current round. Every delivery starts a new round. */
  round = 0;
  readonly receipts: SettledOperationCounter = { count: 0, position: 0, onResult: undefined };
  /** The number of signal waits and awakeables that the handler has started. The journal has no commands for them. */
  waitsWithoutCommand = 0;
  /** Results that arrived before the code issued their operation. */
  #earlyCompletions: Map<number, EarlyResult> | undefined = undefined;
  #earlySignals: Map<number, EarlyResult> | undefined = undefined;
  /** Unsettled operations and ignored failures, in creation order. Other operations remain until the next pruning. */
  #live: DurableOp[] = [];
  #pruneAt = PRUNE_AT_MIN;

  /** Registers an operation, and settles it immediately if its notification has already arrived. */
  add(operation: DurableOp): void {
    if (this.#live.length >= this.#pruneAt) this.#prune();
    // In sequential code, each operation replaces its finished predecessor, so the list neither grows nor retains results.
    const last = this.#live.at(-1);
    const isLastFinished = last?.isSettled === true && last.failure === undefined;
    this.#live[this.#live.length - (isLastFinished ? 1 : 0)] = operation;
    operation.isRegistered = true;
    operation.round = this.round;
    operation.promise.receipts = this.receipts;
    const { awaits } = operation;
    if (awaits.kind !== "completion") this.waitsWithoutCommand += 1;
    if (awaits.kind === "completion") this.#addCompletion(awaits.id, operation);
    else if (awaits.kind === "signal") this.#addSignal(awaits.index, operation);
    else this.named.add(awaits.name, operation);
  }

  byCompletion(id: number): DurableOp | undefined {
    return this.#byCompletion[id];
  }

  deliverSignal(signal: SignalNotification): void {
    const { signalName, index, result } = signal;
    if (result.kind === "failure") this.failures += 1;
    if (signalName !== undefined) {
      this.named.deliver(signalName, signal);
    } else if (index !== undefined) {
      const operation = this.#bySignal?.get(index);
      if (operation === undefined) (this.#earlySignals ??= new Map()).set(index, [result, this.position]);
      else operation.settle(result, this.position);
    }
  }

  /**
   * Settles the operation with this completion id and returns it. Keeps the result if the code has not issued the operation yet.
   */
  complete(
    completionId: number,
    result: NotificationResult,
    position: number = this.position,
  ): DurableOp | undefined {
    if (result.kind === "failure") this.failures += 1;
    const operation = this.#byCompletion[completionId];
    if (operation === undefined) {
      (this.#earlyCompletions ??= new Map()).set(completionId, [result, position]);
      return undefined;
    }
    this.#byCompletion[completionId] = undefined;
    if (operation.step !== undefined) operation.step.outcome = result;
    else if (operation.kind === "call" || operation.kind === "call id") operation.callResult = result;
    operation.settle(result, position);
    return operation;
  }

  /** Returns the unsettled operations in creation order. */
  unsettled(): readonly DurableOp[] {
    return this.#live.filter((operation) => !operation.isSettled);
  }

  findIgnoredFailure(): DurableOp | undefined {
    return this.#live.find((operation) => operation.hasIgnoredFailure);
  }

  awaited(): readonly DurableOp[] {
    return this.#live.filter((operation) => !operation.isSettled && operation.promise.awaited);
  }

  /**
   * Returns true if the handler has awaited one of these operations since it last received a result. Such an operation cannot
   * have lost a race.
   */
  isBlockedOn(awaited: readonly DurableOp[]): boolean {
    return awaited.some(({ exposed }) => exposed.awaited && exposed.receiptsBefore === this.receipts.count);
  }

  /** Returns the notifications that wake a handler that is waiting for these operations. A cancellation always wakes it. */
  awaitingSet(operations: readonly DurableOp[]): AwaitedIds {
    const completions: number[] = [];
    const signals: number[] = [CANCEL_SIGNAL_INDEX];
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

  #addCompletion(id: number, operation: DurableOp): void {
    this.#byCompletion[id] = operation;
    const early = this.#earlyCompletions?.get(id);
    if (early === undefined) return;
    // If the result is a callee id, keep it in the map. A call starts waiting for that id before its command is compared
    // with the journal. After a mismatch, an undo step may need the result for the same completion id.
    if (operation.kind !== "call id") this.#earlyCompletions?.delete(id);
    this.complete(id, ...early);
  }

  #addSignal(index: number, operation: DurableOp): void {
    (this.#bySignal ??= new Map()).set(index, operation);
    const early = this.#earlySignals?.get(index);
    if (early !== undefined) operation.settle(...early);
  }

  #prune(): void {
    this.#live = this.#live.filter((operation) => !operation.isSettled || operation.hasIgnoredFailure);
    this.#pruneAt = Math.max(PRUNE_AT_MIN, this.#live.length * 2);
  }
}

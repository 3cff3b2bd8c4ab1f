/**
 * Makes the handler receive a cancellation exactly once, even if it is awaiting a promise that is not from `ctx` at the delivery.
 *
 * A replay does not wait for such a promise, so it may deliver the cancellation earlier than the first run did. Both runs agree,
 * because the cancellation stays pending until the handler awaits an operation that it has rejected.
 */
import { completionIdsOf, type Command } from "@holdfast/protocol";

import type { CancelledError } from "../errors.ts";
import type { SignalUse } from "./abort-listeners.ts";
import type { Operation, OperationKind, OperationTable } from "./operations.ts";
import { queueMicrotask, type Turns } from "./turns.ts";

/**
 * - pending: the handler has awaited no rejected operation. New operations are rejected.
 * - uncertain: the error went to a sleep that looks like the timeout of a decided race, or some code has read the aborted signal.
 *   Steps and calls may be cleanup, and run. The next wait is rejected, because the invocation might otherwise never end.
 * - presumed: the error went to another receiver that may have lost a race. The next operation is rejected only if it is
 *   `ctx.signal`. That wait has no command, so the first replay cannot hold the cancellation until the handler has reached it.
 */
type State = "pending" | "uncertain" | "presumed" | "received";

const WAITS: ReadonlySet<OperationKind> = new Set(["sleep", "signal", "awakeable", "promise", "attach"]);
/** Handlers need not await these, so their commands are issued even if the operation is rejected. */
const MESSAGES: ReadonlySet<OperationKind> = new Set(["send", "settle", "reschedule"]);

/** The loser of a race cannot be told from the rest of a `Promise.all`: both were awaited before the last outcome was received. */
function stateAfterRejecting(awaited: readonly Operation[], receipts: number): State {
  if (awaited.length === 0) return "pending";
  if (awaited.some(({ exposed }) => exposed.receiptsBefore === receipts)) return "received";
  return awaited.some(({ kind }) => kind === "sleep") ? "uncertain" : "presumed";
}

interface Circumstances {
  /** `ctx.cancelSignal` exists, so its abort may resume the handler. */
  readonly hasSignal: boolean;
  readonly beganOnOlderSdk: boolean;
}

export class CancelReceipt {
  /** Older SDKs rejected exactly one new operation if none was awaited at the delivery. True until that operation. */
  isPendingForOlderSdk: boolean;
  readonly #error: CancelledError;
  readonly #turns: Turns;
  /** Round of `Turns` in which the handler may be reacting to the cancellation; 0 if there is none. */
  #turn = 0;
  #state: State;
  #hasListenerTakenReason = false;
  #isListenerRemoved = false;

  /** Rejects the operations in flight. */
  constructor(
    error: CancelledError,
    operations: OperationTable,
    turns: Turns,
    { hasSignal, beganOnOlderSdk }: Circumstances,
  ) {
    this.#error = error;
    this.#turns = turns;
    this.isPendingForOlderSdk = operations.awaited().length === 0;
    const unsettled = operations.unsettled();
    const awaited = unsettled.filter(({ exposed }) => exposed.awaited);
    // Older SDKs counted any awaited operation as the receiver, and the handler may already be in its cleanup.
    this.#state =
      beganOnOlderSdk && awaited.length > 0
        ? "received"
        : stateAfterRejecting(awaited, operations.receipts.count);
    if (hasSignal || awaited.length > 0) this.#turn = turns.touch();
    for (const operation of unsettled) this.#reject(operation);
  }

  /**
   * Call when code outside a step uses the aborted `ctx.cancelSignal`. Its reason stands in for the thrown error. A listener may only
   * log the reason, so it counts once a listener has been removed too: the wait that the listener belonged to has presumably ended.
   */
  signalUsed(use: SignalUse, isInListener: boolean): void {
    if (use === "removal") this.#isListenerRemoved = true;
    else if (this.#state === "pending") this.#state = "uncertain";
    if (use === "reason" && isInListener) this.#hasListenerTakenReason = true;
    const hasEndedWait = this.#hasListenerTakenReason && this.#isListenerRemoved;
    if (use === "reason" && !isInListener) this.#state = "received";
    else if (hasEndedWait && this.#state === "uncertain") this.#state = "presumed";
  }

  /** Rejects a new operation if the handler has yet to receive the cancellation. Returns true if its command must not be issued. */
  rejects(operation: Operation, recorded: Command | undefined): boolean {
    const { kind, awaits } = operation;
    const isRecorded =
      awaits.kind === "completion" && recorded !== undefined && completionIdsOf(recorded).includes(awaits.id);
    if (recorded !== undefined && recorded.cancelsBefore === undefined)
      return this.#rejectsAsOlderSdk(operation, isRecorded);
    this.isPendingForOlderSdk = false;
    // A handler that starts an operation in that round is reacting to the cancellation.
    if (!this.#turns.isOver(this.#turn)) this.#state = "received";
    if (this.#state === "presumed" && kind !== "signal") this.#state = "received";
    if (this.#state === "received" || (this.#state === "uncertain" && !WAITS.has(kind))) return false;
    const isMessage = MESSAGES.has(kind);
    // The first run issued this command, so it had received the cancellation.
    this.#state = isRecorded && !isMessage ? "received" : "pending";
    if (this.#state === "received") return false;
    this.#reject(operation);
    return !isMessage;
  }

  /** The next recorded command is that of an older SDK, so the replay repeats what that SDK did. */
  #rejectsAsOlderSdk(operation: Operation, isRecorded: boolean): boolean {
    const isCleanup = isRecorded && (this.#state === "received" || this.#state === "presumed");
    const isRejected = this.isPendingForOlderSdk && !isCleanup;
    this.isPendingForOlderSdk = false;
    this.#state = "received";
    if (!isRejected) return false;
    this.#reject(operation);
    // A recorded command was in flight when the cancellation arrived. Of a call, only the id was rejected.
    return !isRecorded || operation.kind === "call id";
  }

  #reject(operation: Operation): void {
    operation.isCancelled = true;
    operation.reject(this.#error);
    operation.exposed.onAwaited = this.#receive;
  }

  /** Deferred, so that the other operations of the same `Promise.any` are rejected too. It runs before the handler's `catch`. */
  readonly #receive = (): void => queueMicrotask(() => (this.#state = "received"));
}

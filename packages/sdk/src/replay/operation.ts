/** Something that a handler can wait for: created by a call of `ctx`, settled by a notification. */
import type { NotificationResult } from "@holdfast/protocol";

import { AttemptOver } from "./attempt-over.ts";
import { DurablePromise, excuseRejection } from "./durable-promise.ts";
import { excuseError } from "./rejection-guard.ts";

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
 * has to pass it through `Inbox.inTurn`.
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
  }
}

/** E.g. `ctx.run("pay")`. */
export function describeOperation({ kind, name }: Operation): string {
  return `ctx.${kind}(${name === "" ? "" : JSON.stringify(name)})`;
}

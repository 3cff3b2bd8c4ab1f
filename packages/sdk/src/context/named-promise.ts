/** Implements `ctx.promise(name)`. No command is issued until the handler awaits, peeks at or settles the promise. */
import {
  MessageType,
  reasonText,
  type Duration,
  type NotificationResult,
  type Result,
} from "@holdfast/protocol";

import type { NamedPromise, Peek, Settled, Wait } from "../context.ts";
import { isTerminalError, TerminalError } from "../errors.ts";
import { watchPromise, type WatchedHandle } from "../replay/development/unconsumed-handles.ts";
import { neverSettles, type DurableOp } from "../replay/durable-operations.ts";
import type { ValuePlace } from "../replay/environment.ts";
import { AttemptOver, failureToError, toFailure } from "../replay/error-conversion.ts";
import { checkCtxOptions } from "../replay/option-checks.ts";
import type { HandlerSession } from "../replay/session.ts";
import type { PromiseValidators } from "./result-validators.ts";
import type { WaitsWithTimeout } from "./timed-waits.ts";

export class DurableNamedPromise implements NamedPromise<unknown, unknown> {
  readonly #session: HandlerSession;
  readonly #waits: WaitsWithTimeout;
  readonly #name: string;
  readonly #location: ValuePlace;
  readonly #checked: PromiseValidators;
  readonly #watched: WatchedHandle | undefined;

  constructor(
    session: HandlerSession,
    waits: WaitsWithTimeout,
    name: string,
    checked: PromiseValidators,
    watched: WatchedHandle | undefined,
  ) {
    this.#session = session;
    this.#waits = waits;
    this.#name = name.toWellFormed();
    this.#location = session.values.keyed("promise", this.#name);
    this.#checked = checked;
    this.#watched = watched;
  }

  // oxlint-disable-next-line unicorn/no-thenable -- awaiting this object directly waits without a timeout
  then<Fulfilled = unknown, Rejected = never>(
    onFulfilled?: ((value: unknown) => Fulfilled | PromiseLike<Fulfilled>) | null,
    onRejected?: ((reason: unknown) => Rejected | PromiseLike<Rejected>) | null,
  ): Promise<Fulfilled | Rejected> {
    const { promise } = this.#wait(this.then);
    this.#watched?.follow(promise);
    return promise.then(onFulfilled, onRejected);
  }

  get(options?: { readonly timeout?: Duration }): Promise<Wait<unknown>> {
    checkCtxOptions(this.#session, options, { timeout: true }, "ctx.promise().get");
    this.#watched?.markConsumed();
    const wait = this.#waits.settle(this.#wait(this.get), options?.timeout, this.get);
    return watchPromise(this.#session, wait, this.get, "ctx.promise", this.#name);
  }

  peek(): Promise<Peek<unknown>> {
    this.#session.assertOutsideStep("ctx.promise().peek");
    this.#watched?.markConsumed();
    return watchPromise(this.#session, this.#peek(), this.peek, "ctx.promise", this.#name);
  }

  resolve(value: unknown): Promise<Settled<unknown>> {
    this.#session.assertOutsideStep("ctx.promise().resolve");
    this.#watched?.markConsumed();
    const bytes = this.#session.values.encodeArgument(
      value,
      `promise ${JSON.stringify(this.#name)}`,
      this.#location,
    );
    const settle = (output: unknown): Promise<Settled<unknown>> =>
      this.#complete({ kind: "value", value: bytes }, { ok: true, value: output });
    const rejectOffer = (error: unknown): Promise<never> =>
      error instanceof AttemptOver ? neverSettles() : Promise.reject(error);
    try {
      const output = this.#checked.offer(bytes, value);
      return output instanceof Promise ? output.then(settle, rejectOffer) : settle(output);
    } catch (error) {
      return rejectOffer(error);
    }
  }

  reject(reason: string): Promise<Settled<unknown>> {
    this.#session.assertOutsideStep("ctx.promise().reject");
    this.#watched?.markConsumed();
    const error = new TerminalError(reasonText(reason));
    // Omit the stack trace, which differs on replay.
    const { code, message } = toFailure(error);
    return this.#complete(
      { kind: "failure", failure: { code, message } },
      { ok: false, reason: "rejected", error },
    );
  }

  #wait(entry: (...args: never[]) => unknown): DurableOp {
    const key = this.#name;
    this.#session.assertOutsideStep("ctx.promise");
    const build = (completionId: number) => ({ type: MessageType.GetPromise, key, completionId }) as const;
    return this.#session.request("promise", key, build, this.#checked.read, entry);
  }

  #peek(): Promise<Peek<unknown>> {
    const key = this.#name;
    const build = (completionId: number) => ({ type: MessageType.PeekPromise, key, completionId }) as const;
    return this.#session.request("peek", key, build, (result) => this.#readPeek(result), this.peek).promise;
  }

  #readPeek(result: NotificationResult): Peek<unknown> | Promise<Peek<unknown>> {
    if (result.kind === "failure")
      return { ok: false, reason: "rejected", error: failureToError(result.failure) };
    if (result.kind !== "value") return { ok: false, reason: "pending" };
    try {
      const value = this.#checked.peek(result.value);
      return value instanceof Promise ? value.then(resolvedPeek, rejectedPeek) : resolvedPeek(value);
    } catch (error) {
      return rejectedPeek(error);
    }
  }

  #complete(result: Result, own: Peek<unknown>): Promise<Settled<unknown>> {
    const key = this.#name;
    const build = (completionId: number) =>
      ({ type: MessageType.CompletePromise, key, result, completionId }) as const;
    const read = (result: NotificationResult): boolean => result.kind !== "failure";
    return this.#session
      .request("settle", key, build, read, this.resolve)
      .wrap((first) =>
        first ? { first, outcome: own } : this.#peek().then((outcome) => ({ first, outcome })),
      );
  }
}

function resolvedPeek(value: unknown): Peek<unknown> {
  return { ok: true, value };
}

/** A value that fails schema validation counts as a rejection, as it does for `get`. */
function rejectedPeek(error: unknown): Peek<unknown> {
  if (!isTerminalError(error)) throw error;
  return { ok: false, reason: "rejected", error };
}

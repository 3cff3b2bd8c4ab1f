/**
 * Computes the digest of a large call input in another thread before the invoker receives the call. Later events of the
 * session wait for it, so their order is preserved. The session's flow control limits the waiting messages, because they
 * have not been consumed.
 */

import { setInputDigest, type Tables } from "@holdfast/engine";
import { MessageType, type CallCommand, type OneWayCallCommand, type SdkMessage } from "@holdfast/protocol";

import { type BodyTaskDispatcher, inputDigestOptions } from "../../base/index.ts";
import type { SessionLoss, LostAttemptRetry, SessionListener } from "./transport.ts";

type Deps = { readonly bodies: BodyTaskDispatcher; readonly tables: Tables };

export class InputHashingListener implements SessionListener {
  readonly #deps: Deps;
  readonly #next: SessionListener;
  /** Resolves when all delayed events have been delivered. Undefined if there are none. */
  #delayed: Promise<void> | undefined;
  /** The deliveries that are still due, oldest first. Created on demand, because most sessions delay nothing. */
  #deliveries: Set<() => void> | undefined;

  constructor(deps: Deps, next: SessionListener) {
    this.#deps = deps;
    this.#next = next;
  }

  onMessage(message: SdkMessage, body: Uint8Array, bytes?: number): void {
    const isCall = message.type === MessageType.Call || message.type === MessageType.OneWayCall;
    if (isCall && this.#deps.bodies.isLarge(message.parameter.length)) this.#enqueueDigest(message);
    if (this.#delayed === undefined) this.#next.onMessage(message, body, bytes);
    else this.#delayMessage(message, body, bytes);
  }

  // These closures have their own methods, because V8 would otherwise allocate their context for every message.

  #enqueueDigest(call: CallCommand | OneWayCallCommand): void {
    this.#enqueue(() => this.#digest(call));
  }

  #delayMessage(message: SdkMessage, body: Uint8Array, bytes: number | undefined): void {
    this.#delay(() => this.#next.onMessage(message, body, bytes));
  }

  onLost(code: SessionLoss, reason: string, reached: boolean, next?: LostAttemptRetry): void {
    if (this.#delayed === undefined) this.#next.onLost(code, reason, reached, next);
    else this.#delay(() => this.#next.onLost(code, reason, reached, next));
  }

  /** Delivers the delayed events now. The state machine then computes the missing digests itself. */
  flush(): void {
    for (const deliver of this.#deliveries ?? []) this.#deliverOnce(deliver);
  }

  #delay(deliver: () => void): void {
    (this.#deliveries ??= new Set()).add(deliver);
    this.#enqueue(() => this.#deliverOnce(deliver));
  }

  #deliverOnce(deliver: () => void): void {
    if (this.#deliveries?.delete(deliver) === true) deliver();
  }

  #enqueue(event: () => void | Promise<void>): void {
    const delayed = (this.#delayed ?? Promise.resolve()).then(event).finally(() => {
      if (this.#delayed === delayed) this.#delayed = undefined;
    });
    this.#delayed = delayed;
  }

  async #digest(call: CallCommand | OneWayCallCommand): Promise<void> {
    const { bodies, tables } = this.#deps;
    try {
      const request = inputDigestOptions(tables, call, call.idempotencyKey);
      setInputDigest(call.parameter, await bodies.run("digestInput", call.parameter, request));
    } catch {
      // The thread has failed. Without a digest, the state machine computes the same values itself.
    }
  }
}

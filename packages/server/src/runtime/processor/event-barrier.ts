/**
 * Keeps a handler's commands from overtaking its events. After an event, the invoker proposes nothing that another handler or a
 * client can observe until every partition has applied the event and started its subscribers.
 *
 * This state is volatile. Held messages were never acknowledged, so the next attempt sends them again after a crash. The new
 * process treats every event in a journal as undelivered until its first flush has ended.
 */

import type { Invocation, Tables } from "@holdfast/engine";
import { MessageType } from "@holdfast/protocol";

import type { FlushQueue } from "./flush-queue.ts";

/** Events keep their order in the outboxes. The other messages concern only the handler's own waits and steps. */
const PASSING: ReadonlySet<number> = new Set([
  MessageType.EmitEvent,
  MessageType.RequestEvent,
  MessageType.Sleep,
  MessageType.Run,
  MessageType.ProposeRunCompletion,
  MessageType.RunAttemptFailed,
  MessageType.StepOutput,
  MessageType.StepStopped,
  MessageType.ProposeSchemaNote,
  MessageType.SetTags,
  MessageType.Suspension,
]);

export function mustWaitForEmits({ type }: { readonly type: number }): boolean {
  return !PASSING.has(type);
}

export function isEmitEventMessage({ type }: { readonly type: number }): boolean {
  return type === MessageType.EmitEvent;
}

export class EventBarrier {
  readonly #tables: Tables;
  readonly #flushes: FlushQueue;
  /** The invocations with undelivered events, and the callbacks of their held attempts. */
  readonly #undelivered = new Map<string, Array<() => void>>();
  /** The state of the flush that covers the events of earlier processes. */
  #recovery: "needed" | "requested" | "done" = "needed";

  constructor(tables: Tables, flushes: FlushQueue) {
    this.#tables = tables;
    this.#flushes = flushes;
  }

  attemptStarted(row: Readonly<Invocation>): void {
    if (this.#recovery === "done" || row.commandCount <= 1) return;
    if (this.#tables.journal(row).some(isEmitEventMessage)) this.emitted(row.id);
    if (this.#recovery === "requested") return;
    this.#recovery = "requested";
    this.#flushes.request(() => (this.#recovery = "done"));
  }

  /** Call this after the record with the event has been applied. */
  emitted(id: string): void {
    const held: Array<() => void> = [];
    this.#undelivered.set(id, held);
    this.#flushes.request(() => {
      if (this.#undelivered.get(id) === held) this.#undelivered.delete(id);
      for (const retry of held) retry();
    });
  }

  /** Returns true if an invocation has undelivered events. `retry` is then called when it is time to ask again. */
  holds(id: string, retry: () => void): boolean {
    return this.#undelivered.get(id)?.push(retry) !== undefined;
  }
}

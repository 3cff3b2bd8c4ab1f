/**
 * Tracks the callers that are waiting for invocations to complete. A `CompletionWaiters` object outlives a partition, so this
 * server's callers keep waiting when another server takes over.
 */

import { invocationSerial, type Tables } from "@holdfast/engine";
import { HighChurnMap, type Result } from "@holdfast/protocol";

export type CompletionWaiter = {
  readonly id: string;
  /** See `invocationSerial`. Other invocations with the same ID are ignored. */
  readonly serial: number;
  readonly onCompleted: (result: Result) => void;
  /** Called instead if the invocation no longer exists after a change of the leader. Without it, the wait continues. */
  readonly onLost?: () => void;
};

/** Accepts whichever invocation with the ID completes next. */
export const ANY_SERIAL = 0;

export class CompletionWaiters {
  /** By invocation ID. */
  readonly #waiters = new HighChurnMap<string, Set<CompletionWaiter>>();
  #count = 0;

  get count(): number {
    return this.#count;
  }

  /** Notifies the waiter once. The returned function removes it. */
  add(waiter: CompletionWaiter): () => void {
    const waiters = this.#waiters.get(waiter.id);
    if (waiters === undefined) this.#waiters.set(waiter.id, new Set([waiter]));
    else waiters.add(waiter);
    this.#count += 1;
    return () => void this.#remove(waiter);
  }

  announce(id: string, serial: number, result: Result): void {
    const waiters = this.#waiters.get(id);
    if (waiters === undefined) return;
    // Iterate over a copy, because a notified caller can wait again.
    for (const waiter of Array.from(waiters))
      if (awaits(waiter, serial) && this.#remove(waiter)) waiter.onCompleted(result);
  }

  /**
   * Call this once a partition has been recovered, which includes everything that was durable in the previous one. An awaited row
   * may have been lost because it was not durable, or may have completed in a part of the log that a checkpoint has replaced.
   */
  reconcile({ invocations }: Tables): void {
    for (const waiter of Array.from(this.#waiters.values()).flatMap((waiters) => Array.from(waiters))) {
      const row = invocations.get(waiter.id);
      if (row === undefined || !awaits(waiter, invocationSerial(row))) {
        if (waiter.onLost !== undefined && this.#remove(waiter)) waiter.onLost();
      } else if (row.result !== undefined && this.#remove(waiter)) waiter.onCompleted(row.result);
    }
  }

  #remove(waiter: CompletionWaiter): boolean {
    const waiters = this.#waiters.get(waiter.id);
    if (waiters?.delete(waiter) !== true) return false;
    this.#count -= 1;
    if (waiters.size === 0) this.#waiters.delete(waiter.id);
    return true;
  }
}

function awaits(waiter: CompletionWaiter, serial: number): boolean {
  return waiter.serial === serial || waiter.serial === ANY_SERIAL;
}

/**
 * Tracks the callers that are waiting for invocations to complete. A `CompletionWaiters` object outlives a partition, so this
 * server's callers keep waiting when another server takes over.
 */

import { HighChurnMap, type Result } from "@holdfast/protocol";

export type CompletionListener = (result: Result) => void;

export class CompletionWaiters {
  readonly #listeners = new HighChurnMap<string, Set<CompletionListener>>();
  #count = 0;

  get count(): number {
    return this.#count;
  }

  /** Calls `listener` once, when the invocation completes. The returned function removes the listener. */
  on(id: string, listener: CompletionListener): () => void {
    const listeners = this.#listeners.get(id);
    if (listeners === undefined) this.#listeners.set(id, new Set([listener]));
    else listeners.add(listener);
    this.#count += 1;
    return () => {
      const present = this.#listeners.get(id);
      if (present?.delete(listener) !== true) return;
      this.#count -= 1;
      if (present.size === 0) this.#listeners.delete(id);
    };
  }

  announce(id: string, result: Result): void {
    const listeners = this.#listeners.get(id);
    if (listeners === undefined) return;
    this.#listeners.delete(id);
    this.#count -= listeners.size;
    for (const listener of listeners) listener(result);
  }
}

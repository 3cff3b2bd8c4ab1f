/**
 * Tracks the callers that are waiting for invocations to complete. A `CompletionWaiters` object outlives a partition, so this
 * server's callers keep waiting when another server takes over.
 */

import { HighChurnMap, type Result } from "@holdfast/protocol";

export type CompletionListener = (result: Result) => void;

export class CompletionWaiters {
  /** By invocation ID. Each listener has the lowest `invocationSerial` that it accepts. */
  readonly #listeners = new HighChurnMap<string, Map<CompletionListener, number>>();
  #count = 0;

  get count(): number {
    return this.#count;
  }

  /** Calls `listener` once, when the invocation completes. The returned function removes the listener. */
  on(id: string, listener: CompletionListener, serialMin = 0): () => void {
    const listeners = this.#listeners.get(id);
    if (listeners === undefined)
      this.#listeners.set(id, new Map<CompletionListener, number>().set(listener, serialMin));
    else listeners.set(listener, serialMin);
    this.#count += 1;
    return () => {
      const present = this.#listeners.get(id);
      if (present?.delete(listener) !== true) return;
      this.#count -= 1;
      if (present.size === 0) this.#listeners.delete(id);
    };
  }

  /** Without `serial`, the result goes to every listener of the ID. */
  announce(id: string, result: Result, serial = Infinity): void {
    const listeners = this.#listeners.get(id);
    if (listeners === undefined) return;
    this.#listeners.delete(id);
    this.#count -= listeners.size;
    for (const [listener, serialMin] of listeners) if (serialMin > serial) this.on(id, listener, serialMin);
    for (const [listener, serialMin] of listeners) if (serialMin <= serial) listener(result);
  }
}

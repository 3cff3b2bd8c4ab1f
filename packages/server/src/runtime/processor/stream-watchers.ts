/** Notifies the readers of a stream when new entries are durable. */
import type { StreamWrittenEffect } from "@holdfast/engine";

export type StreamListener = (written: StreamWrittenEffect) => void;

export class StreamWatchers {
  readonly #listeners = new Map<string, Set<StreamListener>>();

  /** Calls `listener` for every later write. The returned function removes the listener. */
  watch(key: string, listener: StreamListener): () => void {
    const listeners = this.#listeners.get(key) ?? new Set();
    this.#listeners.set(key, listeners.add(listener));
    return () => {
      if (listeners.delete(listener) && listeners.size === 0) this.#listeners.delete(key);
    };
  }

  announce(written: StreamWrittenEffect): void {
    const listeners = this.#listeners.get(written.key);
    if (listeners !== undefined) for (const listener of listeners) listener(written);
  }
}

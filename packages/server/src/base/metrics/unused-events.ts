/**
 * Counts the events whose name has had no subscriber, `cancelOn` option or wait since the server started. Manifests do not declare
 * waits, so a later wait may still receive such an event.
 */

import { type EventTopicId, type Tables, topicKey } from "@holdfast/engine";

/** Times are in epoch milliseconds. */
export type UnusedEventCounts = { readonly count: number; readonly firstAt: number; readonly lastAt: number };

/** Beyond these numbers, the oldest name is forgotten. */
const UNUSED_NAMES_MAX = 100;
const USED_NAMES_MAX = 10_000;

export class UnusedEvents {
  readonly #used = new Set<string>();
  readonly #unused = new Map<string, UnusedEventCounts>();

  get byName(): ReadonlyMap<string, UnusedEventCounts> {
    return this.#unused;
  }

  /** Call for each new event, before it is delivered to its waiters. */
  recordEvent(tables: Tables, event: EventTopicId): void {
    const { name } = event;
    if (this.#used.has(name)) return;
    const isAwaited = (tables.events.topics.peek(topicKey(event))?.waiters ?? 0) > 0;
    if (isAwaited || tables.subscribers.has(name) || tables.cancelledHandlers.has(name))
      return this.recordUse(name);
    const { now } = tables.meta;
    const { count = 0, firstAt = now } = this.#unused.get(name) ?? {};
    this.#unused.set(name, { count: count + 1, firstAt, lastAt: now });
    evictOldest(this.#unused, UNUSED_NAMES_MAX);
  }

  recordUse(name: string): void {
    this.#unused.delete(name);
    this.#used.add(name);
    evictOldest(this.#used, USED_NAMES_MAX);
  }
}

function evictOldest(names: Set<string> | Map<string, unknown>, sizeMax: number): void {
  if (names.size > sizeMax) names.delete(names.keys().next().value as string);
}

/** Tracks the partitions of a subscription that are not being read. It outlives sessions, so that it knows since when. */

import type { EngineAccess } from "../../runtime/index.ts";
import type { SubscriptionStall } from "./record-dispatcher.ts";

export class KafkaStalls {
  readonly #engine: EngineAccess;
  readonly #onError: (message: string) => void;
  readonly #stalls = new Map<number, SubscriptionStall>();

  constructor(engine: EngineAccess, onError: (message: string) => void) {
    this.#engine = engine;
    this.#onError = onError;
  }

  set(partition: number, status: SubscriptionStall["status"], reason: string): void {
    const message = `Partition ${partition}: ${reason}`;
    const earlier = this.#stalls.get(partition);
    const observedAt = this.#engine.now();
    const since = earlier?.status === status ? earlier.since : observedAt;
    this.#stalls.set(partition, { status, message, since, observedAt });
    if (status === "failing") this.#onError(message);
  }

  clear(partition: number): void {
    this.#stalls.delete(partition);
  }

  /** A recreated topic can have fewer partitions. */
  keepBelow(count: number): void {
    for (const partition of this.#stalls.keys()) if (partition >= count) this.clear(partition);
  }

  /** Returns the oldest error, or else the oldest other stall. `count` is the number of partitions of the topic. */
  summary(count: number): SubscriptionStall | undefined {
    const [first] = [...this.#stalls.values()].toSorted(
      (a, b) => Number(b.status === "failing") - Number(a.status === "failing") || a.since - b.since,
    );
    if (first === undefined) return undefined;
    const { size } = this.#stalls;
    if (size >= count) return first;
    const message = `${first.message} (${count - size} of ${count} partitions are still being read)`;
    return { ...first, message, isPartial: true };
  }
}

/** Counts the invocations of a subscription that are waiting, so that unread records stay in Kafka instead of in the log. */

import { type EngineAccess, readRemoteInvocations } from "../../runtime/index.ts";

export class KafkaBacklogLimiter {
  readonly #engine: EngineAccess;
  readonly #max: number;
  /**
   * The Kafka partition of each invocation that has not completed or suspended. The running ones are kept, because they may
   * fail and wait again.
   */
  readonly #ids = new Map<string, number>();
  /** The invocations that were waiting at the last count or were added since, in total and by Kafka partition. */
  #total = 0;
  #byPartition = new Map<number, number>();

  constructor(engine: EngineAccess, max: number) {
    this.#engine = engine;
    this.#max = max;
  }

  /** Call `count` before you rely on a result of true. */
  get isFull(): boolean {
    return this.#total >= this.#max;
  }

  /**
   * True if a partition has as many waiting invocations as the backlog has free places. One blocked partition therefore takes
   * half of the backlog, a second one a quarter, and so on. Call `count` before you rely on a result of true.
   */
  hasUsedShare(partition: number): boolean {
    return (this.#byPartition.get(partition) ?? 0) >= this.#max - this.#total;
  }

  add(id: string, partition: number): void {
    this.#ids.set(id, partition);
    this.#total += 1;
    this.#byPartition.set(partition, (this.#byPartition.get(partition) ?? 0) + 1);
  }

  /** Must not overlap with `add`. */
  async count(): Promise<void> {
    const remote = new Map<string, string>();
    for await (const { id, status } of readRemoteInvocations(this.#engine, [...this.#ids.keys()], "status"))
      remote.set(id, status);
    const waiting = new Map<number, number>();
    for (const [id, partition] of this.#ids) {
      const status = remote.get(id) ?? this.#engine.tables.invocations.get(id)?.status ?? "completed";
      // A suspended invocation may wait for days by design, so it must not stop the subscription.
      if (status === "completed" || status === "suspended") this.#ids.delete(id);
      else if (status !== "running") waiting.set(partition, (waiting.get(partition) ?? 0) + 1);
      await this.#engine.pause("urgent");
    }
    this.#byPartition = waiting;
    this.#total = [...waiting.values()].reduce((sum, each) => sum + each, 0);
  }
}

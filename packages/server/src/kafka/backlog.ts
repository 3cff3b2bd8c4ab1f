/** Counts the invocations of a subscription that are waiting, so that unread records stay in Kafka instead of in the log. */

import type { EngineAccess } from "../engine/engine-access.ts";
import { readRemote } from "../engine/remote-invocations.ts";

export class Backlog {
  readonly #engine: EngineAccess;
  readonly #max: number;
  /** The invocations that have not completed or suspended. The running ones are kept, because they may fail and wait again. */
  readonly #ids = new Set<string>();
  /** The number of invocations that can be added before the next count. */
  #room: number;

  constructor(engine: EngineAccess, max: number) {
    this.#engine = engine;
    this.#max = max;
    this.#room = max;
  }

  add(id: string): void {
    this.#ids.add(id);
    this.#room -= 1;
  }

  async isFull(): Promise<boolean> {
    if (this.#room > 0) return false;
    let waiting = 0;
    const remote = new Map<string, string>();
    for await (const { id, status } of readRemote(this.#engine, [...this.#ids], "status"))
      remote.set(id, status);
    for (const id of this.#ids) {
      const status = remote.get(id) ?? this.#engine.tables.invocations.get(id)?.status ?? "completed";
      // A suspended invocation may wait for days by design, so it must not stop the subscription.
      if (status === "completed" || status === "suspended") this.#ids.delete(id);
      else if (status !== "running") waiting += 1;
      await this.#engine.pause("urgent");
    }
    this.#room = this.#max - waiting;
    return this.#room <= 0;
  }
}

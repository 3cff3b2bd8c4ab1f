/** LST-1: In every attempt, a read of a list returns the items that the list had when the read was recorded. */

import { decodeValue, isInheritedAsApplied, MessageType } from "@holdfast/protocol";

import { objectName } from "../object-name.ts";
import type { AppliedRecord } from "./durable-state.ts";
import { messageOf } from "./entries.ts";
import type { Checker, Monitor } from "./monitor.ts";
import type { WorldEvent } from "./world-event.ts";

export class ListMonitor implements Monitor {
  readonly ids = ["LST-1"];
  readonly #checker: Checker;
  /** The lists of each object, by name. */
  readonly #objects = new Map<string, Map<string, readonly unknown[]>>();
  /** The results of the reads of each invocation, in journal order. */
  readonly #reads = new Map<string, unknown[][]>();

  constructor(checker: Checker) {
    this.#checker = checker;
  }

  follow({ created, appended }: AppliedRecord): void {
    for (const { id } of created) this.#reads.set(id, []);
    for (const { account, entry } of appended) {
      const message = messageOf(entry);
      const reads = this.#reads.get(account.id) ?? [];
      // A restart copies entries as attempt 0. Their writes have been applied, and their reads keep their results.
      if (entry.attempt === 0) {
        if (message.type === MessageType.ReadList)
          reads.push(this.#reads.get(account.source.id)?.[reads.length] ?? []);
        continue;
      }
      // A restart records the writes that it keeps, and does not apply them again.
      if (isInheritedAsApplied(message)) continue;
      const lists = this.#objects.get(objectName(account.target)) ?? new Map<string, readonly unknown[]>();
      this.#objects.set(objectName(account.target), lists);
      if (message.type === MessageType.ClearAllState) lists.clear();
      if (message.type === MessageType.ClearState) lists.delete(message.key);
      if (message.type === MessageType.AppendList)
        lists.set(message.key, [
          ...(lists.get(message.key) ?? []),
          ...message.items.map((item) => decodeValue(item)),
        ]);
      if (message.type !== MessageType.ReadList) continue;
      const { key, from, isFromEnd, limit } = message;
      reads.push((lists.get(key) ?? []).slice(isFromEnd ? -from : from).slice(0, limit));
    }
  }

  observe(event: WorldEvent): void {
    if (event.kind !== "list-read") return;
    const { invocation, index, items } = event;
    const [found, expected] = [items, this.#reads.get(invocation)?.[index]].map((each) =>
      JSON.stringify(each),
    );
    this.#checker.holds(
      "LST-1",
      found === expected,
      () => `read ${index} of ${invocation} returned ${found}, expected ${expected}`,
    );
  }
}

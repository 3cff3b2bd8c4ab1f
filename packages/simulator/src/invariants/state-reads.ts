/**
 * KEY-3: A read that the SDK answers locally returns the state that the attempt started with, plus the attempt's own writes.
 * The engine trusts the handler's result for such a read, so the reference model cannot check it.
 */

import { toObjectRowKey, type JournalEntry } from "@holdfast/engine";
import { MessageType } from "@holdfast/protocol";

import { describeValue } from "../../../engine/src/testing/format-values.ts";
import { objectName } from "../object-name.ts";
import type { InvocationHistory, DurableState, AppliedRecord } from "./durable-state.ts";
import { messageOf } from "./entries.ts";
import type { Checker, Monitor } from "./monitor.ts";
import { isSameValue } from "./same-value.ts";

export class StateReadMonitor implements Monitor {
  readonly ids = ["KEY-3"];
  readonly #checker: Checker;
  readonly #durable: DurableState;
  /** The state that the newest attempt of each invocation must see. */
  readonly #states = new Map<InvocationHistory, Map<string, Uint8Array>>();

  constructor(checker: Checker, durable: DurableState) {
    this.#checker = checker;
    this.#durable = durable;
  }

  follow({ appended, effects }: AppliedRecord): void {
    for (const { account, entry } of appended) this.#followEntry(account, entry);
    for (const effect of effects) {
      const account = effect.kind === "start-attempt" ? this.#durable.account(effect.id) : undefined;
      if (account === undefined) continue;
      this.#states.set(account, this.#stateAtStart(account));
    }
  }

  /** A restart reads an unchanged entry as its original did, until it writes that entry (docs/reference/restarts.md). */
  #stateAtStart({ id, target }: InvocationHistory): Map<string, Uint8Array> {
    const { objects, invocations } = this.#durable.tables;
    const state = new Map(objects.get(toObjectRowKey(target))?.state);
    const { earlier = [], changed = [] } = invocations.get(id)?.inherited?.state ?? {};
    for (const { name, value } of earlier) {
      if (changed.includes(name)) continue;
      if (value === undefined) state.delete(name);
      else state.set(name, new Uint8Array(Buffer.from(value, "base64")));
    }
    return state;
  }

  #followEntry(account: InvocationHistory, entry: JournalEntry): void {
    const state = this.#states.get(account);
    // Entries of attempt 0 were copied from another journal, and their effects have already been applied.
    if (state === undefined || entry.attempt === 0) return;
    const message = messageOf(entry);
    if (message.type === MessageType.SetState) state.set(message.key, message.value);
    if (message.type === MessageType.ClearState) state.delete(message.key);
    if (message.type === MessageType.ClearAllState) state.clear();
    if (message.type !== MessageType.GetEagerState) return;
    const { key, value } = message;
    this.#checker.holds(
      "KEY-3",
      isSameValue(state.get(key), value),
      () =>
        `${account.id} read ${describeValue(value)} from key ${key} of ${objectName(account.target)}, expected ${describeValue(state.get(key))}`,
    );
  }
}

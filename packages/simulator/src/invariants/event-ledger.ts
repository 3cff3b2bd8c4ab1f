/** Records the events of a world in their order of acceptance, and what they still owe. All partitions share one ledger. */

import type { EventInput } from "@holdfast/engine";
import { decodeValue } from "@holdfast/protocol";

import { SUBSCRIBERS } from "../programs/subscribers.ts";

export type LedgerEvent = {
  readonly name: string;
  readonly key: string;
  /** The name and the ID that make a later event a duplicate. Undefined if the sender gave no ID. */
  readonly identity: string | undefined;
  readonly payload: unknown;
  /** The position in the order of acceptance, from 1. Undefined for a duplicate, and while the event is in transit. */
  number?: number;
};

export class EventLedger {
  readonly accepted: LedgerEvent[] = [];
  /** The events that have yet to start each subscriber, by service, handler and key. */
  readonly owed = new Map<string, LedgerEvent[]>();
  /** The events that handlers have emitted, and that have not reached partition 0, by partition. */
  readonly inTransit = new Map<number, LedgerEvent[]>();
  /** The number of events that each partition has applied. */
  readonly applied: Array<{ readonly count: number }> = [];
  /** The number of events that a caller's partition had applied when it sent a call, by request. */
  readonly appliedAtCall = new Map<string, number>();
  readonly #numbers = new Map<string, number>();

  /** Returns the number of an event or of the original that it duplicates. Returns undefined if neither has been accepted. */
  numberOf({ number, identity }: LedgerEvent): number | undefined {
    return number ?? (identity === undefined ? undefined : this.#numbers.get(identity));
  }

  /** Ignores a duplicate. */
  accept(event: LedgerEvent, hasSubscribers: boolean): void {
    if (this.numberOf(event) !== undefined) return;
    event.number = this.accepted.push(event);
    if (event.identity !== undefined) this.#numbers.set(event.identity, event.number);
    if (!hasSubscribers) return;
    for (const handler of SUBSCRIBERS[event.name] ?? []) {
      const subscriber = `${handler}/${handler.startsWith("tally/") ? event.key : ""}`;
      this.owed.getOrInsert(subscriber, []).push(event);
    }
  }
}

export function ledgerEventOf(
  { name, key, id = "" }: Omit<EventInput, "value">,
  value: Uint8Array,
): LedgerEvent {
  return { name, key, identity: id === "" ? undefined : `${name} ${id}`, payload: decodeValue(value) };
}

export function payloadsOf(events: readonly LedgerEvent[]): string {
  return events.map(({ payload }) => payload).join();
}

/** Reads the retained events and the lists that a look-ahead needs. */

import {
  objectLists,
  toObjectKey,
  readListItems,
  retainedEvent,
  type EventWaitFields,
  type Tables,
  type HandlerTarget,
} from "@holdfast/engine";
import {
  decodeReceivedEvent,
  encodeReceivedEvent,
  eventQueryKey,
  toEventQuery,
  type EventLookup,
  type EventWaitQuery,
  type ListTail,
} from "@holdfast/protocol";

/** The maximum size of each kind of stored data in one replay check: state, promises, lists and events. */
export const REPLAY_DATA_BYTES_MAX: number = 1024 * 1024;
const LIST_ITEMS_MAX = 10_000;
const LOOKUPS_MAX = 1_000;
/** The number of consecutive events that are read for one query, so that a loop of waits needs few repetitions. */
const PREFETCH_MAX = 100;

/** Returns the newest pages of each list. Small lists come first, so that a large list does not displace them. */
export function newestListPages(tables: Tables, target: HandlerTarget): readonly ListTail[] {
  const lists = [...objectLists(tables, tables.objects.get(toObjectKey(target)))];
  const left = { bytes: REPLAY_DATA_BYTES_MAX, items: LIST_ITEMS_MAX };
  return lists
    .toSorted(([, a], [, b]) => a.bytes - b.bytes)
    .map(([name, { id, next, pages }]) => {
      let from = next;
      for (const { first, bytes } of pages.toReversed()) {
        if (bytes > left.bytes || from - first > left.items) break;
        left.bytes -= bytes;
        left.items -= from - first;
        from = first;
      }
      return { name, length: next, items: readListItems(tables, id, from, next).items };
    });
}

/** The events that the replay checks of one invocation have asked for. The new and the current code see the same results. */
export class EventLookups {
  readonly #tables: () => Tables;
  readonly #reader: EventWaitFields;
  readonly #lookups = new Map<string, EventLookup>();
  #bytes = 0;

  constructor(tables: () => Tables, reader: EventWaitFields) {
    this.#tables = tables;
    this.#reader = reader;
  }

  get all(): readonly EventLookup[] {
    return [...this.#lookups.values()];
  }

  /** Returns "none" if all of the waits would stay pending, and "full" if a result exceeds the limits of a replay check. */
  add(queries: readonly EventWaitQuery[]): "none" | "found" | "full" {
    let outcome: "none" | "found" = "none";
    const following: EventWaitQuery[] = [];
    for (const query of queries) {
      const position = this.#lookUp(query);
      if (position === undefined) return "full";
      if (position === 0) continue;
      outcome = "found";
      following.push({ ...query, after: position });
    }
    for (const query of following) this.#prefetch(query);
    return outcome;
  }

  /** Uses at most half of each limit, because the handler may never ask for these events. */
  #prefetch(query: EventWaitQuery): void {
    let { after } = query;
    for (let count = 1; after > 0 && count < PREFETCH_MAX; count++)
      after = this.#lookUp({ ...query, after }, 0.5) ?? 0;
  }

  /** Returns the event's position, 0 if there is no event, or undefined if the result exceeds this share of the limits. */
  #lookUp(input: EventWaitQuery, share = 1): number | undefined {
    const query = toEventQuery(input);
    const key = eventQueryKey(query);
    const known = this.#lookups.get(key);
    if (known !== undefined) return known.received ? decodeReceivedEvent(known.received).position : 0;
    const topic = { name: query.event, key: query.key, scope: query.scope || undefined };
    const event = retainedEvent(this.#tables(), this.#reader, topic, query);
    const bytes = this.#bytes + (event?.value.length ?? 0);
    if (bytes > REPLAY_DATA_BYTES_MAX * share || this.#lookups.size >= LOOKUPS_MAX * share) return undefined;
    this.#bytes = bytes;
    this.#lookups.set(key, { ...query, ...(event && { received: encodeReceivedEvent(event) }) });
    return event?.position ?? 0;
  }
}

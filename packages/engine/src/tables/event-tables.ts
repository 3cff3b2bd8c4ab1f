/** Stores events, their waiters and their pending starts in the `meta` table. */
import {
  EVENT_BATCH_CODEC,
  CANCEL_ON_LINK_CODEC,
  EVENT_CODEC,
  PENDING_EVENT_CODEC,
} from "../codec/event-codec.ts";
import { jsonCodec } from "../codec/versioned-row-codec.ts";
import type {
  EventBatchRow,
  CancelOnLinkRow,
  EventCountersRow,
  EventWaiterRow,
  ExpiredEventRow,
  PendingEventRow,
  RetainedEventRow,
  EventTopicId,
  TopicRow,
} from "../event-rows.ts";
import type { HandlerTarget } from "../rows.ts";
import { type CheckpointedTable, metaTable, type StoreReader, type Table } from "./table.ts";

const LOG_KEY = "event-log";
const TOPICS = "topics/";

/** Positions are about this multiple of the time in milliseconds, and increase by at least one for each event. */
export const EVENT_POSITIONS_PER_MS = 256;

/** Scopes and event names contain no space, so the key is unambiguous. */
export function topicKey({ name, key, scope = "" }: EventTopicId): string {
  return `${TOPICS}${scope} ${name} ${key}`;
}

export function splitTopicKey(topic: string): EventTopicId {
  const [scope = "", name = "", ...key] = topic.slice(TOPICS.length).split(" ");
  return { name, key: key.join(" "), ...(scope === "" ? {} : { scope }) };
}

/** Precedes the key of a topic in the key of its `ExpiredEventRow`. */
export const EXPIRED_EVENT_PREFIX = "expired-events/";

export function eventRowKey(topic: Readonly<TopicRow>, offset: number): string {
  return `events/${topic.id}/${offset}`;
}

export function eventIdKey({ name, scope = "" }: EventTopicId, id: string): string {
  return `event-ids/${scope} ${name} ${id}`;
}

export function eventWaiterKey(topic: Readonly<TopicRow>, seq: number): string {
  return `event-waiters/${topic.id}/${seq}`;
}

export function pendingEventKey(seq: number): string {
  return `pending-events/${seq}`;
}

export function eventBatchKey({ service, handler, key, scope = "" }: HandlerTarget): string {
  return `batches/${scope} ${service} ${handler} ${key}`;
}

export class EventTables {
  readonly topics: Table<TopicRow>;
  readonly events: Table<RetainedEventRow>;
  /** The position of each retained event whose sender gave it an ID. */
  readonly ids: Table<number>;
  readonly expired: Table<ExpiredEventRow>;
  readonly waiters: Table<EventWaiterRow>;
  readonly pending: Table<PendingEventRow>;
  readonly batches: Table<EventBatchRow>;
  readonly cancelLinks: Table<CancelOnLinkRow>;
  /** The only row of `#logs`, which is pinned in memory. It is inserted when it first changes. */
  readonly log: Readonly<EventCountersRow>;
  readonly #logs: Table<EventCountersRow>;

  constructor(source: StoreReader) {
    this.topics = metaTable(source, jsonCodec("A topic"));
    this.events = metaTable(source, EVENT_CODEC);
    this.ids = metaTable(source, jsonCodec("An event ID"));
    this.expired = metaTable(source, jsonCodec("An expired event"));
    this.waiters = metaTable(source, jsonCodec("An event waiter"));
    this.pending = metaTable(source, PENDING_EVENT_CODEC);
    this.batches = metaTable(source, EVENT_BATCH_CODEC);
    this.cancelLinks = metaTable(source, CANCEL_ON_LINK_CODEC);
    this.#logs = metaTable(source, jsonCodec("The event log"), () => true);
    this.log = this.#logs.get(LOG_KEY) ?? { position: 0, head: 0, tail: 0, isStarting: false, delivering: 0 };
  }

  get tables(): readonly CheckpointedTable[] {
    const { topics, events, ids, expired, waiters, pending, batches, cancelLinks } = this;
    return [topics, events, ids, expired, waiters, pending, batches, cancelLinks, this.#logs];
  }

  /** True while a `cancelOn` event has not reached all of its invocations. */
  get isSweeping(): boolean {
    return (this.log.cancelSweeps ?? 0) > 0;
  }

  editLog(): EventCountersRow {
    if (this.#logs.peek(LOG_KEY) === undefined) this.#logs.insert(LOG_KEY, this.log);
    return this.#logs.edit(LOG_KEY);
  }
}

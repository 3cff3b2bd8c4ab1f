/**
 * The documents of Kafka clusters and subscriptions. A partition's position is stored in the same log record as the
 * invocation or the failure that advances it. After a crash, a failover or a restore, the position therefore identifies
 * exactly the first Kafka record that the log does not contain.
 */

import type { DocumentChange, Tables } from "@holdfast/engine";
import { HoldfastError, type KafkaProperties, type KafkaRecordFailure } from "@holdfast/protocol";

import { shape, DocumentCodec, type ShapeCheck } from "../../base/index.ts";
import { listDocuments, readDocument } from "../../runtime/index.ts";

/** The documents of one type, under one key prefix. Reading throws `document-unreadable`. */
export class DocumentCollection<T extends object> {
  readonly #prefix: string;
  readonly #format: DocumentCodec<T>;

  constructor(prefix: string, name: string, fields: ShapeCheck<T>) {
    this.#prefix = prefix;
    this.#format = new DocumentCodec({ name, shape: fields });
  }

  get(tables: Tables, name: string | number): T | undefined {
    const key = this.#prefix + name;
    const text = readDocument(tables, key);
    return text === undefined ? undefined : this.#format.read(key, text);
  }

  /** Like `get`, but treats an unreadable document as missing. */
  tryGet(tables: Tables, name: string | number): T | undefined {
    const key = this.#prefix + name;
    const value = this.#format.tryRead(key, readDocument(tables, key) ?? "");
    return value instanceof HoldfastError ? undefined : value;
  }

  names(tables: Tables): string[] {
    return namesUnder(tables, this.#prefix);
  }

  /** Returns the change that stores the value, or that removes the document if the value is undefined. */
  change(name: string | number, value: T | undefined): DocumentChange {
    return { key: this.#prefix + name, text: value && this.#format.write(value) };
  }
}

function namesUnder(tables: Tables, prefix: string): string[] {
  return listDocuments(tables, prefix, Number.MAX_SAFE_INTEGER).map(({ key }) => key.slice(prefix.length));
}

export type StoredKafkaCluster = { readonly properties: KafkaProperties; readonly createdAt: number };

export type StoredSubscription = {
  readonly cluster: string;
  readonly topic: string;
  readonly service: string;
  readonly handler: string;
  readonly options: KafkaProperties;
  /** The `group.id` at creation, from the options or from the cluster. */
  readonly groupId?: string | undefined;
  readonly createdAt: number;
};

/** The next offset of each partition of one topic, as decimal strings. */
export type KafkaTopicOffsets = { readonly topicId: string; readonly offsets: readonly string[] };

/** Determines where a subscription starts. `since` and `final` apply only until the subscription has stored its positions. */
export type SubscriptionStartPoint = {
  /** If no offsets are known, reading starts at the topic's end at this time. Undefined means the topic's start. */
  readonly since?: number | undefined;
  /** Where the previous subscription of the group stopped, and whether the group accepted these offsets. */
  readonly final?: (KafkaTopicOffsets & { readonly isCommitted: boolean }) | undefined;
  /** The first positions of the subscription. Its commits include them. */
  readonly origin?: KafkaTopicOffsets | undefined;
};

type Handover = {
  readonly start: SubscriptionStartPoint;
  readonly deletedAt: number;
  readonly sink?: string | undefined;
};

/** `next` is the next offset to read, as a decimal string. It is valid only for the topic with this ID. */
type Position = { readonly topicId: string; readonly next: string };
/** The records of one partition that started no invocation. The offsets are decimal strings of the topic with this ID. */
type Skipped = {
  readonly topicId: string;
  readonly count: number;
  readonly firstOffset: string;
  readonly lastOffset: string;
};
/** `number` counts the failures of the subscription, starting at 1. */
export type KafkaFailureEntry = KafkaRecordFailure & { readonly number: number };

const { string, number, boolean, array, object, optional, record } = shape;
const OFFSETS = { topicId: string, offsets: array(string) };
const START_SHAPE = object<SubscriptionStartPoint>({
  since: optional(number),
  final: optional(object<NonNullable<SubscriptionStartPoint["final"]>>({ ...OFFSETS, isCommitted: boolean })),
  origin: optional(object<KafkaTopicOffsets>(OFFSETS)),
});
const POSITION = object<Position>({ topicId: string, next: string });
const SKIPPED = object<Skipped>({ topicId: string, count: number, firstOffset: string, lastOffset: string });
const FAILURE = object<KafkaFailureEntry>({
  number,
  topic: string,
  partition: number,
  offset: string,
  at: string,
  message: string,
  invocationId: optional(string),
});

export const KAFKA_CLUSTER_STORE: DocumentCollection<StoredKafkaCluster> = new DocumentCollection(
  "kafka/cluster/",
  "Kafka cluster",
  object<StoredKafkaCluster>({ properties: record(string), createdAt: number }),
);

export const SUBSCRIPTION_DOCUMENTS: DocumentCollection<StoredSubscription> = new DocumentCollection(
  "kafka/subscription/",
  "subscription",
  object<StoredSubscription>({
    cluster: string,
    topic: string,
    service: string,
    handler: string,
    options: record(string),
    groupId: optional(string),
    createdAt: number,
  }),
);

export const OFFSET_HANDOVER_DOCUMENTS: DocumentCollection<Handover> = new DocumentCollection(
  "kafka/handover/",
  "position of a deleted subscription",
  object<Handover>({ start: START_SHAPE, deletedAt: number, sink: optional(string) }),
);

/** The name of the only document in `KafkaProgressDocuments.start`. */
export const START_OFFSETS_KEY = "start";

export const KAFKA_FAILURES_MAX = 100;
/** The name of the copy of the newest failure. The other names are failure numbers modulo `KAFKA_FAILURES_MAX`. */
export const KAFKA_LAST_FAILURE_KEY = "newest";

export type KafkaProgressDocuments = {
  readonly start: DocumentCollection<SubscriptionStartPoint>;
  /** By partition. */
  readonly positions: DocumentCollection<Position>;
  /** By partition. */
  readonly skipped: DocumentCollection<Skipped>;
  readonly failures: DocumentCollection<KafkaFailureEntry>;
  /** For each group of keys, the invocation that the next record must wait for. */
  readonly lanes: DocumentCollection<{ readonly id: string }>;
};

const progressPrefix = (id: string): string => `kafka/progress/${id}/`;

/** The prefix of the documents in which other partitions report a record whose workflow had already started. */
export const kafkaConflictKeyPrefix = (id: string): string => `${progressPrefix(id)}conflict/`;

export function kafkaProgressDocs(id: string): KafkaProgressDocuments {
  const prefix = progressPrefix(id);
  return {
    start: new DocumentCollection(prefix, "Kafka start", START_SHAPE),
    positions: new DocumentCollection(`${prefix}position/`, "Kafka position", POSITION),
    skipped: new DocumentCollection(`${prefix}skipped/`, "range of skipped Kafka records", SKIPPED),
    failures: new DocumentCollection(`${prefix}failure/`, "Kafka failure", FAILURE),
    lanes: new DocumentCollection(`${prefix}lane/`, "Kafka lane", object<{ id: string }>({ id: string })),
  };
}

/** Returns the next offset of each partition of the current topic. Unreadable positions end the list. */
export function storedOffsets(tables: Tables, id: string): KafkaTopicOffsets | undefined {
  const { positions } = kafkaProgressDocs(id);
  const offsets: string[] = [];
  const first = positions.tryGet(tables, 0);
  for (
    let each = first;
    each !== undefined && each.topicId === first?.topicId;
    each = positions.tryGet(tables, offsets.length)
  )
    offsets.push(each.next);
  return first && { topicId: first.topicId, offsets };
}

export function subscriptionRemovalChanges(tables: Tables, id: string): DocumentChange[] {
  const prefix = progressPrefix(id);
  const progress = namesUnder(tables, prefix).map((name) => ({ key: prefix + name, text: undefined }));
  return [SUBSCRIPTION_DOCUMENTS.change(id, undefined), ...progress];
}

export function kafkaSourceUri({ cluster, topic }: StoredSubscription): string {
  return `kafka://${cluster}/${topic}`;
}

export function kafkaSinkUri({ service, handler }: StoredSubscription): string {
  return `service://${service}/${handler}`;
}

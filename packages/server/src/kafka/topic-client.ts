/**
 * The connections of one subscription to its topic. This is the only file that calls the Kafka client.
 *
 * The client reads all partitions at offsets that the caller chooses, and never joins a consumer group. The log already
 * guarantees a single reader, so group membership would only add rebalances and delay a failover.
 */

import { HoldfastError, type KafkaProperties } from "@holdfast/protocol";
import type { Connection, Consumer, RecordsBatch } from "@platformatic/kafka";

import { credentialsOf } from "./credentials.ts";
import { connectionOf } from "./properties.ts";

export type KafkaRecord = {
  readonly partition: number;
  readonly offset: bigint;
  /** In epoch milliseconds. */
  readonly timestamp: bigint;
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
};

type FetchedPartition = {
  readonly partition: number;
  readonly records: Iterable<KafkaRecord>;
  /** The offset after the last batch. It also skips transaction markers, aborted records and compacted records. */
  readonly next: bigint;
};

/** "out-of-range" means that one of the requested offsets does not exist. */
export type Fetched = readonly FetchedPartition[] | "out-of-range";

/** `id` changes if the topic is recreated. `leaders` has the node ID of each partition's leader. */
export type TopicLayout = { readonly id: string; readonly leaders: readonly number[] };

/** A group's offset for one partition. It is -1 if the group has none. */
export type Commit = { readonly offset: bigint; readonly metadata: string | null };

/** The limits of a response, before decompression. A broker exceeds them if the first batch alone is larger. */
const [FETCH_BYTES_MAX, PARTITION_BYTES_MAX] = [1024 * 1024, 256 * 1024];
const FETCH_WAIT_MS = 500;
const REQUEST_MS = 15_000;
/** Bits of a record batch's attributes. */
const [HAS_APPEND_TIME, IS_CONTROL] = [0x08, 0x20];
/** The special timestamps of the ListOffsets request. */
const [EARLIEST, LATEST] = [-2n, -1n];

/** The key type of the FindCoordinator request. */
const GROUP = 0;

/** Rejects with `config-invalid` if the optional dependency is missing. */
export async function requireKafkaClient(): Promise<void> {
  await loadKafka();
}

/** Not exported, because the published type declarations must not refer to the optional dependency. */
async function loadKafka(): Promise<typeof import("@platformatic/kafka")> {
  // Keep the import inside `try`. Otherwise bundlers fail on every program that uses `Holdfast.open` without this optional
  // dependency.
  try {
    return await import("@platformatic/kafka");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ERR_MODULE_NOT_FOUND") throw error;
    const text = {
      message: "The Kafka client is not installed",
      hint: "Run: npm install @platformatic/kafka",
    };
    throw new HoldfastError("config-invalid", {}, text);
  }
}

export class TopicClient {
  readonly #consumer: Consumer;
  readonly #topic: string;

  private constructor(consumer: Consumer, topic: string) {
    this.#consumer = consumer;
    this.#topic = topic;
  }

  /** Does not contact a broker. No request is retried, so the caller must open a new client after an error. */
  static async open(topic: string, groupId: string, properties: KafkaProperties): Promise<TopicClient> {
    const consumer = new (await loadKafka()).Consumer({
      clientId: properties["client.id"] ?? "holdfast",
      groupId,
      bootstrapBrokers: connectionOf(properties).brokers,
      isolationLevel: properties["isolation.level"]?.toLowerCase() === "read_uncommitted" ? 0 : 1,
      retries: 0,
      requestTimeout: REQUEST_MS,
      ...(await credentialsOf(properties)),
    });
    consumer.topics.track(topic);
    return new TopicClient(consumer, topic);
  }

  async layout(): Promise<TopicLayout> {
    const { topics } = await this.#consumer.metadata({ topics: [this.#topic], forceUpdate: true });
    const topic = topics.get(this.#topic);
    if (topic === undefined) throw new Error(`The topic ${this.#topic} is internal and cannot be read`);
    return { id: topic.id, leaders: topic.partitions.map(({ leader }) => leader) };
  }

  /** Returns true if `layout` rejected with this error because the broker reported the topic as unknown. */
  async isUnknownTopic(error: unknown): Promise<boolean> {
    // The client replaces the broker's error code with one that it also uses for misconfigured connections.
    if ((error as NodeJS.ErrnoException | undefined)?.code !== "PLT_KFK_USER") return false;
    return await this.#consumer.listApis().then(
      () => true,
      () => false,
    );
  }

  /** Returns an offset for each partition. For a time, it is the first offset at or after that time, or -1 if there is none. */
  async offsets(at: "earliest" | "latest" | number): Promise<readonly bigint[]> {
    const timestamp = at === "earliest" ? EARLIEST : at === "latest" ? LATEST : BigInt(at);
    return (await this.#consumer.listOffsets({ topics: [this.#topic], timestamp })).get(this.#topic) ?? [];
  }

  /** Returns the group's offset for each partition. The consumer's own methods for commits do not support metadata. */
  async committed(layout: TopicLayout): Promise<readonly Commit[]> {
    const partitionIndexes = [...layout.leaders.keys()];
    const topics = [{ name: this.#topic, partitionIndexes }];
    const request = [{ groupId: this.#consumer.groupId, memberEpoch: -1, topics }];
    const { offsetFetchV8 } = await loadKafka();
    const { groups } = await offsetFetchV8.api.async(await this.#coordinator(layout), request, false);
    const found = new Map(groups[0]?.topics[0]?.partitions.map((each) => [each.partitionIndex, each]));
    return partitionIndexes.map((partition) => {
      const { committedOffset = -1n, metadata = null } = found.get(partition) ?? {};
      return { offset: committedOffset, metadata };
    });
  }

  async commit(layout: TopicLayout, commits: readonly Commit[]): Promise<void> {
    const partitions = commits.map(({ offset, metadata }, partitionIndex) => ({
      partitionIndex,
      committedOffset: offset,
      committedLeaderEpoch: -1,
      committedMetadata: metadata,
    }));
    const topics = [{ name: this.#topic, partitions }];
    const { offsetCommitV8 } = await loadKafka();
    // Kafka accepts the generation -1 and an empty member ID from a client that is not a member of the group.
    await offsetCommitV8.api.async(
      await this.#coordinator(layout),
      this.#consumer.groupId,
      -1,
      "",
      null,
      topics,
    );
  }

  /** Asks a broker for every request, because the group can move to another coordinator at any time. */
  async #coordinator({ leaders }: TopicLayout): Promise<Connection> {
    const { findCoordinatorV4 } = await loadKafka();
    const broker = await this.#connection(leaders.find((node) => node >= 0));
    const { coordinators } = await findCoordinatorV4.api.async(broker, GROUP, [this.#consumer.groupId]);
    return await this.#connection(coordinators[0]?.nodeId);
  }

  async #connection(node = -1): Promise<Connection> {
    const connection = (await this.#consumer.connectToBrokers([node])).get(node);
    if (connection === undefined) throw new Error("The broker of the topic or of the group is not available");
    return connection;
  }

  /** Fetches from the partitions that `node` leads. */
  async fetch({ id, leaders }: TopicLayout, node: number, offsets: readonly bigint[]): Promise<Fetched> {
    const common = { currentLeaderEpoch: -1, lastFetchedEpoch: -1, partitionMaxBytes: PARTITION_BYTES_MAX };
    const partitions = offsets.flatMap((fetchOffset, partition) =>
      leaders[partition] === node ? [{ ...common, partition, fetchOffset }] : [],
    );
    const request = { node, maxBytes: FETCH_BYTES_MAX, maxWaitTime: FETCH_WAIT_MS };
    try {
      const { responses } = await this.#consumer.fetch({ ...request, topics: [{ topicId: id, partitions }] });
      return (responses[0]?.partitions ?? []).flatMap(({ partitionIndex: partition, records: batches }) => {
        const last = batches?.at(-1);
        if (last === undefined) return [];
        const records = recordsOf(batches ?? [], partition, offsets[partition] ?? 0n);
        return [{ partition, records, next: last.firstOffset + BigInt(last.lastOffsetDelta) + 1n }];
      });
    } catch (error) {
      if (causesOf(error).some(({ apiId }) => apiId === "OFFSET_OUT_OF_RANGE")) return "out-of-range";
      throw error;
    }
  }

  /** Closes the connections, which rejects the requests that are in flight. */
  async close(): Promise<void> {
    await this.#consumer.close().catch(() => undefined);
  }
}

/** A broker returns whole batches, so the first batch can start before the requested offset. */
function* recordsOf(
  batches: readonly RecordsBatch[],
  partition: number,
  from: bigint,
): Iterable<KafkaRecord> {
  for (const { attributes, records, firstOffset, firstTimestamp, maxTimestamp } of batches) {
    if ((attributes & IS_CONTROL) !== 0) continue;
    for (const { offsetDelta, timestampDelta, key, value } of records) {
      const offset = firstOffset + BigInt(offsetDelta);
      const timestamp = (attributes & HAS_APPEND_TIME) === 0 ? firstTimestamp + timestampDelta : maxTimestamp;
      if (offset >= from) yield { partition, offset, timestamp, key, value };
    }
  }
}

type Cause = Error & { readonly apiId?: string };

/** Returns the innermost errors. The client wraps them in errors that only name the failed operation. */
function causesOf(error: unknown): Cause[] {
  if (!(error instanceof Error)) return [];
  const inner = (error instanceof AggregateError ? error.errors : [error.cause]).flatMap(causesOf);
  return inner.length > 0 ? inner : [error];
}

/** Describes an error with messages only, because the client's error objects can refer to the credentials. */
export function describeError(error: unknown): string {
  if (error instanceof HoldfastError) return `${error.message}. ${error.hint}`.replace(/[. ]+$/, "");
  const messages = causesOf(error).map(({ message }) => message.replace(/\.$/, ""));
  return [...new Set(messages)].slice(0, 3).join("; ") || String(error);
}

/**
 * Reads the topic of one subscription until it is closed. Reading happens in sessions. A session starts from the stored
 * positions with new connections, and ends when the topic's layout changes or on an error that is not limited to
 * some partitions.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";

import { HoldfastError, type KafkaProperties } from "@holdfast/protocol";

import { buildOffsetCommits, readKafkaCommitMetadata } from "./commit-metadata.ts";
import { ConsumerGroupWatch } from "./consumer-group-watch.ts";
import { KafkaFetchLoop } from "./fetch-loop.ts";
import { loadKafkaOffsets, type KafkaReaderDeps } from "./offsets.ts";
import { KafkaStalls } from "./partition-stalls.ts";
import { consumerConfig, type ConsumerConfig } from "./properties.ts";
import { KafkaDispatcher, type KafkaDispatcherDeps, type SubscriptionStall } from "./record-dispatcher.ts";
import { kafkaSinkHandler } from "./record-to-call.ts";
import { storedOffsets, type KafkaTopicOffsets } from "./stored-documents.ts";
import {
  describeKafkaError,
  KafkaTopicClient,
  UnknownTopicError,
  type KafkaTopicInfo,
} from "./topic-client.ts";

/** The minimum and maximum delay after a failed session. The delay doubles with each failure. */
const [RETRY_MS_MIN, RETRY_MS_MAX] = [100, 5_000];
/** The interval at which a session checks the layout, measures the lag and commits offsets. */
const REVIEW_MS = 1_000;
/** Unchanged offsets are committed again after this many reviews, because they can expire or be reset in the group. */
const RECOMMIT_REVIEWS = 10;
/** How long an admin request waits for the broker, and how long `close` waits for the session. */
const [RESPONSE_MS, CLOSE_MS] = [5_000, 1_000];

/** A final commit would rewind the group, so that the other subscription's successor would repeat records. */
export class GroupAheadError extends Error {
  constructor(other: string) {
    super(`Subscription ${other}, which may be in another installation, has committed later offsets`);
  }
}

export type SubscriptionReaderDeps = KafkaDispatcherDeps & {
  /** Throws if the subscription must not start to read the topic with this ID. */
  readonly checkTopic: (topicId: string) => void;
};

export class SubscriptionReader {
  /** The cluster's properties, overridden by the subscription's options. Undefined if the cluster does not exist. */
  readonly properties: KafkaProperties | undefined;
  /** The consumer group. It defaults to the subscription's ID. */
  readonly groupId: string;
  readonly delivery: KafkaDispatcher;
  readonly groupWatch: ConsumerGroupWatch = new ConsumerGroupWatch();
  /** The end offset of each partition when it was last available. */
  ends: ReadonlyArray<bigint | undefined> | undefined;
  /** The most recent error of a session or of a commit, even if it has been resolved. `at` is in engine time. */
  lastError: { readonly at: number; readonly message: string } | undefined;
  /** Set while commits are failing. Reading continues, because it does not depend on committed offsets. */
  commitStall: SubscriptionStall | undefined;
  readonly #parts: SubscriptionReaderDeps;
  readonly #consumption: ConsumerConfig;
  readonly #closing = new AbortController();
  readonly #positioned = Promise.withResolvers<void>();
  readonly #running: Promise<void>;
  readonly #partitionStalls: KafkaStalls;
  #failing: SubscriptionStall | undefined;
  #isCreating = false;
  #topicId: string | undefined;

  /** Closes `previous`, and starts reading once that reader has no proposal left that the engine could still apply. */
  constructor(
    parts: SubscriptionReaderDeps,
    properties: KafkaProperties | undefined,
    previous: SubscriptionReader | undefined,
  ) {
    this.#parts = parts;
    this.properties = properties;
    const { id, groupId, options } = parts.subscription;
    this.groupId = (properties === undefined ? groupId : properties["group.id"]) ?? id;
    this.#consumption = consumerConfig(properties ?? options);
    this.delivery = new KafkaDispatcher(parts, this.#consumption);
    this.#partitionStalls = new KafkaStalls(parts.engine, (message) => {
      this.lastError = { at: parts.engine.now(), message };
    });
    if (previous !== undefined) previous.#closing.abort();
    this.#running = Promise.resolve(previous && previous.#running).then(() => this.#run());
  }

  /** The stalls of the whole subscription come before that of its partitions. */
  get stalls(): SubscriptionStall[] {
    const ofPartitions = this.#partitionStalls.summary(this.ends?.length ?? 0);
    return [this.delivery.stall, this.#failing, ofPartitions].filter((stall) => stall !== undefined);
  }

  /** Kafka's ID of the topic, which is the same under every name of its cluster. Undefined until reading has started. */
  get topicId(): string | undefined {
    return this.#topicId ?? storedOffsets(this.#parts.engine.tables, this.#parts.subscription.id)?.topicId;
  }

  get isClosed(): boolean {
    return this.#closing.signal.aborted;
  }

  /** Waits briefly until a new subscription has stored its positions or has failed, so that its creator can start producing. */
  async whenPositioned(): Promise<void> {
    this.#isCreating = true;
    await finishesWithin(RESPONSE_MS, this.#positioned.promise);
    this.#isCreating = false;
  }

  /** No record is proposed after this call has begun. */
  async close(): Promise<void> {
    this.#closing.abort();
    await finishesWithin(CLOSE_MS, this.#running);
  }

  /** Closes the reader and commits its final offsets. Rejects if that fails. The next start does not depend on the commit. */
  async shutDown(): Promise<void> {
    const { engine, subscription } = this.#parts;
    const failing = this.#failing;
    await this.close();
    const stored = storedOffsets(engine.tables, subscription.id);
    if (stored === undefined || engine.isPassive) return;
    if (failing !== undefined) throw new Error(failing.message);
    if (!(await finishesWithin(RESPONSE_MS, this.delivery.flush())))
      throw new Error("The log was not written in time");
    await this.commitFinal(stored);
  }

  /**
   * Commits the final offsets of a closed reader, so that another consumer of its group can continue exactly there. Rejects
   * if the commit fails or takes too long. The offsets must be durable.
   */
  async commitFinal({ topicId, offsets }: KafkaTopicOffsets): Promise<void> {
    const { id } = this.#parts.subscription;
    const client = await this.#connect();
    const commit = async (): Promise<void> => {
      const layout = await client.layout();
      // Kafka stores offsets by topic name, so they would skip records of the new topic.
      if (layout.id !== topicId) throw new Error("The topic was recreated");
      const own = offsets.map(BigInt);
      for (const [partition, known] of (await client.committed(layout)).entries()) {
        const { subscriptionId = id } = readKafkaCommitMetadata(known) ?? {};
        if (subscriptionId !== id && known.offset > (own[partition] ?? 0n))
          throw new GroupAheadError(subscriptionId);
      }
      await this.#commit(client, layout, own);
    };
    try {
      if (!(await finishesWithin(RESPONSE_MS, commit())))
        throw new Error("The broker did not respond in time");
    } finally {
      void client.close();
    }
  }

  #commit(client: KafkaTopicClient, layout: KafkaTopicInfo, offsets: readonly bigint[]): Promise<void> {
    const { engine, subscription } = this.#parts;
    const committer = { id: subscription.id, readerId: this.groupWatch.readerId };
    return client.commit(buildOffsetCommits(engine.tables, committer, layout.id, offsets));
  }

  async #connect(): Promise<KafkaTopicClient> {
    const { cluster, topic } = this.#parts.subscription;
    if (this.properties === undefined) throw new HoldfastError("kafka-cluster-not-found", { name: cluster });
    return await KafkaTopicClient.open(topic, this.groupId, this.properties);
  }

  async #run(): Promise<void> {
    const { signal } = this.#closing;
    await new Promise<void>((resolve) => {
      signal.addEventListener("abort", () => resolve());
      if (signal.aborted) resolve();
      this.#parts.engine.whenActive(resolve);
    });
    let retryMs = RETRY_MS_MIN;
    while (!signal.aborted) {
      try {
        await this.#session();
      } catch (error) {
        retryMs = this.#failing === undefined ? RETRY_MS_MIN : Math.min(2 * retryMs, RETRY_MS_MAX);
        this.#failing = this.#recordError(this.#failing, describeKafkaError(error));
        this.#positioned.resolve();
        await sleep(retryMs, undefined, { signal }).catch(() => undefined);
      }
    }
  }

  #recordError(earlier: SubscriptionStall | undefined, message: string): SubscriptionStall {
    const at = this.#parts.engine.now();
    this.lastError = { at, message };
    return { status: "failing", message, since: earlier?.since ?? at };
  }

  async #session(): Promise<void> {
    const { engine, subscription } = this.#parts;
    const client = await this.#connect();
    const ending = new AbortController();
    const end = (): void => ending.abort();
    const { signal } = ending;
    signal.addEventListener("abort", () => void client.close());
    this.#closing.signal.addEventListener("abort", end, { signal });
    let reading: Promise<void> | undefined;
    try {
      this.#closing.signal.throwIfAborted();
      const layout = await client.layout().catch(async (error: unknown) => {
        if (error instanceof UnknownTopicError) await this.delivery.recordMissingTopic(signal);
        throw error;
      });
      // The check and the assignment share a tick, so only one of two conflicting subscriptions can start.
      if (layout.id !== this.topicId) this.#parts.checkTopic(layout.id);
      this.#topicId = layout.id;
      const session = { engine, subscription, client, layout, delivery: this.delivery, signal };
      const offsets = await loadKafkaOffsets(session, this.#consumption, () => this.#isCreating);
      await this.#measureEnds(session);
      this.#requireSink();
      this.#positioned.resolve();
      this.#partitionStalls.keepBelow(layout.leaders.length);
      reading = new KafkaFetchLoop(session, offsets, this.#partitionStalls).run(
        () => (this.#failing = undefined),
      );
      await Promise.race([reading, this.#review(session, offsets)]);
    } finally {
      end();
      // A proposal that the engine is holding must be applied before the next session reads the positions.
      await reading?.catch(() => undefined);
    }
  }

  /** Ends the session if the handler is missing, so that the problem is visible even while the topic is idle. */
  #requireSink(): void {
    const { engine, subscription } = this.#parts;
    kafkaSinkHandler(engine.tables, subscription.service, subscription.handler);
  }

  async #measureEnds({ client, layout }: KafkaReaderDeps): Promise<void> {
    const found = await client.availableOffsets(layout, "latest", [...layout.leaders.keys()]);
    this.ends = layout.leaders.map((_, partition) => found.get(partition) ?? this.ends?.[partition]);
  }

  /** Returns when the layout has changed. */
  async #review(session: KafkaReaderDeps, applied: readonly bigint[]): Promise<void> {
    const { client, layout, signal } = session;
    let committed: readonly bigint[] = [];
    for (let count = 1; ; count++) {
      await sleep(REVIEW_MS, undefined, { signal });
      if (!isDeepStrictEqual(await client.layout(), layout)) return;
      await this.#measureEnds(session);
      this.#requireSink();
      await this.delivery.recordConflicts(signal);
      const offsets = [...applied];
      try {
        if (count % RECOMMIT_REVIEWS === 0 || !isDeepStrictEqual(offsets, committed)) {
          // The group must never be ahead of the log.
          await this.delivery.flush();
          this.groupWatch.check(await client.committed(layout), this.#parts.engine.now());
          await this.#commit(client, layout, offsets);
          this.groupWatch.recordCommit();
        }
        committed = offsets;
        this.commitStall = undefined;
      } catch (error) {
        signal.throwIfAborted();
        committed = [];
        const message = `Offsets could not be committed to the consumer group: ${describeKafkaError(error)}`;
        this.commitStall = this.#recordError(this.commitStall, message);
      }
    }
  }
}

/** Returns Kafka's ID of a topic, or undefined if the cluster does not provide it in time. */
export async function fetchTopicId(topic: string, properties: KafkaProperties): Promise<string | undefined> {
  const client = await KafkaTopicClient.open(topic, "", properties).catch(() => undefined);
  const late = sleep(RESPONSE_MS, undefined, { ref: false });
  const layout = await Promise.race([client?.layout().catch(() => undefined), late]);
  void client?.close();
  return layout?.id;
}

/** Resolves with true if the work finishes in time. */
async function finishesWithin(ms: number, work: Promise<void>): Promise<boolean> {
  const late = Promise.withResolvers<boolean>();
  const timer = setTimeout(late.resolve, ms, false);
  return await Promise.race([work.then(() => true), late.promise]).finally(() => clearTimeout(timer));
}

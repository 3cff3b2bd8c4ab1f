/**
 * Writes the records of one subscription to the log, one after another, each with its partition's new position.
 *
 * The engine stores a record's documents only if it accepts the record. A record is therefore proposed only after the
 * previous one was applied. Otherwise its position could skip a rejected record. It does not wait for durability, because a
 * crash can lose only a suffix of the log.
 */

import { setTimeout as sleep } from "node:timers/promises";

import { hashBytes, type DocumentChange, type RecordBody } from "@holdfast/engine";
import { HoldfastError, truncateText, type KafkaRecordFailure } from "@holdfast/protocol";

import { toIso } from "../../base/index.ts";
import {
  assignCallPartition,
  readDocument,
  type EngineAccess,
  listDocuments,
  rejectedRecordError,
  readRemoteInvocations,
} from "../../runtime/index.ts";
import { KafkaBacklogLimiter } from "./backlog.ts";
import type { ConsumerConfig } from "./properties.ts";
import {
  kafkaSinkHandler,
  type KafkaRecord,
  toKafkaCall,
  type KafkaRecordLimits,
  KAFKA_RETRYABLE_ERROR_CODES,
} from "./record-to-call.ts";
import {
  kafkaConflictKeyPrefix,
  KAFKA_FAILURES_MAX,
  KAFKA_LAST_FAILURE_KEY,
  kafkaProgressDocs,
  START_OFFSETS_KEY,
  type KafkaProgressDocuments,
  type KafkaFailureEntry,
  type StoredSubscription,
} from "./stored-documents.ts";

export type KafkaDispatcherDeps = {
  readonly engine: EngineAccess;
  readonly limits: KafkaRecordLimits;
  readonly subscription: StoredSubscription & { readonly id: string };
  /** Called for each failure once it is durable. */
  readonly onFailure: (failure: KafkaRecordFailure) => void;
};

/** The reason why a subscription is not reading. `since` is in engine time. */
export type SubscriptionStall = {
  readonly status: "throttled" | "failing";
  readonly message: string;
  readonly since: number;
  /** When the reason was last observed. It is absent if the reason is observed continuously. */
  readonly observedAt?: number;
  /** True if other partitions are still being read. */
  readonly isPartial?: boolean;
};

/** `isPartial` is true if the records of other partitions may be deliverable. */
type Blocker = Omit<SubscriptionStall, "since">;

type DeliverOptions = {
  /** How long to wait for an obstacle that affects only the record's partition. Undefined if the topic has one partition. */
  readonly yieldAfterMs?: number | undefined;
  /** True if the caller has just called `countBacklog`, so that many partitions can share one count. */
  readonly isCounted?: boolean;
};

/** The place of a record, or the offset at which a partition continues. */
export type TopicPosition = { readonly topicId: string; readonly partition: number; readonly offset: bigint };

const [WAIT_MS_MIN, WAIT_MS_MAX] = [5, 1_000];
const MESSAGE_LENGTH_MAX = 500;
/** Ordered keys are hashed into this many groups, which bounds the number of documents. */
const LANES = 256;
/** The number of conflicts that one call of `recordConflicts` records. It exceeds the number of records between two calls. */
const CONFLICTS_MAX = 1_000;
const KEEP: RecordBody = { kind: "keep-documents" };

export class KafkaDispatcher {
  /** Set while the current record has to wait. */
  stall: SubscriptionStall | undefined;
  /** The number of invocations that this object has started. */
  started = 0;
  readonly #parts: KafkaDispatcherDeps;
  readonly #progress: KafkaProgressDocuments;
  readonly #backlog: KafkaBacklogLimiter;
  readonly #consumption: ConsumerConfig;
  /** The latest invocations of lanes that are known to have completed in other partitions. */
  readonly #completed = new Set<string>();

  constructor(parts: KafkaDispatcherDeps, consumption: ConsumerConfig) {
    this.#parts = parts;
    this.#consumption = consumption;
    this.#progress = kafkaProgressDocs(parts.subscription.id);
    this.#backlog = new KafkaBacklogLimiter(parts.engine, consumption.backlogMax);
  }

  /** Resolves when everything that was delivered is durable. */
  flush(): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#parts.engine.whenDurable(resolve, reject);
    });
  }

  /** If another partition of the engine is unavailable, the previous count remains. */
  async countBacklog(): Promise<void> {
    await this.#backlog.count().catch(toBlocker);
  }

  /**
   * Resolves with undefined when the record's invocation or failure is applied, or with the reason why its partition must wait.
   * Waits for as long as the engine cannot accept any record.
   */
  async deliver(
    topicId: string,
    record: KafkaRecord,
    signal: AbortSignal,
    { yieldAfterMs, isCounted = false }: DeliverOptions,
  ): Promise<string | undefined> {
    try {
      let waitedMs = 0;
      for (let waitMs = WAIT_MS_MIN; ; waitMs = Math.min(2 * waitMs, WAIT_MS_MAX)) {
        const partition = yieldAfterMs === undefined ? undefined : record.partition;
        const blocker = await this.#checkBacklog(partition, isCounted && waitedMs === 0)
          .then((full) => full ?? this.#attempt(topicId, record, signal))
          .catch(toBlocker);
        if (blocker === undefined) return undefined;
        const { status, message, isPartial } = blocker;
        if (isPartial === true && waitedMs >= (yieldAfterMs ?? Infinity)) return message;
        this.stall = { status, message, since: this.stall?.since ?? this.#parts.engine.now() };
        await sleep(waitMs, undefined, { signal });
        waitedMs += waitMs;
      }
    } finally {
      this.stall = undefined;
    }
  }

  /** `partition` is undefined if it may use the whole backlog. */
  async #checkBacklog(partition: number | undefined, isCounted: boolean): Promise<Blocker | undefined> {
    const backlog = this.#backlog;
    const hasCapacity = (): boolean =>
      !(partition === undefined ? backlog.isFull : backlog.hasUsedShare(partition));
    if (!hasCapacity() && !isCounted) await backlog.count();
    if (hasCapacity()) return undefined;
    const { backlogMax } = this.#consumption;
    if (!backlog.isFull)
      return partitionBlocker(
        `Its waiting invocations have used its share of the limit holdfast.backlog.max of ${backlogMax}`,
      );
    const message = `At least ${backlogMax} of its invocations are waiting, which is the limit holdfast.backlog.max`;
    return { status: "throttled", message };
  }

  async #attempt(topicId: string, record: KafkaRecord, signal: AbortSignal): Promise<Blocker | undefined> {
    const { engine, limits, subscription } = this.#parts;
    const { isOrdered, headerNames } = this.#consumption;
    const { partition, offset, key } = record;
    const isWorkflow =
      kafkaSinkHandler(engine.tables, subscription.service, subscription.handler).handler.kind === "run";
    const lane = (isOrdered || isWorkflow) && key !== null ? (hashBytes(key) >>> 0) % LANES : undefined;
    const earlier = lane === undefined ? undefined : this.#progress.lanes.get(engine.tables, lane)?.id;
    if (
      earlier !== undefined &&
      !(await (isOrdered ? this.#hasCompleted(earlier) : this.#isDecided(earlier)))
    )
      return partitionBlocker(`The next record must wait until ${earlier} has completed`);
    const after = { topicId, partition, offset: offset + 1n };
    try {
      const { create, invalidReason } = await toKafkaCall(engine, limits, subscription, record, headerNames);
      const replyTo = `${kafkaConflictKeyPrefix(subscription.id)}${partition}/${offset}`;
      const position = this.#position(after);
      // Deleting the subscription removes its positions, so a late conflict leaves no document.
      const reply = { replyTo, replyIf: position.key };
      // An ordered call stays in this partition if it can, because waiting for a remote one is slower.
      const invoke = assignCallPartition(engine.tables, create(), reply, lane === undefined);
      const documents = [position];
      // A workflow run with an invalid value occupies its key until it has failed. A valid record with that key must wait,
      // because it would be rejected as a duplicate.
      const isAwaited = isOrdered || invalidReason !== undefined;
      if (lane !== undefined && (isAwaited || earlier !== undefined))
        documents.push(this.#progress.lanes.change(lane, isAwaited ? { id: invoke.id } : undefined));
      const failure =
        invalidReason === undefined ? undefined : this.#failure(partition, offset, invalidReason, invoke.id);
      const rejection = await this.#propose(invoke, documents, signal, failure);
      // The object's queue is full, or the handler has changed since the record was prepared.
      if (rejection !== undefined) return partitionBlocker(rejection.message);
      this.#backlog.add(invoke.id, partition);
      this.started += 1;
    } catch (error) {
      if (!(error instanceof HoldfastError) || !isRecordError(error)) throw error;
      const changes = [this.#position(after), this.#skipped({ topicId, partition, offset })];
      await this.recordFailure(partition, offset, error.message, signal, changes);
    }
    return undefined;
  }

  /** Returns true if an invocation has completed, or if its handler has accepted the input and is working on it. */
  async #isDecided(id: string): Promise<boolean> {
    const { engine } = this.#parts;
    let row = engine.tables.invocations.get(id);
    for await (const copy of readRemoteInvocations(engine, [id], "rows")) if (copy.id === id) row = copy.row;
    return (
      row === undefined || row.status === "completed" || (row.commandCount > 1 && row.output === undefined)
    );
  }

  /** Reads the latest invocations of all lanes together, so that most records need no request to another partition. */
  async #hasCompleted(id: string): Promise<boolean> {
    const { engine } = this.#parts;
    if (engine.tables.partitions.remoteOwnerOf(id) === undefined)
      return (engine.tables.invocations.get(id)?.status ?? "completed") === "completed";
    if (this.#completed.delete(id)) return true;
    const ids = Array.from(
      { length: LANES },
      (_, lane) => this.#progress.lanes.tryGet(engine.tables, lane)?.id ?? "",
    );
    this.#completed.clear();
    for await (const copy of readRemoteInvocations(engine, ids, "status"))
      if (copy.status === "completed") this.#completed.add(copy.id);
    return this.#completed.delete(id);
  }

  /** Records the conflicts that other partitions have reported as failures. Calls may overlap. */
  async recordConflicts(signal: AbortSignal): Promise<void> {
    const { engine, subscription } = this.#parts;
    if (engine.tables.partitions.placement === undefined) return;
    const prefix = kafkaConflictKeyPrefix(subscription.id);
    for (const { key, text: id } of listDocuments(engine.tables, prefix, CONFLICTS_MAX)) {
      await engine.pause("urgent");
      if (readDocument(engine.tables, key) === undefined) continue;
      const [partition = "", offset = ""] = key.slice(prefix.length).split("/");
      const reason = `The workflow "${subscription.service}" was already started with this key, as ${id}`;
      const { topicId = "" } = this.#progress.positions.get(engine.tables, partition) ?? {};
      const position = { topicId, partition: Number(partition), offset: BigInt(offset) };
      const changes = [{ key, text: undefined }, this.#skipped(position)];
      await this.recordFailure(position.partition, position.offset, reason, signal, changes);
    }
  }

  /** Stores positions and `changes` in one record. */
  async moveTo(
    locations: readonly TopicPosition[],
    signal: AbortSignal,
    changes: readonly DocumentChange[] = [],
  ): Promise<void> {
    const positions = locations.map((position) => this.#position(position));
    const rejection = await this.#propose(KEEP, [...positions, ...changes], signal);
    if (rejection !== undefined) throw rejection;
  }

  /** Stores that the topic does not exist. Its future records are all newer than the subscription, whatever their timestamps. */
  async recordMissingTopic(signal: AbortSignal): Promise<void> {
    const { start } = this.#progress;
    const { since, ...rest } = start.get(this.#parts.engine.tables, START_OFFSETS_KEY) ?? {};
    if (since === undefined) return;
    await this.moveTo([], signal, [start.change(START_OFFSETS_KEY, rest)]);
    await this.flush();
  }

  /** Stores a failure at `offset`, together with the position at which its partition continues. */
  skip(offset: bigint, next: TopicPosition, reason: string, signal: AbortSignal): Promise<void> {
    return this.recordFailure(next.partition, offset, reason, signal, [this.#position(next)]);
  }

  /** Stores a failure and `changes` in one record. */
  async recordFailure(
    partition: number,
    offset: bigint,
    reason: string,
    signal: AbortSignal,
    changes: readonly DocumentChange[] = [],
  ): Promise<void> {
    const rejection = await this.#propose(KEEP, changes, signal, this.#failure(partition, offset, reason));
    if (rejection !== undefined) throw rejection;
  }

  /** Propose the failure in the same tick, because its number depends on the tables. */
  #failure(partition: number, offset: bigint, reason: string, invocationId?: string): KafkaFailureEntry {
    const { engine, subscription } = this.#parts;
    return {
      number: (this.#progress.failures.get(engine.tables, KAFKA_LAST_FAILURE_KEY)?.number ?? 0) + 1,
      topic: subscription.topic,
      partition,
      offset: String(offset),
      at: toIso(engine.now()),
      message: truncateText(reason, MESSAGE_LENGTH_MAX),
      ...(invocationId === undefined ? {} : { invocationId }),
    };
  }

  /** Adds a record to its partition's range of skipped records. Conflicts are reported out of order. */
  #skipped({ topicId, partition, offset }: TopicPosition): DocumentChange {
    const { skipped } = this.#progress;
    const stored = skipped.get(this.#parts.engine.tables, partition);
    const before = stored?.topicId === topicId ? stored : undefined;
    const [first, last] = [BigInt(before?.firstOffset ?? offset), BigInt(before?.lastOffset ?? offset)];
    return skipped.change(partition, {
      topicId,
      count: (before?.count ?? 0) + 1,
      firstOffset: String(offset < first ? offset : first),
      lastOffset: String(offset > last ? offset : last),
    });
  }

  #position({ topicId, partition, offset }: TopicPosition): DocumentChange {
    return this.#progress.positions.change(partition, { topicId, next: String(offset) });
  }

  /** Resolves when the record is applied, or with the reason if it is rejected. The first document must be a change. */
  async #propose(
    body: RecordBody,
    changes: readonly DocumentChange[],
    signal: AbortSignal,
    failure?: KafkaFailureEntry,
  ): Promise<HoldfastError | undefined> {
    signal.throwIfAborted();
    const { engine, onFailure } = this.#parts;
    const names = failure === undefined ? [] : [failure.number % KAFKA_FAILURES_MAX, KAFKA_LAST_FAILURE_KEY];
    const documents = [...changes, ...names.map((name) => this.#progress.failures.change(name, failure))];
    const proposal = engine.propose(body, documents);
    proposal.catch(() => undefined);
    // The engine usually applies a proposal synchronously. If it has not, it has rejected the proposal or is holding it.
    const [first] = documents;
    if (first === undefined || readDocument(engine.tables, first.key) !== first.text) {
      const outcome = await proposal;
      if (!outcome.ok) return rejectedRecordError(outcome);
    }
    if (failure !== undefined)
      engine.whenDurable(
        () => onFailure(failure),
        () => {},
      );
    return undefined;
  }
}

function partitionBlocker(message: string): Blocker {
  return { status: "throttled", message, isPartial: true };
}

/** Rethrows the error unless it is temporary. */
function toBlocker(error: unknown): Blocker {
  if (!(error instanceof HoldfastError) || !KAFKA_RETRYABLE_ERROR_CODES.has(error.code)) throw error;
  return { status: error.code.endsWith("-not-found") ? "failing" : "throttled", message: error.message };
}

/** A server-side error is never a reason to skip a record. */
function isRecordError({ code, status }: HoldfastError): boolean {
  return status < 500 && !KAFKA_RETRYABLE_ERROR_CODES.has(code);
}

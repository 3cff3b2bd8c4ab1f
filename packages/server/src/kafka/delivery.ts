/**
 * Writes the records of one subscription to the log, one after another, each with its partition's new position.
 *
 * The engine stores a record's documents only if it accepts the record. A record is therefore proposed only after the
 * previous one was applied. Otherwise its position could skip a rejected record. It does not wait for durability, because a
 * crash can lose only a suffix of the log.
 */

import { setTimeout as sleep } from "node:timers/promises";

import { hashBytes, type DocumentChange, type RecordBody } from "@holdfast/engine";
import { HoldfastError, shortText, type RecordFailure } from "@holdfast/protocol";

import { iso } from "../base/shown-time.ts";
import { documentsUnder, documentText } from "../engine/documents.ts";
import type { EngineAccess } from "../engine/engine-access.ts";
import { outcomeError } from "../engine/engine.ts";
import { placeRecord, readRemote } from "../engine/remote-invocations.ts";
import { Backlog } from "./backlog.ts";
import type { Consumption } from "./properties.ts";
import { prepareRecord, TEMPORARY_CODES, type RecordLimits } from "./record-call.ts";
import {
  conflictsPrefix,
  FAILURES_KEPT,
  NEWEST,
  progressOf,
  START,
  type Progress,
  type StoredSubscription,
} from "./stored.ts";
import type { KafkaRecord } from "./topic-client.ts";

export type DeliveryParts = {
  readonly engine: EngineAccess;
  readonly limits: RecordLimits;
  readonly subscription: StoredSubscription & { readonly id: string };
  /** Called for each failure once it is durable. */
  readonly onFailure: (failure: RecordFailure) => void;
};

/** The reason why a subscription is not reading. `since` is in engine time. */
export type Stall = {
  readonly status: "throttled" | "failing";
  readonly message: string;
  readonly since: number;
};

type Obstacle = Omit<Stall, "since">;

/** The place of a record, or the offset at which a partition continues. */
export type Place = { readonly topicId: string; readonly partition: number; readonly offset: bigint };

const [WAIT_MS_MIN, WAIT_MS_MAX] = [5, 1_000];
const MESSAGE_LENGTH_MAX = 500;
/** Ordered keys are hashed into this many groups, which bounds the number of documents. */
const LANES = 256;
/** The number of conflicts that one call of `noteConflicts` records. It exceeds the number of records between two calls. */
const CONFLICTS_MAX = 1_000;
const KEEP: RecordBody = { kind: "keep-documents" };

export class Delivery {
  /** Set while the current record has to wait. */
  stall: Stall | undefined;
  /** The number of invocations that this object has started. */
  started = 0;
  readonly #parts: DeliveryParts;
  readonly #progress: Progress;
  readonly #backlog: Backlog;
  readonly #consumption: Consumption;
  /** The latest invocations of lanes that are known to have completed in other partitions. */
  readonly #completed = new Set<string>();

  constructor(parts: DeliveryParts, consumption: Consumption) {
    this.#parts = parts;
    this.#consumption = consumption;
    this.#progress = progressOf(parts.subscription.id);
    this.#backlog = new Backlog(parts.engine, consumption.backlogMax);
  }

  /** Resolves when everything that was delivered is durable. */
  flush(): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#parts.engine.whenDurable(resolve, reject);
    });
  }

  /** Resolves when the record's invocation or failure is applied. Waits for as long as the engine cannot accept it. */
  async deliver(topicId: string, record: KafkaRecord, signal: AbortSignal): Promise<void> {
    try {
      for (let waitMs = WAIT_MS_MIN; ; waitMs = Math.min(2 * waitMs, WAIT_MS_MAX)) {
        const obstacle = await this.#attempt(topicId, record, signal).catch(obstacleOf);
        if (obstacle === undefined) return;
        this.stall = { ...obstacle, since: this.stall?.since ?? this.#parts.engine.now() };
        await sleep(waitMs, undefined, { signal });
      }
    } finally {
      this.stall = undefined;
    }
  }

  async #attempt(topicId: string, record: KafkaRecord, signal: AbortSignal): Promise<Obstacle | undefined> {
    const { engine, limits, subscription } = this.#parts;
    const { backlogMax, isOrdered } = this.#consumption;
    const { partition, offset, key } = record;
    if (await this.#backlog.isFull()) {
      const message = `At least ${backlogMax} of its invocations are waiting, which is the limit holdfast.backlog.max`;
      return { status: "throttled", message };
    }
    const lane = isOrdered && key !== null ? (hashBytes(key) >>> 0) % LANES : undefined;
    const earlier = lane === undefined ? undefined : this.#progress.lanes.get(engine.tables, lane)?.id;
    const isRemote = earlier !== undefined && engine.tables.partitions.remoteOwnerOf(earlier) !== undefined;
    if (
      isRemote
        ? !(await this.#hasCompleted(earlier))
        : earlier !== undefined &&
          (engine.tables.invocations.get(earlier)?.status ?? "completed") !== "completed"
    )
      return { status: "throttled", message: `The next record must wait until ${earlier} has completed` };
    const after = { topicId, partition, offset: offset + 1n };
    try {
      const create = await prepareRecord(engine, limits, subscription, record);
      const replyTo = `${conflictsPrefix(subscription.id)}${partition}/${offset}`;
      const position = this.#position(after);
      // Deleting the subscription removes its positions, so a late conflict leaves no document.
      const reply = { replyTo, replyIf: position.key };
      // An ordered call stays in this partition if it can, because waiting for a remote one is slower.
      const invoke = placeRecord(engine.tables, create(), reply, lane === undefined);
      const order = lane === undefined ? [] : [this.#progress.lanes.change(lane, { id: invoke.id })];
      const rejection = await this.#propose(invoke, [position, ...order], signal);
      // The object's queue is full, or the handler has changed since the record was prepared.
      if (rejection !== undefined) return { status: "throttled", message: rejection.message };
      this.#backlog.add(invoke.id);
      this.started += 1;
    } catch (error) {
      if (!(error instanceof HoldfastError) || !isAboutRecord(error)) throw error;
      await this.skip(offset, after, error.message, signal);
    }
    return undefined;
  }

  /** Reads the latest invocations of all lanes together, so that most records need no request to another partition. */
  async #hasCompleted(id: string): Promise<boolean> {
    if (this.#completed.delete(id)) return true;
    const { engine } = this.#parts;
    const ids = Array.from(
      { length: LANES },
      (_, lane) => this.#progress.lanes.tryGet(engine.tables, lane)?.id ?? "",
    );
    this.#completed.clear();
    for await (const copy of readRemote(engine, ids, "status"))
      if (copy.status === "completed") this.#completed.add(copy.id);
    return this.#completed.delete(id);
  }

  /** Records the conflicts that other partitions have reported as failures. Calls may overlap. */
  async noteConflicts(signal: AbortSignal): Promise<void> {
    const { engine, subscription } = this.#parts;
    if (engine.tables.partitions.placement === undefined) return;
    const prefix = conflictsPrefix(subscription.id);
    for (const { key, text: id } of documentsUnder(engine.tables, prefix, CONFLICTS_MAX)) {
      await engine.pause("urgent");
      if (documentText(engine.tables, key) === undefined) continue;
      const [partition = "", offset = ""] = key.slice(prefix.length).split("/");
      const reason = `The workflow "${subscription.service}" was already started with this key, as ${id}`;
      await this.noteFailure(Number(partition), BigInt(offset), reason, signal, [{ key, text: undefined }]);
    }
  }

  /** Stores positions and `changes` in one record. */
  async moveTo(
    places: readonly Place[],
    signal: AbortSignal,
    changes: readonly DocumentChange[] = [],
  ): Promise<void> {
    const positions = places.map((place) => this.#position(place));
    const rejection = await this.#propose(KEEP, [...positions, ...changes], signal);
    if (rejection !== undefined) throw rejection;
  }

  /** Stores that the topic does not exist. Its future records are all newer than the subscription, whatever their timestamps. */
  async noteMissingTopic(signal: AbortSignal): Promise<void> {
    const { start } = this.#progress;
    const { since, ...rest } = start.get(this.#parts.engine.tables, START) ?? {};
    if (since === undefined) return;
    const rejection = await this.#propose(KEEP, [start.change(START, rest)], signal);
    if (rejection !== undefined) throw rejection;
    await this.flush();
  }

  /** Stores a failure at `offset`, together with the position at which its partition continues. */
  skip(offset: bigint, next: Place, reason: string, signal: AbortSignal): Promise<void> {
    return this.noteFailure(next.partition, offset, reason, signal, [this.#position(next)]);
  }

  /** Stores a failure and `changes` in one record. */
  async noteFailure(
    partition: number,
    offset: bigint,
    reason: string,
    signal: AbortSignal,
    changes: readonly DocumentChange[] = [],
  ): Promise<void> {
    const { engine, subscription, onFailure } = this.#parts;
    const { failures } = this.#progress;
    const failure = {
      number: (failures.get(engine.tables, NEWEST)?.number ?? 0) + 1,
      topic: subscription.topic,
      partition,
      offset: String(offset),
      at: iso(engine.now()),
      message: shortText(reason, MESSAGE_LENGTH_MAX),
    };
    const kept = [failure.number % FAILURES_KEPT, NEWEST].map((name) => failures.change(name, failure));
    const rejection = await this.#propose(KEEP, [...changes, ...kept], signal);
    if (rejection !== undefined) throw rejection;
    engine.whenDurable(
      () => onFailure(failure),
      () => {},
    );
  }

  #position({ topicId, partition, offset }: Place): DocumentChange {
    return this.#progress.positions.change(partition, { topicId, next: String(offset) });
  }

  /** Resolves when the record is applied, or with the reason if it is rejected. The first document must be a change. */
  async #propose(
    body: RecordBody,
    documents: readonly DocumentChange[],
    signal: AbortSignal,
  ): Promise<HoldfastError | undefined> {
    signal.throwIfAborted();
    const { engine } = this.#parts;
    const proposal = engine.propose(body, documents);
    proposal.catch(() => undefined);
    // The engine usually applies a proposal synchronously. If it has not, it has rejected the proposal or is holding it.
    const [first] = documents;
    if (first === undefined || documentText(engine.tables, first.key) !== first.text) {
      const outcome = await proposal;
      if (!outcome.ok) return outcomeError(outcome);
    }
    return undefined;
  }
}

/** Rethrows the error unless it is temporary. */
function obstacleOf(error: unknown): Obstacle {
  if (!(error instanceof HoldfastError) || !TEMPORARY_CODES.has(error.code)) throw error;
  return { status: error.code.endsWith("-not-found") ? "failing" : "throttled", message: error.message };
}

/** A server-side error is never a reason to skip a record. */
function isAboutRecord({ code, status }: HoldfastError): boolean {
  return status < 500 && !TEMPORARY_CODES.has(code);
}

/**
 * Implements group commit: collects records into batches and appends them to the log in order. All records proposed during
 * one event-loop tick, or while the maximum number of appends is in flight, form one batch. A batch costs one frame, one
 * write and one sync.
 */

import {
  BinaryWriter,
  encodeRecord,
  type ApplyResult,
  type LogRecord,
  type ApplyOutcome,
  type RecordBody,
  type Tables,
} from "@holdfast/engine";
import type { AppendOutcome, PartitionLog } from "@holdfast/storage";

import { type Clock, DELAY_BUCKETS_MS, Histogram } from "../../base/index.ts";

/** The maximum number of concurrent appends: one that is being synced, and one queued so that the disk is never idle. */
const APPENDS_IN_FLIGHT_MAX = 2;
/**
 * The maximum number of concurrent appends to a shared log. These appends are slow. If a second append were queued, its
 * batch would be closed early, and the records that arrive afterward would have to wait for both appends.
 */
const SHARED_APPENDS_IN_FLIGHT_MAX = 1;
/** The delay before an append is retried when the disk is full. */
const FULL_RETRY_MS = 250;
/** The number of encoding buffers kept for reuse: one per in-flight append, one for the open batch, and a spare. */
const WRITERS_KEPT_MAX = APPENDS_IN_FLIGHT_MAX + 2;
/** How long a deferrable record may stay in the open batch. This is the shortest possible timer delay. */
const DEFERRABLE_MS = 1;
/** After a batch that acknowledges this many steps, their handlers' next records are expected within `EXPECTED_MS`. */
const EXPECTED_STEPS_MIN = 4;
const EXPECTED_MS = 3;
/**
 * No other server can take over a shared log within this time after the start of a successful append, because
 * `cluster.takeOverAfter` is at least one second.
 */
const UNCONTESTED_MS = 750;

/** The work to do once a record is durable. */
export type BatchedRecord = ApplyResult & {
  /** Notifies the proposer. */
  done: ((outcome: ApplyOutcome) => void) | undefined;
};

/** A batch of records, with the work to do once it is durable. Effects are performed before proposers are notified. */
export type RecordBatch = {
  readonly position: number;
  readonly records: BatchedRecord[];
  /** Holds the encoded records until they are durable. It refers to their large values, which never change. */
  readonly writer: BinaryWriter;
  bytes: number;
  /** The number of steps that the batch acknowledges. */
  steps: number;
  /** See `BatchToAppend.edition`. It is fixed when the batch closes, because every attempt must send the same entry. */
  edition: number;
  /** When its append started, from `Clock.elapsed`. Undefined before that, and again after the log was out of space. */
  appendedAt: number | undefined;
};

/**
 * A record is `deferrable` if no caller is waiting for it to be durable. Such a record joins the batch of the next record
 * that has a waiting caller. On a busy object, this halves the number of syncs between one handler and the next. Without
 * deferral, each queued call would trigger its own sync, and the completion of the running handler would have to wait for
 * that sync.
 */
export type RecordUrgency = "urgent" | "deferrable";

/**
 * A `joining` record waits for the next records of running handlers if they are expected soon, and is otherwise urgent. A
 * call that starts in its own batch tends to need its own sync for each of its steps too.
 */
export type LogAppendUrgency = RecordUrgency | "joining";

export type RecordBatcherDeps = {
  readonly clock: Clock;
  readonly log: PartitionLog;
  readonly batchBytesMax: number;
  readonly logSlowAfterMs: number;
  /** Returns the edition of a shared log that the records so far need. */
  readonly edition: () => number;
  /** Runs at the end of a tick, before the batch is closed. Records proposed here still join the batch. */
  readonly beforeClose: () => void;
  /** Called when a batch is durable, in position order. */
  readonly onDurable: (batch: RecordBatch) => void;
  readonly onClosed: (batch: RecordBatch) => void;
  /** Called each time an append is rejected because the log is out of space. */
  readonly onFull: () => void;
  /** Called when the log fails. Records that are not durable yet never will be, and this process must stop acting. */
  readonly onFailed: (reason: Error) => void;
};

export class RecordBatcher {
  readonly #deps: RecordBatcherDeps;
  readonly #spareWriters: BinaryWriter[] = [];
  #open: RecordBatch;
  #nextPosition: number;
  /** The closed batches that are not durable yet, oldest first. */
  readonly #closed: RecordBatch[] = [];
  /** The number of appends in flight. */
  #appending = 0;
  /** The time from handing a batch to the log until it is durable. */
  readonly appends: Histogram = new Histogram(DELAY_BUCKETS_MS);
  #inFlightBytes = 0;
  #appendedBytes = 0;
  #durable: number;
  /** When the latest successful append started, from `Clock.elapsed`. */
  #confirmedAt = Number.NEGATIVE_INFINITY;
  #tickScheduled = false;
  /** True during `beforeClose`. Its records need no further tick, because the batch is closed next. */
  #isEndingTick = false;
  /** True if a caller is waiting for a record in the open batch. */
  #isOpenUrgent = false;
  /** Cancels the timer that limits the wait of the `deferrable` records in the open batch. */
  #stopDeferring: (() => void) | undefined;
  /** Handlers are expected to send records until this time, from `Clock.elapsed`. */
  #expectedUntil = Number.NEGATIVE_INFINITY;
  /** Cancels the timer that limits the wait of the `joining` records in the open batch. */
  #stopJoining: (() => void) | undefined;
  /** True if the open batch must be closed even if it is empty. */
  #isAppendRequested = false;
  /** True if the latest append was rejected because the disk is full. */
  #full = false;
  #isWaitingForSpace = false;
  #failed = false;

  constructor(deps: RecordBatcherDeps) {
    this.#deps = deps;
    this.#durable = deps.log.tail();
    this.#nextPosition = this.#durable + 1;
    this.#open = newBatch(this.#nextPosition, BinaryWriter.referencing());
  }

  get #appendsMax(): number {
    return this.#deps.log.isShared === true ? SHARED_APPENDS_IN_FLIGHT_MAX : APPENDS_IN_FLIGHT_MAX;
  }

  get durablePosition(): number {
    return this.#durable;
  }

  /** The position of the batch that contains the latest applied record. */
  get appliedPosition(): number {
    return this.#open.writer.length > 0 ? this.#nextPosition : this.#nextPosition - 1;
  }

  /** The number of bytes that have been accepted but are not durable yet. */
  get pendingBytes(): number {
    return this.#open.writer.length + this.#inFlightBytes;
  }

  /** The number of bytes that this process has made durable. */
  get appendedBytes(): number {
    return this.#appendedBytes;
  }

  get isBusy(): boolean {
    return this.#tickScheduled || this.#inFlightBytes > 0 || this.#isOpenUrgent;
  }

  /** True if the log is out of space. Accepted records wait until space is available. */
  get isFull(): boolean {
    return this.#full;
  }

  /** True if the oldest append has been pending for longer than `logSlowAfterMs`. */
  get isSlow(): boolean {
    const since = this.#closed[0]?.appendedAt;
    return since !== undefined && this.#deps.clock.elapsed() - since > this.#deps.logSlowAfterMs;
  }

  /** True if no other server can have taken over yet. */
  get isUncontested(): boolean {
    return !this.#failed && this.#deps.clock.elapsed() - this.#confirmedAt < UNCONTESTED_MS;
  }

  /** Continues after a position that another process has written. Valid only before any record has been added. */
  skipTo(position: number): void {
    this.#durable = position;
    this.#nextPosition = position + 1;
    this.#open = newBatch(this.#nextPosition, this.#open.writer);
  }

  /** Ensures that a batch is appended after this call, even if it is empty. Returns the batch's position. */
  requestAppend(): number {
    this.#isAppendRequested = true;
    this.#isOpenUrgent = true;
    // If `beforeClose` requested a tick here, it would run again in every tick until the log responds.
    if (!this.#isEndingTick) this.requestTick();
    return this.#nextPosition;
  }

  /** Removes and returns the proposers of all records that are not durable. */
  takeProposers(): Array<(outcome: ApplyOutcome) => void> {
    const proposers: Array<(outcome: ApplyOutcome) => void> = [];
    for (const record of [...this.#closed, this.#open].flatMap(({ records }) => records)) {
      if (record.done !== undefined) proposers.push(record.done);
      record.done = undefined;
    }
    return proposers;
  }

  /**
   * Writes a record to the end of the open batch. The caller applies it and calls `add`. If the record cannot be encoded, this
   * throws and the batch is unchanged.
   */
  encode(record: LogRecord): void {
    encodeRecord(this.#open.writer, record);
  }

  add(
    { outcome, effects }: ApplyResult,
    done: ((outcome: ApplyOutcome) => void) | undefined,
    scheduling: LogAppendUrgency,
  ): void {
    const batch = this.#open;
    batch.records.push({ outcome, effects, done });
    for (let i = 0; i < effects.length; i++) if (effects[i]?.kind === "ack-run") batch.steps += 1;
    if (batch.writer.length >= this.#deps.batchBytesMax) this.close();
    else if (scheduling === "urgent" || this.#isOpenUrgent) this.hurry();
    else if (scheduling === "joining") this.#join();
    else this.#wait();
  }

  #join(): void {
    const { clock } = this.#deps;
    if (clock.elapsed() >= this.#expectedUntil) this.hurry();
    else this.#stopJoining ??= clock.after(EXPECTED_MS, () => this.hurry());
  }

  /**
   * Call this when a caller is waiting for a record in the open batch. The batch closes at the end of this tick, unless the
   * maximum number of appends is in flight.
   */
  hurry(): void {
    if (this.#open.writer.length === 0) return;
    this.#isOpenUrgent = true;
    if (!this.#isEndingTick) this.requestTick();
  }

  #wait(): void {
    this.#stopDeferring ??= this.#deps.clock.after(DEFERRABLE_MS, () => this.hurry());
  }

  /** Schedules the end-of-tick work, which runs `beforeClose` and then closes the open batch. */
  requestTick(): void {
    if (this.#tickScheduled || this.#failed) return;
    this.#tickScheduled = true;
    this.#deps.clock.soon(this.#onTick);
  }

  readonly #onTick = (): void => {
    // Only this callback may reset the flag. Otherwise, each append could add another callback to every later tick.
    this.#tickScheduled = false;
    this.#endTick();
  };

  #endTick(): void {
    this.#isEndingTick = true;
    try {
      this.#deps.beforeClose();
    } finally {
      this.#isEndingTick = false;
    }
    // The batch stays open while the maximum number of appends is in flight. `#appended` calls this again.
    if (this.#isOpenUrgent && this.#appending < this.#appendsMax) this.close();
  }

  /** Closes the open batch unless it is empty. Returns the position of the latest closed batch. */
  close(): number {
    if (this.#open.writer.length === 0 && !this.#isAppendRequested) return this.#nextPosition - 1;
    this.#isAppendRequested = false;
    const batch = this.#open;
    batch.bytes = batch.writer.length;
    batch.edition = this.#deps.edition();
    this.#inFlightBytes += batch.bytes;
    this.#nextPosition += 1;
    this.#open = newBatch(this.#nextPosition, this.#spareWriters.pop() ?? BinaryWriter.referencing());
    this.#isOpenUrgent = false;
    this.#stopDeferring?.();
    this.#stopDeferring = undefined;
    this.#stopJoining?.();
    this.#stopJoining = undefined;
    // The period starts when the batch is durable.
    this.#expectedUntil = batch.steps >= EXPECTED_STEPS_MIN ? Infinity : Number.NEGATIVE_INFINITY;
    this.#closed.push(batch);
    this.#deps.onClosed(batch);
    this.#appendNext();
    return batch.position;
  }

  #appendNext(): void {
    for (let i = 0; i < this.#closed.length; i++) {
      const batch = this.#closed[i] as RecordBatch;
      if (this.#appending >= this.#appendsMax || this.#isWaitingForSpace || this.#failed) return;
      if (batch.appendedAt === undefined) this.#append(batch);
    }
  }

  #append(batch: RecordBatch): void {
    const { clock, log } = this.#deps;
    const { position, writer, edition } = batch;
    batch.appendedAt = clock.elapsed();
    this.#appending += 1;
    log.append({ position, payload: writer.written(), edition }, position - 1).then((outcome) => {
      try {
        this.#appended(batch, outcome);
      } catch (error) {
        // An effect or a proposer threw. The rest of the batch was not processed, and nothing would retry it.
        this.#fail(error);
      }
    }, this.#fail);
  }

  #appended(batch: RecordBatch, outcome: AppendOutcome): void {
    if (this.#failed) return;
    const startedAt = batch.appendedAt ?? 0;
    this.#appending -= 1;
    switch (outcome) {
      case "ok":
        // After any other outcome, the batch stays in the list for a retry or for `takeProposers`.
        this.#closed.shift();
        this.#full = false;
        this.#durable = batch.position;
        this.#confirmedAt = startedAt;
        this.#inFlightBytes -= batch.bytes;
        this.#appendedBytes += batch.bytes;
        this.appends.add(this.#deps.clock.elapsed() - startedAt);
        if (batch.steps >= EXPECTED_STEPS_MIN) this.#expectedUntil = this.#deps.clock.elapsed() + EXPECTED_MS;
        this.#recycleWriter(batch.writer);
        this.#deps.onDurable(batch);
        if (this.#isOpenUrgent) this.#endTick();
        this.#appendNext();
        return;
      case "full":
        this.#waitForSpace(batch);
        return;
      case "fenced":
        this.#fail(new Error("Another process has taken over this partition's log"));
        return;
      case "unknown":
        this.#fail(
          new Error(`The outcome of writing batch ${batch.position} is unknown; recovery will determine it`),
        );
        return;
    }
  }

  #recycleWriter(writer: BinaryWriter): void {
    writer.clear();
    if (this.#spareWriters.length < WRITERS_KEPT_MAX) this.#spareWriters.push(writer);
  }

  /** Retries a rejected append later. The log has also rejected every later append. */
  #waitForSpace(batch: RecordBatch): void {
    batch.appendedAt = undefined;
    this.#full = true;
    this.#deps.onFull();
    if (this.#isWaitingForSpace) return;
    this.#isWaitingForSpace = true;
    this.#deps.clock.after(FULL_RETRY_MS, () => {
      this.#isWaitingForSpace = false;
      this.#appendNext();
    });
  }

  readonly #fail = (reason: unknown): void => {
    if (this.#failed) return;
    this.#failed = true;
    this.#deps.onFailed(reason instanceof Error ? reason : new Error(String(reason)));
  };

  /** Stops appending. Records that are not durable are dropped, as in a crash. */
  stop(): void {
    this.#failed = true;
  }
}

function newBatch(position: number, writer: BinaryWriter): RecordBatch {
  return {
    position,
    records: [],
    writer,
    bytes: 0,
    steps: 0,
    edition: 0,
    appendedAt: undefined,
  };
}

export function chooseAppendUrgency(
  { partitions }: Tables,
  { kind }: RecordBody,
  { outcome, effects }: ApplyResult,
  urgency: RecordUrgency,
): LogAppendUrgency {
  if (kind === "attempt-messages") return effects.length === 0 ? urgency : "urgent";
  // The caller of a rejected or existing call is waiting for this outcome.
  if (urgency === "urgent" || !outcome.ok || outcome.detail?.existed !== false) return "urgent";
  // The record has only queued a call.
  if (effects.length === 0) return "deferrable";
  // With several partitions, most calls are forwarded, and arrive one at a time from different processes.
  return partitions.placement === undefined ? "urgent" : "joining";
}

/**
 * Group commit: gathers records into batches and appends them to the log, in order. All records proposed during one turn of the
 * event loop, or while enough appends are under way, form one batch, which costs one frame, one write and one sync.
 */

import {
  BinaryWriter,
  encodeRecord,
  type Applied,
  type Effect,
  type LogRecord,
  type Outcome,
} from "@holdfast/engine";
import type { AppendOutcome, PartitionLog } from "@holdfast/storage";

import type { Clock } from "../base/clock.ts";
import { DELAY_BOUNDS_MS, Histogram } from "../metrics/histogram.ts";

/** Appends under way at a time: one that is being synced, and one that waits for it so that the disk never idles. */
const APPENDS_IN_FLIGHT_MAX = 2;
/**
 * The same for a log that several servers share. Its appends take so long that one that waits would miss most of the records that come
 * meanwhile, and these would wait for both.
 */
const SHARED_APPENDS_IN_FLIGHT_MAX = 1;
/** Pause before an append that found the disk full is retried, ms. */
const FULL_RETRY_MS = 250;
/** Encoding buffers kept for reuse: those of the appends under way, that of the open batch, and a spare. */
const WRITERS_KEPT_MAX = APPENDS_IN_FLIGHT_MAX + 2;
/** How long a deferrable record may stay in the open batch, ms. It is the shortest delay of a timer. */
const DEFERRABLE_MS = 1;
/**
 * An append that takes longer than this is reported as stuck, ms. A healthy disk syncs in milliseconds, a busy one in tenths of a
 * second.
 */
const SLOW_APPEND_MS = 2_000;
/**
 * No other server takes over a shared log within this time after an append began that succeeded, ms: `cluster.takeOverAfter` is a second at
 * least.
 */
const UNCONTESTED_MS = 750;

/** What has to happen when a batch is durable, in the order of the fields. */
export type Batch = {
  readonly position: number;
  readonly effects: Effect[];
  /** Callbacks of the proposers, which get the outcomes of their records. */
  readonly proposers: Array<(outcome: Outcome) => void>;
  readonly outcomes: Outcome[];
  /** Holds the encoded records until they are durable. */
  readonly writer: BinaryWriter;
  bytes: number;
};

/**
 * `deferrable`: no caller waits for this record to be durable, so it joins the batch of the next record with a waiting caller. On
 * a busy object this halves the syncs between two of its handlers: otherwise each queued call would cause a sync of its own, and
 * the end of the running handler would wait for that.
 */
export type Urgency = "urgent" | "deferrable";

export type BatcherDeps = {
  readonly clock: Clock;
  readonly log: PartitionLog;
  readonly batchBytesMax: number;
  /** Runs at the end of a turn, before the batch is closed. Records proposed here still join it. */
  readonly beforeClose: () => void;
  /** The batch is durable. Called in position order. */
  readonly onDurable: (batch: Batch) => void;
  readonly onClosed: (batch: Batch) => void;
  /** The log has no space. Called each time an append is refused. */
  readonly onFull: () => void;
  /** The log failed. Whatever is not durable yet never will be, and this process must not act any more. */
  readonly onFailed: (reason: Error) => void;
};

export class Batcher {
  readonly #deps: BatcherDeps;
  readonly #spareWriters: BinaryWriter[] = [];
  #open: Batch;
  #nextPosition: number;
  /** Closed batches that wait to be appended, oldest first. */
  #waiting: Array<{ readonly batch: Batch; readonly payload: Uint8Array }> = [];
  /** Appends under way, oldest first. */
  readonly #appending: Array<{ readonly batch: Batch; /** By `Clock.elapsed`. */ readonly since: number }> =
    [];
  /** Time from handing a batch to the log until it is durable. */
  readonly appends: Histogram = new Histogram(DELAY_BOUNDS_MS);
  #inFlightBytes = 0;
  #appendedBytes = 0;
  #durable: number;
  /** When the newest append that succeeded began, by `Clock.elapsed`. */
  #confirmedAt = Number.NEGATIVE_INFINITY;
  #turnScheduled = false;
  /** A caller waits for a record in the open batch. */
  #isOpenUrgent = false;
  #isDeferring = false;
  /** The open batch is closed even if nothing is in it. */
  #isAppendWanted = false;
  /** The newest append was refused because the disk is full. */
  #full = false;
  #isWaitingForSpace = false;
  #failed = false;

  constructor(deps: BatcherDeps) {
    this.#deps = deps;
    this.#durable = deps.log.tail();
    this.#nextPosition = this.#durable + 1;
    this.#open = newBatch(this.#nextPosition, new BinaryWriter());
  }

  get #appendsMax(): number {
    return this.#deps.log.isShared === true ? SHARED_APPENDS_IN_FLIGHT_MAX : APPENDS_IN_FLIGHT_MAX;
  }

  get durablePosition(): number {
    return this.#durable;
  }

  /** Position of the batch that holds the newest applied record. */
  get appliedPosition(): number {
    return this.#open.writer.length > 0 ? this.#nextPosition : this.#nextPosition - 1;
  }

  /** Bytes accepted and not durable yet. */
  get pendingBytes(): number {
    return this.#open.writer.length + this.#inFlightBytes;
  }

  /** Bytes made durable by this process. */
  get appendedBytes(): number {
    return this.#appendedBytes;
  }

  get isBusy(): boolean {
    return this.#turnScheduled || this.#inFlightBytes > 0 || this.#isOpenUrgent;
  }

  /** The log has no space. Accepted records wait until it has. */
  get isFull(): boolean {
    return this.#full;
  }

  /** The disk is so slow that the health check reports it. */
  get isSlow(): boolean {
    const oldest = this.#appending[0];
    return oldest !== undefined && this.#deps.clock.elapsed() - oldest.since > SLOW_APPEND_MS;
  }

  /** No other server can have taken over yet. */
  get isUncontested(): boolean {
    return !this.#failed && this.#deps.clock.elapsed() - this.#confirmedAt < UNCONTESTED_MS;
  }

  /** Goes on behind a position that another process has written. Only while nothing was added. */
  skipTo(position: number): void {
    this.#durable = position;
    this.#nextPosition = position + 1;
    this.#open = newBatch(this.#nextPosition, this.#open.writer);
  }

  /** Sees to it that something is appended after this call, if only an empty batch. Returns its position. */
  requestAppend(): number {
    this.#isAppendWanted = true;
    this.#isOpenUrgent = true;
    this.requestTurn();
    return this.#nextPosition;
  }

  /** Takes the proposers of everything that is not durable. */
  takeProposers(): Array<(outcome: Outcome) => void> {
    const batches = [...this.#appending, ...this.#waiting].map(({ batch }) => batch);
    return [...batches, this.#open].flatMap(({ proposers }) => proposers.splice(0));
  }

  /**
   * Writes a record to the end of the open batch. The caller applies it and calls `add`. If the record cannot be encoded, this
   * throws and the batch is unchanged.
   */
  encode(record: LogRecord): void {
    encodeRecord(this.#open.writer, record);
  }

  /** Adds the outcome and the effects of the record that was encoded last. */
  add({ outcome, effects }: Applied, done: ((outcome: Outcome) => void) | undefined, urgency: Urgency): void {
    const batch = this.#open;
    for (const effect of effects) batch.effects.push(effect);
    if (done !== undefined) {
      batch.proposers.push(done);
      batch.outcomes.push(outcome);
    }
    if (batch.writer.length >= this.#deps.batchBytesMax) this.close();
    else if (urgency === "urgent" || this.#isOpenUrgent) this.hurry();
    else this.#wait();
  }

  /**
   * Call when a caller waits for a record in the open batch. The end of this turn closes it, unless enough appends are under way.
   */
  hurry(): void {
    if (this.#open.writer.length === 0) return;
    this.#isOpenUrgent = true;
    this.requestTurn();
  }

  #wait(): void {
    if (this.#isDeferring) return;
    this.#isDeferring = true;
    this.#deps.clock.after(DEFERRABLE_MS, () => {
      this.#isDeferring = false;
      this.hurry();
    });
  }

  /** Makes sure that the end of this turn closes the open batch, after `beforeClose`. */
  requestTurn(): void {
    if (this.#turnScheduled || this.#failed) return;
    this.#turnScheduled = true;
    this.#deps.clock.soon(() => this.#endTurn());
  }

  #endTurn(): void {
    this.#turnScheduled = false;
    this.#deps.beforeClose();
    // While enough appends are under way, the open batch stays open. `#appended` calls this again.
    if (this.#isOpenUrgent && this.#appending.length < this.#appendsMax) this.close();
  }

  /** Closes the open batch, if it holds anything. Returns the position of the newest closed batch. */
  close(): number {
    if (this.#open.writer.length === 0 && !this.#isAppendWanted) return this.#nextPosition - 1;
    this.#isAppendWanted = false;
    const batch = this.#open;
    const payload = batch.writer.written();
    batch.bytes = payload.length;
    this.#inFlightBytes += payload.length;
    this.#nextPosition += 1;
    this.#open = newBatch(this.#nextPosition, this.#spareWriters.pop() ?? new BinaryWriter());
    this.#isOpenUrgent = false;
    this.#waiting.push({ batch, payload });
    this.#deps.onClosed(batch);
    this.#appendNext();
    return batch.position;
  }

  #appendNext(): void {
    while (this.#appending.length < this.#appendsMax && !this.#isWaitingForSpace && !this.#failed) {
      const next = this.#waiting.shift();
      if (next === undefined) return;
      const { batch, payload } = next;
      this.#appending.push({ batch, since: this.#deps.clock.elapsed() });
      this.#deps.log
        .append({ position: batch.position, payload }, batch.position - 1)
        .then(
          (outcome) => this.#appended(batch, payload, outcome),
          (error: unknown) => this.#fail(error),
        )
        .catch((error: unknown) => {
          // An effect or a proposer threw. The rest of the batch was not carried out, and nothing would repeat it.
          this.#fail(error);
        });
    }
  }

  #appended(batch: Batch, payload: Uint8Array, outcome: AppendOutcome): void {
    if (this.#failed) return;
    const begun = this.#appending[0]?.since ?? 0;
    // After a failure, `takeProposers` has to find it.
    if (outcome === "ok" || outcome === "full") this.#appending.shift();
    switch (outcome) {
      case "ok":
        this.#full = false;
        this.#durable = batch.position;
        this.#confirmedAt = begun;
        this.#inFlightBytes -= payload.length;
        this.#appendedBytes += payload.length;
        this.appends.add(this.#deps.clock.elapsed() - begun);
        this.#keepWriter(batch.writer);
        this.#deps.onDurable(batch);
        if (this.#isOpenUrgent) this.#endTurn();
        this.#appendNext();
        return;
      case "full":
        this.#waitForSpace(batch, payload);
        return;
      case "fenced":
        this.#fail(new Error("Another process has taken over this partition's log"));
        return;
      case "unknown":
        this.#fail(new Error(`Whether batch ${batch.position} was stored is unknown; recovery will read it`));
        return;
    }
  }

  #keepWriter(writer: BinaryWriter): void {
    writer.clear();
    if (this.#spareWriters.length < WRITERS_KEPT_MAX) this.#spareWriters.push(writer);
  }

  /** The log stored no append behind a refused one either. All of them are queued again in order and retried. */
  #waitForSpace(batch: Batch, payload: Uint8Array): void {
    const behind = this.#waiting.findIndex((waiting) => waiting.batch.position > batch.position);
    this.#waiting.splice(behind < 0 ? this.#waiting.length : behind, 0, { batch, payload });
    this.#full = true;
    this.#deps.onFull();
    if (this.#isWaitingForSpace) return;
    this.#isWaitingForSpace = true;
    this.#deps.clock.after(FULL_RETRY_MS, () => {
      this.#isWaitingForSpace = false;
      this.#appendNext();
    });
  }

  #fail(reason: unknown): void {
    if (this.#failed) return;
    this.#failed = true;
    this.#deps.onFailed(reason instanceof Error ? reason : new Error(String(reason)));
  }

  /** Stops appending. Records that are not durable are dropped, as in a crash. */
  stop(): void {
    this.#failed = true;
  }
}

function newBatch(position: number, writer: BinaryWriter): Batch {
  return { position, effects: [], proposers: [], outcomes: [], writer, bytes: 0 };
}

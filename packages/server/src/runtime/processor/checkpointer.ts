/**
 * Takes checkpoints. A checkpoint writes the tables, as of one log position, to the store while the state machine keeps
 * running. It then trims the log up to that position.
 *
 * These are the steps. A crash between any two of them is safe:
 *
 *   1. Close the open batch. The checkpoint reflects its position, P.
 *   2. Freeze the tables. From here on, a row is copied before it changes.
 *   3. Encode the frozen rows, one slice per tick.
 *   4. Wait until P is durable in the log. A store ahead of its log could hold changes that were never acknowledged.
 *   5. Commit the rows and P to the store in one durable transaction. Until then, the old checkpoint and the whole log apply.
 *   6. Evict stored rows that are not needed from the tables, one slice per tick. This affects only memory.
 *   7. Trim the log up to P. Until then, the log is longer than necessary, which is harmless.
 */

import type { Tables } from "@holdfast/engine";
import { PackedCheckpointWrites } from "@holdfast/engine/packed-writes";
import { type PartitionLog, StoreCorruptError, type CheckpointStore, type RowWrite } from "@holdfast/storage";

import { type Clock, Histogram, WAIT_BUCKETS_MS } from "../../base/index.ts";

/** Limits on the rows encoded in one tick. A slice of this size takes a few milliseconds. */
const ENCODE_ROWS = 200;
const ENCODE_BYTES = 128 * 1024;
/** The number of rows per table that are evicted from memory in one tick. */
const THAW_ROWS = 2_000;
/**
 * Changes made during a checkpoint accumulate in memory for the next checkpoint. When they reach this multiple of the
 * checkpoint threshold, the store is considered to be falling behind, and `ProposalBackpressure` applies backpressure.
 */
const BEHIND = 2;
/** Lower bounds for that backlog limit, so that very low checkpoint thresholds do not make the store count as behind. */
const BEHIND_ROWS_MIN = 1_000;
const BEHIND_BYTES_MIN = 1024 * 1024;
/** The number of consecutive empty batches that triggers a checkpoint. Recovery reads this many in about a second. */
const EMPTY_BATCHES_MAX = 20_000;
/** The delay before a failed commit is retried. The log keeps all records in the meantime. */
const RETRY_MS = 1_000;

/**
 * The key in the `meta` table under which each checkpoint stores the shared log's mark, which identifies the log entry at
 * the checkpoint's position.
 */
export const LOG_MARK_META_KEY = "log-mark";

export type CheckpointThresholds = {
  /** A checkpoint is due after this many rows have changed. */
  readonly dirtyRows: number;
  /** A checkpoint is due after this many bytes have been logged. */
  readonly logBytes: number;
  /** A checkpoint is due this long after a change. */
  readonly intervalMs: number;
};

export const checkpointDefaults: CheckpointThresholds = {
  dirtyRows: 20_000,
  logBytes: 32 * 1024 * 1024,
  intervalMs: 10_000,
};

export type CheckpointerDeps = {
  readonly clock: Clock;
  readonly tables: Tables;
  readonly store: CheckpointStore;
  readonly log: PartitionLog;
  readonly thresholds: CheckpointThresholds;
  /** Closes the open batch and returns the position of the latest closed batch. */
  readonly closeBatch: () => number;
  /** Resolves with true when this position is durable in the log, or with false if it never will be in this process. */
  readonly whenDurable: (position: number) => Promise<boolean>;
  /** Called when a checkpoint ends. */
  readonly onCaughtUp: () => void;
  readonly onCommitFailed: (error: unknown) => void;
  /** Called if the log could not be trimmed. The log stays longer than necessary until a later checkpoint trims it. */
  readonly onTrimFailed: (error: unknown) => void;
  /** Called if the tables cannot be written because they violate an invariant. */
  readonly onBroken: (reason: Error) => void;
};

export class Checkpointer {
  readonly #deps: CheckpointerDeps;
  #position: number;
  #bytesSince = 0;
  /** The logged bytes that the running checkpoint covers. */
  #coveredBytes = 0;
  /** The number of consecutive empty batches. */
  #emptyBatches = 0;
  #running: Promise<boolean> | undefined;
  #stopWaiting: (() => void) | undefined;
  #commitFailure: string | undefined;
  #closed = false;
  readonly durations: Histogram = new Histogram(WAIT_BUCKETS_MS);
  #failures = 0;
  /** The time of the first change that no running checkpoint covers, from `Clock.elapsed`. */
  #changedAt: number | undefined;
  /** The time of the first change that the running checkpoint covers. */
  #coveredAt: number | undefined;

  constructor(deps: CheckpointerDeps) {
    this.#deps = deps;
    this.#position = deps.store.appliedPosition();
  }

  get position(): number {
    return this.#position;
  }

  /** The error of the latest commit, which will be retried. Undefined if that commit succeeded. */
  get commitFailure(): string | undefined {
    return this.#commitFailure;
  }

  get failures(): number {
    return this.#failures;
  }

  /** The time since the oldest change that is not in a durable checkpoint, or 0 if there is none. */
  get ageMs(): number {
    const since = this.#coveredAt ?? this.#changedAt;
    return since === undefined ? 0 : this.#deps.clock.elapsed() - since;
  }

  /** The number of bytes logged since the latest checkpoint started. */
  get pendingBytes(): number {
    return this.#bytesSince;
  }

  /** The number of logged bytes that no durable checkpoint covers. */
  get uncommittedBytes(): number {
    return this.#coveredBytes + this.#bytesSince;
  }

  /** True if the store is falling behind. Proposals that can wait should do so until `onCaughtUp` is called. */
  get isBehind(): boolean {
    if (this.#running === undefined) return false;
    const { thresholds, tables } = this.#deps;
    return (
      tables.dirtyCount >= Math.max(BEHIND * thresholds.dirtyRows, BEHIND_ROWS_MIN) ||
      this.#bytesSince >= Math.max(BEHIND * thresholds.logBytes, BEHIND_BYTES_MIN)
    );
  }

  /** Call this for each closed batch. Takes a checkpoint if a threshold is reached. */
  recordBatch(bytes: number): void {
    this.#bytesSince += bytes;
    if (bytes > 0) this.#changedAt ??= this.#deps.clock.elapsed();
    if (this.#running !== undefined || this.#closed) return;
    const { thresholds, tables, clock } = this.#deps;
    // An idle server with a shared log writes only heartbeats, which are empty batches and rarely need a checkpoint.
    this.#emptyBatches = bytes === 0 ? this.#emptyBatches + 1 : 0;
    if (bytes === 0 && tables.dirtyCount === 0 && this.#emptyBatches < EMPTY_BATCHES_MAX) return;
    if (tables.dirtyCount >= thresholds.dirtyRows || this.#bytesSince >= thresholds.logBytes) {
      void this.take(); // Never rejects.
    } else if (this.#stopWaiting === undefined) {
      this.#stopWaiting = clock.after(thresholds.intervalMs, () => void this.take());
    }
  }

  /**
   * Takes a checkpoint now, or joins the running one. Resolves with true once the store has committed it. Never rejects,
   * because a failed commit is retried.
   */
  take(): Promise<boolean> {
    this.#stopWaiting?.();
    this.#stopWaiting = undefined;
    if (this.#running !== undefined) return this.#running;
    if (this.#closed) return Promise.resolve(false);
    const { promise, resolve } = Promise.withResolvers<boolean>();
    // Set this before calling `#run`, because closing the open batch calls `recordBatch`.
    this.#running = promise;
    void this.#run().then(resolve);
    return promise;
  }

  async #run(): Promise<boolean> {
    let isDone = false;
    try {
      isDone = await this.#take();
    } catch (error) {
      this.#deps.onBroken(error instanceof Error ? error : new Error(String(error)));
    }
    this.#running = undefined;
    // An abandoned checkpoint leaves the tables frozen, so no further checkpoint can run.
    if (!isDone) this.#closed = true;
    // Schedule the next checkpoint for rows that changed during this one. There may be no further batch to trigger it.
    else if (this.#deps.tables.dirtyCount > 0) this.recordBatch(0);
    this.#deps.onCaughtUp();
    return isDone;
  }

  async #take(): Promise<boolean> {
    const { tables, closeBatch, whenDurable } = this.#deps;
    const position = closeBatch();
    if (position <= this.#position) return true;
    tables.freeze();
    const { format } = tables;
    this.#coveredBytes = this.#bytesSince;
    this.#bytesSince = 0;
    const startedAt = this.#deps.clock.elapsed();
    this.#coveredAt = this.#changedAt;
    this.#changedAt = undefined;
    while (!tables.encodeFrozen(ENCODE_ROWS, ENCODE_BYTES)) await this.#nextTick();
    if (!(await whenDurable(position))) return false;
    if (!(await this.#commit(this.#writes(position), position, format))) return false;
    this.#position = position;
    this.#coveredBytes = 0;
    this.#coveredAt = undefined;
    this.durations.add(this.#deps.clock.elapsed() - startedAt);
    while (!tables.thaw(THAW_ROWS)) await this.#nextTick();
    await this.#trim(position);
    return true;
  }

  #writes(position: number): Iterable<RowWrite> {
    const writes = this.#deps.tables.frozenWrites();
    const value = this.#deps.log.markOf?.(position);
    if (value === undefined) return writes as Iterable<RowWrite>;
    const mark = PackedCheckpointWrites.of([{ table: "meta", key: LOG_MARK_META_KEY, value }]);
    return PackedCheckpointWrites.joined([writes, mark]) as Iterable<RowWrite>;
  }

  async #trim(position: number): Promise<void> {
    try {
      await this.#deps.log.trim(position);
    } catch (error) {
      this.#deps.onTrimFailed(error);
    }
  }

  async #commit(writes: Iterable<RowWrite>, position: number, format: number): Promise<boolean> {
    for (;;) {
      if (this.#closed) return false;
      try {
        await this.#deps.store.commit(writes, position, format);
        this.#commitFailure = undefined;
        return true;
      } catch (error) {
        // Retrying does not fix corruption.
        if (error instanceof StoreCorruptError) throw error;
        this.#commitFailure = String(error);
        this.#failures += 1;
        this.#deps.log.reclaimSpace?.();
        this.#deps.onCommitFailed(error);
        await new Promise<void>((resolve) => {
          this.#deps.clock.after(RETRY_MS, resolve);
        });
      }
    }
  }

  #nextTick(): Promise<void> {
    return new Promise((resolve) => {
      this.#deps.clock.soon(resolve);
    });
  }

  /** Waits for a running commit and starts no new one. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#stopWaiting?.();
    await this.#running;
  }
}

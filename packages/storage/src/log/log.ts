/**
 * The interface to a partition's log: a sequence of batches, numbered 1, 2, 3 ... without gaps ("positions"). The log is the
 * source of truth. Everything else in the engine is a cache of it.
 *
 * `log.contract.ts` tests every implementation against this contract:
 * - There is one writer. `append` names the tail that it expects to extend, and only the next position is accepted.
 * - A batch is durable once its append resolves with "ok", and not before. Appends resolve in order. After an append
 *   that is not "ok", no later append is stored.
 * - "full" means that nothing was stored, and the same append may be retried later.
 * - "fenced" means that another writer took over (a later epoch exists). This log object can no longer be used.
 * - "unknown" means that the batch might or might not have been stored. Recovery determines which by reading the log.
 * - If every failed sync is fatal for an implementation (as for the embedded log), `append` rejects instead of
 *   returning "unknown". The caller must then exit the process without performing another effect.
 * - `read` yields exactly the durable batches, in order, byte for byte.
 * - `trim(upTo)` may delete batches <= upTo, at the implementation's granularity. Reading them then throws a
 *   `LogTrimmedError`. Positions never restart.
 */
import type { ByteParts } from "@holdfast/engine/byte-parts";

export type AppendOutcome = "ok" | "fenced" | "unknown" | "full";

export type LogBatch = {
  /** The 1-based position. */
  readonly position: number;
  /** The encoded records, which are opaque to the log. */
  readonly payload: Uint8Array;
};

export type BatchToAppend = {
  /** Must equal `tail() + 1` plus the number of appends in flight. */
  readonly position: number;
  /** The caller must not modify these bytes until the append has resolved. */
  readonly payload: ByteParts;
  /** The edition of a shared log that a reader of the payload must support. By default, that of the previous entry. */
  readonly edition?: number;
};

export interface PartitionLog {
  /** The number of times that the log has been opened, starting at 1. It is written into every batch. */
  readonly epoch: number;
  /** Returns the position of the last durable batch, or 0 if the log is empty. */
  tail(): number;
  /** Returns the position of the oldest readable batch, or `tail() + 1` if there is none. */
  head(): number;
  /**
   * Appends a batch. Appends may be pipelined, so the second need not wait for the first. A batch at any position other than
   * the next is a caller error: the promise rejects and nothing changes. After one append resolves with "full", so do all
   * appends that were made before the caller could see that result. The next position is then `tail() + 1` again.
   */
  append(batch: BatchToAppend, expectedTail: number): Promise<AppendOutcome>;
  /**
   * Yields the durable batches from `from` (inclusive) to the tail at the time of the call. The payloads are copies that the
   * reader owns. Fails with a `LogTrimmedError` if `from` is before the head.
   */
  read(from: number): AsyncIterable<LogBatch>;
  trim(upTo: number): Promise<void>;
  /**
   * True if other processes can take over this log. In that case, a reader must complete an append before it trusts what it
   * has read, because another process might have written in the meantime.
   */
  readonly isShared?: boolean;
  /** The reason that an append is waiting, as reported by the system that stores a shared log. */
  readonly trouble?: string | undefined;
  /**
   * Returns the mark that a checkpoint at this position must store to be recognized as belonging to this log. Returns
   * undefined if no mark is needed.
   */
  markOf?(position: number): Uint8Array | undefined;
  /**
   * Frees the space that is reserved for later batches. Call this if a checkpoint cannot be written, because the disk may be
   * full.
   */
  reclaimSpace?(): void;
  /**
   * Calls `listener` once when the log fails, or immediately if it has already failed. The log can fail without an append,
   * because it also syncs when it prepares the next file or writes a seal.
   */
  onFailed?(listener: (reason: Error) => void): void;
  /**
   * Releases files and threads. This is not needed for durability, because a process that dies without closing loses
   * nothing.
   */
  close(): Promise<void>;
}

/** Returns an error if an append does not continue the log at its `next` position. */
export function checkAppendPosition(position: number, expectedTail: number, next: number): Error | undefined {
  if (position === next && expectedTail === position - 1) return undefined;
  return new Error(
    `Cannot append position ${position} after ${expectedTail} to the log: the next position is ${next}`,
  );
}

export class LogTrimmedError extends Error {
  override readonly name = "LogTrimmedError";
  readonly head: number;
  constructor(from: number, head: number) {
    super(`Cannot read the log from position ${from}: it was trimmed and now starts at ${head}`);
    this.head = head;
  }
}

/**
 * Thrown if durable data has changed or a file is missing, and an unfinished write cannot be the cause. Such damage is never
 * repaired silently.
 */
export class LogCorruptError extends Error {
  override readonly name = "LogCorruptError";
  readonly report: LogCorruptionReport;
  constructor(message: string, report: LogCorruptionReport) {
    super(message);
    this.report = report;
  }
}

/** The value of `file` in a corruption report for a log that several servers share. */
export const SHARED_LOG = "shared log";

export type LogCorruptionReport = {
  readonly file: string;
  readonly offset: number;
  /** The first position that cannot be read. */
  readonly position: number;
  /** The proof that the bytes were durable: a later frame, the seal or the checkpoint. */
  readonly witness: string;
  /**
   * True if a shared log has lost its newest entries, or has others in their place. A server can continue such a log without the
   * lost work. In contrast, only a server that has the data can get past a gap or a damaged entry.
   */
  readonly isDiverged?: boolean;
};

/**
 * A write or sync failed, and it is unknown what is durable. The log object can no longer be used, and the process must
 * exit.
 */
export class LogFailedError extends Error {
  override readonly name = "LogFailedError";
}

/** The log has a format version that this program does not support, usually because a newer program wrote it. */
export class LogVersionError extends Error {
  override readonly name = "LogVersionError";
}

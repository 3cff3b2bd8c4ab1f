/**
 * Keeps some disk space free. A deletion is a log record followed by a checkpoint, so it needs space before it frees any.
 *
 * Once only the reserve is left, new work is rejected. Once half of it is left, the messages of running attempts wait too.
 * Waiting messages were never acknowledged, so a crash loses no accepted work.
 */

import type { RecordBody } from "@holdfast/engine";

import type { Clock } from "../../base/index.ts";

/**
 * The reserve is this share of the free space plus the data directory, up to `RESERVE_BYTES_MAX`. The files of other programs
 * do not count, or a small engine could never start work on a large disk that they have nearly filled.
 */
const RESERVE_SHARE = 1 / 8;
const RESERVE_BYTES_MAX = 256 * 1024 * 1024;
/** A checkpoint writes each logged byte to SQLite's write-ahead log, and then to the database. */
const CHECKPOINT_COPIES = 2;
/** Work is accepted again at this multiple of the reserve, so that the state does not change with every checkpoint. */
const RELIEF_FACTOR = 1.25;
/** Room is made once a checkpoint of twice the pending size would leave less than this multiple of the reserve. */
const EARLY_FACTOR = 1.5;
/** The free space is read after this many logged bytes, or with the first batch after this time. */
const CHECK_BYTES = 256 * 1024;
const CHECK_MS = 1_000;

export type LocalDiskSpace = {
  readonly freeBytes: number;
  /** Measures the data directory. */
  readonly usedBytes: () => number;
};

export type DiskReserveDeps = {
  readonly clock: Clock;
  /** Returns undefined if the space is unknown, which disables the reserve. */
  readonly space: () => LocalDiskSpace | undefined;
  /** The number of logged bytes that no durable checkpoint covers. */
  readonly uncommittedBytes: () => number;
  /** Takes a checkpoint and releases unused space. Called before the reserve is reached, and every `CHECK_MS` after that. */
  readonly reclaimSpace: () => void;
  readonly onResumed: () => void;
};

export class DiskReserve {
  readonly #deps: DiskReserveDeps;
  #isReached = false;
  #holdsAttempts = false;
  #checkedAt = Number.NEGATIVE_INFINITY;
  #bytesSince = 0;
  #stopWaiting: (() => void) | undefined;
  #closed = false;

  constructor(deps: DiskReserveDeps) {
    this.#deps = deps;
  }

  get isReached(): boolean {
    return this.#isReached;
  }

  get holdsAttempts(): boolean {
    return this.#holdsAttempts;
  }

  /** Without a record, returns true if any record would be rejected. */
  rejects(body: RecordBody | undefined): boolean {
    return this.#isReached && (body === undefined || addsData(body));
  }

  /** Call this for each closed batch. */
  recordBatch(bytes: number): void {
    this.#bytesSince += bytes;
    if (this.#bytesSince >= CHECK_BYTES || this.#deps.clock.elapsed() - this.#checkedAt >= CHECK_MS)
      this.#check();
  }

  close(): void {
    this.#closed = true;
    this.#stopWaiting?.();
  }

  #check(): void {
    const { clock, space, uncommittedBytes, reclaimSpace, onResumed } = this.#deps;
    if (this.#closed) return;
    [this.#bytesSince, this.#checkedAt] = [0, clock.elapsed()];
    const { freeBytes, usedBytes } = space() ?? { freeBytes: Infinity, usedBytes: () => 0 };
    const reserve =
      freeBytes * RESERVE_SHARE >= RESERVE_BYTES_MAX
        ? RESERVE_BYTES_MAX
        : Math.min(RESERVE_BYTES_MAX, (freeBytes + usedBytes()) * RESERVE_SHARE);
    const checkpointBytes = CHECKPOINT_COPIES * uncommittedBytes();
    const left = freeBytes - checkpointBytes;
    const wasHolding = this.#holdsAttempts;
    this.#isReached = left < reserve * (this.#isReached ? RELIEF_FACTOR : 1);
    this.#holdsAttempts = left < reserve / 2;
    if (wasHolding && !this.#holdsAttempts) onResumed();
    if (this.#stopWaiting !== undefined) return;
    if (this.#isReached) {
      this.#stopWaiting = clock.after(CHECK_MS, () => {
        this.#stopWaiting = undefined;
        this.#check();
      });
    }
    // Make room early, so that the log alone does not cause rejections on a disk that has space for the data.
    else if (left - checkpointBytes >= reserve * EARLY_FACTOR) return;
    // A batch is being closed, and a checkpoint would close the next one.
    clock.soon(() => (this.#closed ? undefined : reclaimSpace()));
  }
}

/** The other records from outside are small, and an operator needs them to stop work, delete data and receive alerts. */
function addsData(body: RecordBody): boolean {
  if (body.kind === "patch-state") return body.entries.length > 0 && body.removedLists === undefined;
  return NEW_WORK.has(body.kind);
}

const NEW_WORK: ReadonlySet<RecordBody["kind"]> = new Set([
  "invoke",
  "signal",
  "complete-promise",
  "emit-event",
  "redeliver-event",
  "restart",
  "restart-slice",
] as const);

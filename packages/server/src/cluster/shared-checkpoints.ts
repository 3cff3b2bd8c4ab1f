/** Writes the checkpoints in shared storage, which outlive any server. Only the leader writes them. */

import { describeError } from "@holdfast/protocol";
import type { CheckpointStore } from "@holdfast/storage";
import type { PackedBackup } from "@holdfast/storage/backup";
import type { SharedLog } from "@holdfast/storage/shared";

import { SharedCheckpointTracker, type CheckpointCatalogOptions } from "./checkpoint-catalog.ts";
import { checkpointName } from "./checkpoint-storage.ts";
import type { LogRepair } from "./log-repair.ts";

/**
 * The fraction of the log's capacity that may be written between two checkpoints. It is small because the log must cover the
 * two retained checkpoints, and keeps growing while a third is written.
 */
const SPACE_SHARE = 1 / 8;
/** How often the leader checks whether a checkpoint is due, and how long it waits after a failure, in ms. */
const POLL_MS = 1_000;
const RETRY_MS = 30_000;

/**
 * The checkpoint size above which the entry trigger grows in proportion. With the default trigger, uploads then add at most 336
 * bytes to an entry, which is about what a database writes for the smallest one.
 */
const ENTRY_TRIGGER_BYTES = 32 * 1024 * 1024;

/** Both triggers grow with the last checkpoint, so that uploads stay proportional to the log that they replace. */
export type CheckpointTriggers = {
  /** A checkpoint is due once this many bytes have been logged since the last one, or that one's size if it is larger. */
  readonly logBytes: number;
  /** A checkpoint is also due after this many entries. See `ENTRY_TRIGGER_BYTES`. */
  readonly entries: number;
};

export const defaultCheckpointTriggers: CheckpointTriggers = { logBytes: 64 * 1024 * 1024, entries: 100_000 };

export type SharedCheckpointsOptions = CheckpointCatalogOptions & {
  readonly limits?: CheckpointTriggers;
  /**
   * The capacity of the log. Checkpoints must be written before the log is full, because a full log also prevents the
   * checkpoint that would free space.
   */
  readonly logBytesMax?: number | undefined;
};

export type CheckpointSource = {
  readonly log: SharedLog;
  readonly store?: Pick<CheckpointStore, "verify">;
  /** The position up to which the log is durable. */
  readonly progress: number;
  /** The number of bytes that this process has logged. */
  readonly loggedBytes: number;
  /** `position` is the log position that the checkpoint reflects. */
  readonly backUp: () => Promise<PackedBackup & { readonly position: number }>;
};

export class SharedCheckpoints {
  readonly #options: SharedCheckpointsOptions;
  readonly #limits: CheckpointTriggers;
  readonly #catalog: SharedCheckpointTracker;
  #making: PackedBackup | undefined;

  constructor(options: SharedCheckpointsOptions) {
    this.#options = options;
    this.#limits = options.limits ?? defaultCheckpointTriggers;
    this.#catalog = new SharedCheckpointTracker(options);
  }

  /** The position up to which the log may be trimmed. */
  get trimMax(): number {
    return this.#catalog.trimMax;
  }

  /** The position of the newest checkpoint that the log confirms, or 0 if there is none. */
  get newest(): number {
    return this.#catalog.newest;
  }

  /**
   * Lists the checkpoints, and returns the position from which a new server would start. A checkpoint of an earlier version
   * counts here, so that an upgrade is not reported as a loss. It never allows a trim, and is superseded immediately.
   */
  async findNewest(log: SharedLog): Promise<number> {
    await this.#catalog.refresh(log);
    return this.newest || this.#catalog.newestUnmarked;
  }

  /**
   * Starts writing periodic checkpoints. Call it when this server becomes the leader. The returned function stops the
   * checkpoints, and aborts any that is in progress. `repair` runs in the same loop, so only one checkpoint is written at a
   * time.
   */
  keep(subject: CheckpointSource, repair?: LogRepair): () => void {
    const term = new AbortController();
    const isOver = (): boolean => term.signal.aborted;
    let isListed = false;
    let stop = (): void => {};
    let loggedBefore = subject.loggedBytes;
    // A failed repair is retried sooner, because acknowledged work is at risk. A purge also makes NATS elect a new stream leader,
    // so the first attempt often fails.
    let repairRetryMs = POLL_MS;
    const write = async (): Promise<number> => {
      const before = subject.loggedBytes;
      const position = await this.#make(subject, term.signal);
      loggedBefore = before;
      return position;
    };
    const goOn = async (): Promise<void> => {
      let waitMs = POLL_MS;
      if (repair !== undefined) await repair.check(subject.progress, () => this.findNewest(subject.log));
      if (isOver()) return;
      try {
        if (repair?.isIncomplete === true) await repair.repair(write);
        else {
          if (!isListed) await this.#catalog.refresh(subject.log);
          isListed = true;
          if (!isOver() && this.#isDue(subject.progress, subject.loggedBytes - loggedBefore)) await write();
          await this.#catalog.maintain(term.signal);
        }
        repairRetryMs = POLL_MS;
      } catch (error) {
        isListed = false;
        const isRepair = repair?.isIncomplete === true;
        waitMs = isRepair ? repairRetryMs : RETRY_MS;
        if (isRepair) repairRetryMs = Math.min(2 * repairRetryMs, RETRY_MS);
        const failure = isRepair
          ? `The shared log could not be repaired: ${describeError(error)}`
          : `The shared checkpoint could not be written or verified: ${String(error)}`;
        if (!isOver()) this.#options.onWarning(failure);
      }
      if (!isOver()) stop = this.#options.clock.after(waitMs, () => void goOn());
    };
    stop = this.#options.clock.after(POLL_MS, () => void goOn());
    return () => {
      term.abort();
      stop();
      void this.#making?.[Symbol.asyncDispose]();
    };
  }

  /**
   * A new leader does not know how many bytes its predecessors logged. Its first check precedes the verification that tells it
   * the checkpoint's size, so the unscaled entry trigger applies. That bounds the log even if no term reaches the byte trigger.
   */
  #isDue(progress: number, logged: number): boolean {
    const { hasDamage, newestUnmarked, newestBytes } = this.#catalog;
    if (hasDamage || (this.newest === 0 && newestUnmarked > 0)) return true;
    const { logBytes, entries } = this.#limits;
    const spaceMax = (this.#options.logBytesMax ?? Infinity) * SPACE_SHARE;
    return (
      progress - this.newest >= entries * Math.max(1, newestBytes / ENTRY_TRIGGER_BYTES) ||
      logged >= Math.min(spaceMax, Math.max(logBytes, newestBytes))
    );
  }

  /** Writes and verifies a checkpoint, and returns its position. */
  async #make(subject: CheckpointSource, signal: AbortSignal): Promise<number> {
    // The hashes of a checkpoint do not reveal damage that the store already had. Damage that occurs after this check can enter
    // only this checkpoint, and the catalog allows a trim to it only after the next one, which checks the store again.
    await subject.store?.verify?.(signal);
    signal.throwIfAborted();
    const { name, position } = await this.#upload(subject);
    await this.#catalog.add(name, subject.log, signal);
    return position;
  }

  async #upload(subject: CheckpointSource): Promise<{ readonly name: string; readonly position: number }> {
    const { backend, bucket } = this.#options.storage;
    await using backup = await subject.backUp();
    const { position, contents, bytes } = backup;
    const name = checkpointName(position, subject.log.markOf(position), bucket?.owner);
    this.#making = backup;
    await (bucket?.files ?? backend).write(name, contents, bytes);
    this.#making = undefined;
    return { name, position };
  }
}

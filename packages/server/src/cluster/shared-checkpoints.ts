/**
 * Manages the checkpoints in shared storage, which outlive any server. The leader writes them. The log is trimmed only up to
 * the second newest checkpoint, so one damaged checkpoint is harmless. Only a `LogRepair` trims further.
 */

import { reasonOf } from "@holdfast/protocol";
import type { PackedBackup } from "@holdfast/storage/backup";
import type { SharedFiles } from "@holdfast/storage/shared";

import type { Clock } from "../base/clock.ts";
import type { LogRepair } from "./log-repair.ts";

const KEPT = 2;
/**
 * The fraction of the log's capacity that may be written between two checkpoints. It is small because the log must cover the
 * two retained checkpoints, and keeps growing while a third is written.
 */
const SPACE_SHARE = 1 / 8;
const NAME = /^checkpoint-(\d{16})\.tar$/;
/** How often the leader checks whether a checkpoint is due, and how long it waits after a failure, in ms. */
const LOOK_MS = 1_000;
const RETRY_MS = 30_000;

export type DueLimits = {
  /**
   * A checkpoint is due once this many bytes have been logged since the last checkpoint. If half the size of the last
   * checkpoint is larger, that value applies instead.
   */
  readonly logBytes: number;
  /** A checkpoint is also due after this many entries. A new server reads on the order of ten thousand entries per second. */
  readonly entries: number;
};

export const defaultDueLimits: DueLimits = { logBytes: 64 * 1024 * 1024, entries: 100_000 };

export type SharedCheckpointsOptions = {
  readonly clock: Clock;
  readonly files: SharedFiles;
  readonly limits?: DueLimits;
  /**
   * The capacity of the log. Checkpoints must be written before the log is full, because a full log also prevents the
   * checkpoint that would free space.
   */
  readonly logBytesMax?: number | undefined;
  readonly onWarning: (message: string) => void;
};

/** The source from which the leader writes checkpoints. */
export type Checkpointed = {
  /** The position up to which the log is durable. */
  readonly progress: number;
  /** The number of bytes that this process has logged. */
  readonly loggedBytes: number;
  /** `position` is the log position that the checkpoint reflects. */
  readonly backUp: () => Promise<PackedBackup & { readonly position: number }>;
};

/** Returns the names of the checkpoints, oldest first. */
export async function checkpointNames(files: SharedFiles): Promise<readonly string[]> {
  return (await files.list()).filter((name) => NAME.test(name)).toSorted();
}

export function checkpointName(position: number): string {
  return `checkpoint-${String(position).padStart(16, "0")}.tar`;
}

function positionOf(name: string): number {
  return Number(NAME.exec(name)?.[1]);
}

export class SharedCheckpoints {
  readonly #options: SharedCheckpointsOptions;
  readonly #limits: DueLimits;
  #positions: readonly number[] = [];
  #bytes = 0;
  #making: PackedBackup | undefined;

  constructor(options: SharedCheckpointsOptions) {
    this.#options = options;
    this.#limits = options.limits ?? defaultDueLimits;
  }

  /** The position up to which the log may be trimmed. */
  get trimMax(): number {
    return this.#positions.length < KEPT ? 0 : (this.#positions[0] ?? 0);
  }

  /** The position of the newest checkpoint, or 0 if there is none. */
  get newest(): number {
    return this.#positions.at(-1) ?? 0;
  }

  /** Reads the list of checkpoints up to position `last`, and returns `newest`. */
  async look(last = Infinity): Promise<number> {
    this.#positions = (await this.#list(last)).slice(-KEPT);
    return this.newest;
  }

  /** Omits the checkpoints after position `last`. They belong to a later leader, or to another log that used this location. */
  async #list(last: number): Promise<readonly number[]> {
    const names = await checkpointNames(this.#options.files);
    return names.map(positionOf).filter((position) => position <= last);
  }

  /**
   * Starts writing periodic checkpoints. Call it when this server becomes the leader. The returned function stops the
   * checkpoints, and aborts any that is in progress. `repair` runs in the same loop, so only one checkpoint is written at a
   * time.
   */
  keep(subject: Checkpointed, repair?: LogRepair): () => void {
    let isOver = false;
    let stop = (): void => {};
    let loggedBefore = subject.loggedBytes;
    // A failed repair is retried sooner, because acknowledged work is at risk. A purge also makes NATS elect a new stream leader,
    // so the first attempt often fails.
    let repairRetryMs = LOOK_MS;
    const write = async (): Promise<number> => {
      const before = subject.loggedBytes;
      const position = await this.#make(subject);
      loggedBefore = before;
      return position;
    };
    const goOn = async (): Promise<void> => {
      let waitMs = LOOK_MS;
      if (repair !== undefined) await repair.check(subject.progress, () => this.look(subject.progress));
      if (isOver) return;
      try {
        if (repair?.isIncomplete === true) await repair.repair(write);
        else if (this.#isDue(subject.progress, subject.loggedBytes - loggedBefore)) await write();
        repairRetryMs = LOOK_MS;
      } catch (error) {
        const isRepair = repair?.isIncomplete === true;
        waitMs = isRepair ? repairRetryMs : RETRY_MS;
        if (isRepair) repairRetryMs = Math.min(2 * repairRetryMs, RETRY_MS);
        const failure = isRepair
          ? `The shared log could not be repaired: ${reasonOf(error)}`
          : `The shared checkpoint could not be written: ${String(error)}`;
        if (!isOver) this.#options.onWarning(failure);
      }
      if (!isOver) stop = this.#options.clock.after(waitMs, () => void goOn());
    };
    stop = this.#options.clock.after(LOOK_MS, () => void goOn());
    return () => {
      isOver = true;
      stop();
      void this.#making?.[Symbol.asyncDispose]();
    };
  }

  #isDue(progress: number, logged: number): boolean {
    const { logBytes, entries } = this.#limits;
    const spaceMax = (this.#options.logBytesMax ?? Infinity) * SPACE_SHARE;
    return (
      progress - this.newest >= entries || logged >= Math.min(spaceMax, Math.max(logBytes, this.#bytes / 2))
    );
  }

  /** Writes a checkpoint, removes the old ones, and returns the position of the new one. */
  async #make(subject: Checkpointed): Promise<number> {
    const { files } = this.#options;
    await using backup = await subject.backUp();
    this.#making = backup;
    await files.write(checkpointName(backup.position), backup.contents, backup.bytes);
    this.#making = undefined;
    this.#bytes = backup.bytes;
    const positions = await this.#list(backup.position);
    for (const old of positions.slice(0, -KEPT)) await files.remove(checkpointName(old));
    this.#positions = positions.slice(-KEPT);
    return backup.position;
  }
}

/**
 * Tracks which shared checkpoints a leader may rely on. A checkpoint is *confirmed* if the log has the checkpoint's mark at its
 * position. It is *verified* if this process has also read it and found it intact. The log is trimmed only up to the second
 * newest verified checkpoint, so later damage to one checkpoint is harmless.
 */

import { describeError } from "@holdfast/protocol";
import { LogCorruptError } from "@holdfast/storage";
import type { SharedLog } from "@holdfast/storage/shared";

import type { Clock } from "../base/index.ts";
import {
  isCheckpointDamage,
  listCheckpoints,
  type CheckpointStorage,
  type StoredCheckpoint,
} from "./checkpoint-storage.ts";

const RETAINED = 2;
/** The interval after which a checkpoint is read again, in ms. */
const VERIFY_MS = 6 * 60 * 60_000;

export type CheckpointCatalogOptions = {
  readonly clock: Clock;
  readonly storage: CheckpointStorage;
  /** Reads a checkpoint to its end. See `verifyCheckpoint`. */
  readonly verify: (contents: AsyncIterable<Uint8Array>) => Promise<void>;
  readonly onWarning: (message: string) => void;
};

type Tracked = StoredCheckpoint & {
  status: "unknown" | "unrelated" | "confirmed" | "verified" | "damaged";
  /** The elapsed time at which the contents are due to be read, in ms. */
  verifyAt: number;
  /** The size, once the checkpoint is verified. */
  bytes?: number;
};

export class SharedCheckpointTracker {
  readonly #options: CheckpointCatalogOptions;
  /** Newest first. A status remains valid across terms, because a process stops if the log's history changes. */
  #tracked: readonly Tracked[] = [];

  constructor(options: CheckpointCatalogOptions) {
    this.#options = options;
  }

  /** The position up to which the log may be trimmed. */
  get trimMax(): number {
    return this.#tracked.filter(({ status }) => status === "verified")[RETAINED - 1]?.position ?? 0;
  }

  /** The position of the newest confirmed checkpoint that is not known to be damaged, or 0. */
  get newest(): number {
    return this.#usable()[0]?.position ?? 0;
  }

  /** The size of the checkpoint at `newest`, or 0 until this process has verified it. */
  get newestBytes(): number {
    return this.#usable()[0]?.bytes ?? 0;
  }

  /** The position of the newest checkpoint of an earlier version, or 0. Only loading such a checkpoint can confirm it. */
  get newestUnmarked(): number {
    return this.#tracked.find(({ mark }) => mark === undefined)?.position ?? 0;
  }

  /** True if a damaged checkpoint would otherwise be among the retained ones. */
  get hasDamage(): boolean {
    const oldest = this.#usable()[RETAINED - 1]?.position ?? 0;
    return this.#tracked.some(({ status, position }) => status === "damaged" && position > oldest);
  }

  #usable(): readonly Tracked[] {
    return this.#tracked.filter(({ status }) => status === "confirmed" || status === "verified");
  }

  /** Lists the checkpoints, and compares new ones with the log. */
  async refresh(log: SharedLog): Promise<void> {
    const listed = await listCheckpoints(this.#options.storage);
    const known = new Map(this.#tracked.map((checkpoint) => [checkpoint.name, checkpoint]));
    this.#tracked = listed
      .filter(({ position }) => position <= log.tail())
      .map((checkpoint) => known.get(checkpoint.name) ?? { ...checkpoint, status: "unknown", verifyAt: 0 });
    for (const checkpoint of this.#tracked) {
      if (checkpoint.status !== "unknown" || checkpoint.mark === undefined) continue;
      try {
        const isConfirmed = await log.confirms(checkpoint.position, checkpoint.mark);
        // A concurrent refresh may have advanced the status.
        if (checkpoint.status === "unknown") checkpoint.status = isConfirmed ? "confirmed" : "unrelated";
      } catch (error) {
        // Damaged entries confirm nothing, but they must not prevent the checkpoint that replaces them.
        if (!(error instanceof LogCorruptError)) throw error;
      }
    }
  }

  /** Verifies a checkpoint that this process has just written. Rejects unless the log confirms it and it is intact. */
  async add(name: string, log: SharedLog, signal: AbortSignal): Promise<void> {
    this.#tracked = this.#tracked.filter((checkpoint) => checkpoint.name !== name);
    await this.refresh(log);
    const added = this.#usable().find((checkpoint) => checkpoint.name === name);
    if (added === undefined) throw new Error(`${name} is not listed, or the shared log does not confirm it`);
    await this.#verify(added, signal);
    if (added.status === "verified") return;
    await this.#remove(added);
    throw new Error(`${name} was damaged when it was read back`);
  }

  /** Verifies the retained checkpoints that are due, and removes the ones that they supersede. */
  async maintain(signal: AbortSignal): Promise<void> {
    const { clock, storage } = this.#options;
    for (const checkpoint of this.#usable().slice(0, RETAINED))
      if (clock.elapsed() >= checkpoint.verifyAt) await this.#verify(checkpoint, signal);
    const { trimMax } = this;
    for (const checkpoint of this.#tracked) {
      const { position, isOwned, files, status } = checkpoint;
      // Even a checkpoint with this log's owner can belong to a copy, whose address is the same in another network.
      const mayBeForeign = files !== storage.backend && (status === "unknown" || status === "unrelated");
      if (position < trimMax && isOwned && !mayBeForeign && !signal.aborted) await this.#remove(checkpoint);
    }
  }

  async #verify(checkpoint: Tracked, signal: AbortSignal): Promise<void> {
    const { clock, verify, onWarning } = this.#options;
    let bytes = 0;
    const contents = tap(checkpoint.files.read(checkpoint.name), (chunk) => {
      signal.throwIfAborted();
      bytes += chunk.length;
    });
    try {
      await verify(contents);
      checkpoint.bytes = bytes;
      checkpoint.status = "verified";
      checkpoint.verifyAt = clock.elapsed() + VERIFY_MS;
    } catch (error) {
      if (!isCheckpointDamage(error)) throw error;
      checkpoint.status = "damaged";
      onWarning(
        `The shared checkpoint ${checkpoint.name} is damaged. Check its storage: ${describeError(error)}`,
      );
    } finally {
      await contents.return();
    }
  }

  async #remove(checkpoint: Tracked): Promise<void> {
    await checkpoint.files.remove(checkpoint.name);
    this.#tracked = this.#tracked.filter((other) => other !== checkpoint);
  }
}

async function* tap(
  chunks: AsyncIterable<Uint8Array>,
  onChunk: (chunk: Uint8Array) => void,
): AsyncGenerator<Uint8Array, void, undefined> {
  for await (const chunk of chunks) {
    onChunk(chunk);
    yield chunk;
  }
}

/**
 * Creates one consistent backup of all partitions.
 *
 * Every partition first postpones its `receive` records. Only when all of them do, each one opens a copy of its store and
 * resumes. A copy therefore reflects only messages and acknowledgements that existed before any copy was opened, so no message
 * is received without being sent, or removed without being received.
 */

import { randomUUID } from "node:crypto";

import { restoreProtectionOf } from "@holdfast/engine";
import { HOLDFAST_VERSION, errorMessage, HoldfastError, MINUTE } from "@holdfast/protocol";
import { CHECKPOINT_FILE } from "@holdfast/storage";
import { packBackup, backupEntryName, type BackupFile, type PackedBackup } from "@holdfast/storage/backup";

import type { Clock } from "../../../base/index.ts";
import type { RpcChannel, Rpc } from "../../../runtime/index.ts";
import {
  copyCheckpointStore,
  identityKeyBackupFiles,
  throttleChunks,
  type BackupSourceEngine,
  type BackupOptions,
  type CheckpointCopy,
} from "./engine-backup.ts";

/** The longest time for which a partition postpones messages, in ms. The backup fails if its copy is not open by then. */
const POSTPONED_MS_MAX = 30_000;
/** A partition closes its copy if the backup is not renewed for this long, because its creator has then exited. */
const ABANDONED_MS = 5 * MINUTE;
const CALL = { timeoutMs: MINUTE };

/** The input of each procedure is the ID of the backup. */
const PREPARE: Rpc<string, void> = { name: "backup.prepare" };
/** Returns the time of the partition. Holdfast 0.6 returns nothing. */
const POSTPONE: Rpc<string, number | undefined> = { name: "backup.postpone" };
const OPEN: Rpc<string, Pick<CheckpointCopy, "appliedPosition" | "bytes">> = { name: "backup.open" };
/** Returns the next block of the copy, or its hash at the end. */
const READ: Rpc<string, Uint8Array | string> = { name: "backup.read" };
const RENEW: Rpc<string, void> = { name: "backup.renew" };
const END: Rpc<string, void> = { name: "backup.end" };

export type PartitionBackupSource = BackupSourceEngine & {
  readonly partitions?: RpcChannel | undefined;
  readonly links?: { isPostponing: boolean } | undefined;
  now(): number;
  whenDurable(notify: () => void, refuse: (error: HoldfastError) => void): void;
};

/** This partition's part of a backup. */
type BackupPart = {
  readonly id: string;
  stopExpiry?: () => void;
  copy?: CheckpointCopy;
  blocks?: AsyncIterator<Uint8Array>;
};

export class PartitionBackups {
  readonly #engine: PartitionBackupSource;
  readonly #calls: RpcChannel;
  readonly #clock: Clock;
  #part: BackupPart | undefined;

  constructor(engine: PartitionBackupSource, calls: RpcChannel, clock: Clock) {
    this.#engine = engine;
    this.#calls = calls;
    this.#clock = clock;
    // This checkpoint shortens the one that is taken while messages are postponed.
    calls.serve(PREPARE, () => engine.checkpoint());
    calls.serve(POSTPONE, (id) => {
      this.close();
      this.#part = { id };
      this.#setPostponing(true);
      this.#expire(this.#part, POSTPONED_MS_MAX);
      return engine.now();
    });
    calls.serve(OPEN, (id) => this.#open(id));
    calls.serve(READ, async (id) => {
      const { blocks, copy } = this.#partOf(id);
      const next = await blocks?.next().catch((cause: unknown) => {
        throw unavailable(errorMessage(cause));
      });
      return next?.done === false ? next.value : (copy?.sha256() ?? "");
    });
    calls.serve(RENEW, (id) => this.#expire(this.#partOf(id), ABANDONED_MS));
    calls.serve(END, (id) => {
      if (this.#part?.id === id) this.close();
    });
  }

  async make({ keyPath, rateMax, installation }: BackupOptions): Promise<PackedBackup> {
    const id = randomUUID();
    const { partition: _partition, ...layout } = this.#calls.placement;
    let stopRenewing: (() => void) | undefined;
    const renewLater = (): void => {
      stopRenewing = this.#clock.after(MINUTE, () => {
        void this.#calls.callAll(RENEW, id);
        renewLater();
      });
    };
    const end = async (): Promise<void> => {
      stopRenewing?.();
      await this.#calls.callAll(END, id);
    };
    await this.#inAll(PREPARE, id);
    try {
      const time = new Date().toISOString();
      const protection = restoreProtectionOf(this.#engine.tables);
      // Commits are dated by the clock of their partition, which can be on another machine.
      const times = await this.#inAll(POSTPONE, id);
      const lastRecordAt = Math.min(...times.map((each) => each ?? Date.parse(time)));
      const copies = await this.#inAll(OPEN, id);
      const stores = copies.map(({ bytes }, partition) => this.#storeFile(id, partition, bytes, rateMax));
      const position = Math.max(...copies.map(({ appliedPosition }) => appliedPosition));
      renewLater();
      return packBackup(
        { version: HOLDFAST_VERSION, time, position, layout, lastRecordAt, installation, ...protection },
        [...identityKeyBackupFiles(keyPath), ...stores],
        end,
      );
    } catch (error) {
      await end();
      throw error;
    }
  }

  /** Ends this partition's part of the current backup. */
  close(): void {
    this.#part?.stopExpiry?.();
    this.#part?.copy?.close();
    this.#part = undefined;
    this.#setPostponing(false);
  }

  async #inAll<Output>(procedure: Rpc<string, Output>, id: string): Promise<Output[]> {
    return (await this.#calls.callAll(procedure, id, CALL)).map((result, partition) => {
      if (result.status === "fulfilled") return result.value;
      const isDown = result.reason instanceof HoldfastError && result.reason.code === "partition-unavailable";
      throw isDown ? unavailable(`partition ${partition} did not respond`) : result.reason;
    });
  }

  #storeFile(id: string, partition: number, bytes: number, rateMax: number): BackupFile {
    const read = (): Promise<Uint8Array | string> => this.#calls.call(partition, READ, id, CALL);
    let hash = "";
    async function* blocks(): AsyncGenerator<Uint8Array, void, undefined> {
      let block = await read();
      for (; typeof block !== "string"; block = await read()) yield block;
      hash = block;
    }
    const name = backupEntryName(partition, CHECKPOINT_FILE);
    return { name, bytes, contents: throttleChunks(blocks(), rateMax), sha256: () => hash };
  }

  async #open(id: string): Promise<Pick<CheckpointCopy, "appliedPosition" | "bytes">> {
    const part = this.#partOf(id);
    // A former leader would lack messages that other partitions have received.
    await new Promise<void>((resolve, reject) => this.#engine.whenDurable(resolve, reject));
    const copy = await copyCheckpointStore(this.#engine);
    if (this.#part !== part) copy.close();
    this.#partOf(id).copy = copy;
    part.blocks = copy.contents[Symbol.asyncIterator]();
    this.#setPostponing(false);
    this.#expire(part, ABANDONED_MS);
    return { appliedPosition: copy.appliedPosition, bytes: copy.bytes };
  }

  #partOf(id: string): BackupPart {
    if (this.#part?.id === id) return this.#part;
    throw unavailable(
      `partition ${this.#calls.placement.partition} was restarted or too slow during the backup`,
    );
  }

  #expire(part: BackupPart, ms: number): void {
    part.stopExpiry?.();
    part.stopExpiry = this.#clock.after(ms, () => this.close());
  }

  #setPostponing(isPostponing: boolean): void {
    if (this.#engine.links !== undefined) this.#engine.links.isPostponing = isPostponing;
  }
}

function unavailable(reason: string): HoldfastError {
  return new HoldfastError("backup-unavailable", { reason });
}

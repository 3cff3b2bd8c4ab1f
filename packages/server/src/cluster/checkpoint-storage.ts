/**
 * Names and lists the shared checkpoints of a log. They are in the log's backend, or in an object store. A restored or copied
 * log shares the object store with the original, so a name is only a claim, which `SharedLog.confirms` must verify.
 */

import { hash } from "node:crypto";

import { describeError, redactUrl } from "@holdfast/protocol";
import { BackupDamagedError, unpackBackup } from "@holdfast/storage/backup";
import { FileIncompleteError, type SharedFiles } from "@holdfast/storage/shared";

/** The groups are the position, the mark and the owner. */
const NAME = /^checkpoint-(\d{16})(?:-([0-9a-f]{32})(?:-([0-9a-f]{16}))?)?\.tar$/;

export type CheckpointStorage = {
  /** The files in the log's backend. `holdfast log copy` writes its checkpoint here, even if the servers use a bucket. */
  readonly backend: SharedFiles;
  /** The object store that receives new checkpoints. `owner` is the result of `checkpointLogId`. */
  readonly bucket?: { readonly files: SharedFiles; readonly owner: string } | undefined;
};

export type StoredCheckpoint = {
  readonly files: SharedFiles;
  readonly name: string;
  readonly position: number;
  /** The mark of the log entry at `position`. Earlier versions stored it only inside the checkpoint. */
  readonly mark: Uint8Array | undefined;
  /** True if the checkpoint is in this log's backend, or was written for this log's address. Other logs may need the rest. */
  readonly isOwned: boolean;
};

/** A server needs a shared checkpoint, and their storage has failed. The failure may be temporary. */
export class CheckpointsUnavailableError extends Error {
  override readonly name = "CheckpointsUnavailableError";

  constructor(cause: unknown) {
    super(
      `this server has no usable local data, and cannot load a shared checkpoint: ${describeError(cause)}`,
      {
        cause,
      },
    );
  }
}

/** Identifies a log by its address without the password, because a copy of the log has the same contents. */
export function checkpointLogId(logUrl: string): string {
  return hash("sha256", redactUrl(logUrl)).slice(0, 16);
}

/** Returns the location of one partition's checkpoints within `cluster.checkpoints`. */
export function partitionCheckpointUrl(address: string, partition: number): string {
  return `${address.replace(/\/$/, "")}/partition-${partition}`;
}

/** Two histories have different marks, so they never overwrite each other's checkpoints. */
export function checkpointName(position: number, mark: Uint8Array, owner?: string): string {
  const suffix = owner === undefined ? "" : `-${owner}`;
  return `checkpoint-${String(position).padStart(16, "0")}-${Buffer.from(mark).toString("hex")}${suffix}.tar`;
}

/** Returns the checkpoints of all histories, newest first. */
export async function listCheckpoints({ backend, bucket }: CheckpointStorage): Promise<StoredCheckpoint[]> {
  const checkpoints: StoredCheckpoint[] = [];
  for (const files of bucket === undefined ? [backend] : [backend, bucket.files]) {
    for (const name of await files.list()) {
      const [, position, mark, owner] = NAME.exec(name) ?? [];
      if (position === undefined) continue;
      checkpoints.push({
        files,
        name,
        position: Number(position),
        mark: mark === undefined ? undefined : Buffer.from(mark, "hex"),
        isOwned: files === backend || owner === bucket?.owner,
      });
    }
  }
  return checkpoints.toSorted((a, b) => b.position - a.position);
}

/** Reads a checkpoint, and compares it with its hashes. */
export async function verifyCheckpoint(contents: AsyncIterable<Uint8Array>): Promise<void> {
  await unpackBackup(contents, { onManifest: () => {}, onFile: () => () => {} });
}

/** Returns true if reading the checkpoint again would fail in the same way. */
export function isCheckpointDamage(error: unknown): boolean {
  return error instanceof BackupDamagedError || error instanceof FileIncompleteError;
}

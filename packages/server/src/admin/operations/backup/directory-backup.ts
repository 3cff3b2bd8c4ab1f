/**
 * Backs up and restores a data directory that no engine has open. These are the public wrappers of the storage package's
 * functions.
 */

import { HOLDFAST_VERSION } from "@holdfast/protocol";
import {
  backUpOffline,
  restoreBackup as restore,
  type BackupManifest,
  type PackedBackup,
} from "@holdfast/storage/backup";

import { singleUseBackup } from "./engine-backup.ts";

/**
 * Returns a backup of a data directory. The directory stays locked until you dispose of the backup.
 * Throws `DirectoryLockedError` if an engine has it open, and `DirectoryDamagedError` if its log or checkpoint is damaged.
 */
export async function backUpDirectory(dir: string): Promise<PackedBackup> {
  return singleUseBackup(await backUpOffline(dir, HOLDFAST_VERSION));
}

/**
 * Restores a backup into a new or empty directory. Data with a restore window is passive, unless `activate` is true.
 * Throws `DirectoryNotEmptyError`, `BackupDamagedError`, or `BackupVersionError` if a newer version made the backup.
 */
export function restoreBackup(
  contents: AsyncIterable<Uint8Array>,
  dir: string,
  options?: { readonly activate?: boolean },
): Promise<BackupManifest> {
  return restore(contents, dir, { activate: options?.activate });
}

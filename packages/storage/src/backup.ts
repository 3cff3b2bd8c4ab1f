/** Creates and restores backups of data directories. */
export {
  BackupDamagedError,
  type BackupFile,
  type BackupManifest,
  BackupVersionError,
  packBackup,
  type PackedBackup,
  partitionFileName,
  readManifest,
  unpackBackup,
} from "./backup/archive.ts";
export { DirectoryMovedError, forgetMoved, hasMoved, noteMoved, requireNotMoved } from "./moved-directory.ts";
export {
  beginLog,
  DirectoryNotEmptyError,
  removeStore,
  replaceStore,
  requireSpace,
  restoreBackup,
  type RestoreOptions,
  SYNCED_BYTES,
} from "./backup/restore.ts";
export { backUpStopped, DirectoryDamagedError } from "./backup/stopped-directory.ts";
